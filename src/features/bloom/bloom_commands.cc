// The BF commands. As in Redis, they send no keyspace notifications of their own.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/rows.h"
#include "commands/core/rule_set.h"
#include "engine/core/released_versions.h"
#include "engine/core/save_point.h"
#include "features/bloom/filter.h"
#include "features/bloom/module.h"
#include "features/bloom/prefetch.h"

namespace metastore::bloom {
namespace {

using commands::Args;
using commands::ReadContext;
using commands::WriteContext;
using commands::errors::Custom;

// Constants of the state machine.
constexpr double kMaxError = 0.25;
constexpr uint64_t kBaseProbes = 1 << 20;
constexpr uint64_t kProbesPerItem = 64;
constexpr uint64_t kMaxProbesPerCommand = 1 << 24;
constexpr uint64_t kDumpChunkBytes = 1 << 20;

// Every later rule set has Redis's lenient rules: BF.INSERT accepts CAP, BF.RESERVE ignores unknown
// words before state machine 16, and a key of another type contains no item.
bool IsLenient(commands::RuleSet set) { return set != commands::RuleSet::kVersion10; }

bool HasNoItems(const Status& found, const engine::View& view) {
  return found.code() == Code::kNotFound ||
         (found.code() == Code::kWrongType && IsLenient(commands::RuleSetOf(view)));
}

Status FilterNotFound() { return Custom("ERR not found"); }
Status InvalidCursor() { return Custom("ERR the cursor must be an integer"); }

// An item can take thousands of probes, so the limit follows the size of the command.
Status CheckProbes(uint64_t probes, size_t items) {
  const uint64_t limit = std::min(kBaseProbes + kProbesPerItem * items, kMaxProbesPerCommand);
  if (probes <= limit) return Status::Ok();
  return commands::errors::Limit("ERR the command would probe more than " + std::to_string(limit) +
                                 " bits and had no effect. Send fewer items at a time");
}

Status Refusal(const Status& shape_status) {
  if (shape_status.code() == Code::kCorruption) {
    return Custom("ERR the first chunk is damaged: it describes a Bloom filter with " +
                  shape_status.message());
  }
  return commands::errors::Limit("ERR cannot create a Bloom filter with " + shape_status.message());
}

Status ParseErrorRate(std::string_view text, Parameters* parameters) {
  double error = 0;
  if (!ParseDouble(text, &error) || error <= 0 || error >= 1) {
    return Custom("ERR the error rate must be a number above 0 and below 1");
  }
  parameters->error = std::min(error, kMaxError);
  return Status::Ok();
}

Status ParseInRange(std::string_view text, const std::string& name, uint64_t least, uint64_t most,
                    uint64_t* value) {
  int64_t number = 0;
  if (!ParseInt64(text, &number) || std::cmp_less(number, least) ||
      std::cmp_greater(number, most)) {
    return Custom("ERR the " + name + " must be an integer from " + std::to_string(least) + " to " +
                  std::to_string(most));
  }
  *value = static_cast<uint64_t>(number);
  return Status::Ok();
}

Status ParseCapacity(std::string_view text, Parameters* parameters) {
  return ParseInRange(text, "capacity", 1, kMaxCapacity, &parameters->capacity);
}

Status ParseExpansion(std::string_view text, Parameters* parameters) {
  return ParseInRange(text, "expansion", 0, kMaxExpansion, &parameters->expansion);
}

Result<Parameters> ParseReserve(Args args, bool is_lenient) {
  Parameters parameters;
  RETURN_IF_ERROR(ParseErrorRate(args[2], &parameters));
  RETURN_IF_ERROR(ParseCapacity(args[3], &parameters));
  bool expands = false;
  for (size_t i = 4; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "NONSCALING")) {
      parameters.scaling = false;
    } else if (EqualsIgnoreCase(args[i], "EXPANSION")) {
      RETURN_IF_ERROR(ParseExpansion(++i < args.size() ? args[i] : "", &parameters));
      expands = parameters.expansion != 0;
    } else if (!is_lenient) {
      return Status(Code::kSyntax);
    }
  }
  if (expands && !parameters.scaling) {
    return Custom("ERR NONSCALING contradicts an EXPANSION above 0; give only one of them");
  }
  return parameters;
}

struct Insertion {
  Args items;
  Parameters parameters = {};
  bool creates = true;
};

Result<Insertion> ParseInsert(Args args, bool is_lenient) {
  Insertion insertion;
  Parameters* const parameters = &insertion.parameters;
  // Every option is followed by at least its value or an item.
  for (size_t i = 2; i + 1 < args.size(); ++i) {
    const std::string_view option = args[i];
    if (EqualsIgnoreCase(option, "ITEMS")) {
      insertion.items = args.subspan(i + 1);
      return insertion;
    }
    if (EqualsIgnoreCase(option, "NOCREATE")) {
      insertion.creates = false;
    } else if (EqualsIgnoreCase(option, "NONSCALING")) {
      parameters->scaling = false;
    } else if (EqualsIgnoreCase(option, "CAPACITY") ||
               (is_lenient && EqualsIgnoreCase(option, "CAP"))) {
      RETURN_IF_ERROR(ParseCapacity(args[++i], parameters));
    } else if (EqualsIgnoreCase(option, "ERROR")) {
      RETURN_IF_ERROR(ParseErrorRate(args[++i], parameters));
    } else if (EqualsIgnoreCase(option, "EXPANSION")) {
      RETURN_IF_ERROR(ParseExpansion(args[++i], parameters));
    } else {
      return Status(Code::kSyntax);
    }
  }
  return commands::errors::WrongArity("bf.insert");
}

Status CreateFilter(Result<Shape> shape, WritableFilter& filter) {
  if (!shape.ok()) return Refusal(shape.status());
  filter.Reshape(std::move(*shape));
  return Status::Ok();
}

Status Reserve(WriteContext& ctx, Args args, resp::Writer& reply) {
  const Result<Parameters> parameters = ParseReserve(
      args, IsLenient(commands::RuleSetOf(ctx.txn())) && !ctx.Has(engine::kNamedCauses));
  if (!parameters.ok()) return parameters.status();
  Result<WritableFilter> filter = WritableFilter::Open(ctx.txn(), ctx.db(), args[1]);
  if (!filter.ok()) return filter.status();
  if (filter->exists()) return Custom("ERR item exists");
  RETURN_IF_ERROR(CreateFilter(Shape::Create(*parameters), *filter));
  filter->Save();
  reply.Ok();
  return Status::Ok();
}

Status Add(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableFilter> filter = WritableFilter::Open(ctx.txn(), ctx.db(), args[1]);
  if (!filter.ok()) return filter.status();
  if (!filter->exists()) RETURN_IF_ERROR(CreateFilter(Shape::Create({}), *filter));
  const Result<bool> added = filter->Add(args[2]);
  if (!added.ok()) return added.status();
  filter->Save();
  reply.Bool(*added);
  return Status::Ok();
}

// An item that finds the filter full ends the reply with an error. Those before it stay added.
Status AddItems(WriteContext& ctx, std::string_view key, const Insertion& insertion,
                resp::Writer& reply) {
  Result<WritableFilter> filter = WritableFilter::Open(ctx.txn(), ctx.db(), key);
  if (!filter.ok()) return filter.status();
  if (!filter->exists() && !insertion.creates) return FilterNotFound();
  engine::SavePoint save_point(&ctx.txn());
  if (!filter->exists()) {
    RETURN_IF_ERROR(CreateFilter(Shape::Create(insertion.parameters), *filter));
  }
  std::vector<bool> added;
  Status full;
  for (size_t i = 0; i < insertion.items.size() && full.ok(); ++i) {
    if (i % kPrefetchedItems == 0) {
      PrefetchItems(ctx.txn(), filter->header(), filter->shape(), insertion.items.subspan(i),
                    /*adds=*/true);
    }
    const Result<bool> is_new = filter->Add(insertion.items[i]);
    RETURN_IF_ERROR(CheckProbes(filter->probes(), insertion.items.size()));
    if (is_new.ok()) added.push_back(*is_new);
    full = is_new.status();
  }
  if (full.code() == Code::kLimit && ctx.Has(engine::kBacklogs)) return full;
  filter->Save();
  save_point.Keep();
  reply.Array(added.size() + (full.ok() ? 0 : 1));
  for (const bool is_new : added) reply.Bool(is_new);
  if (!full.ok()) commands::WriteError(full, reply);
  return Status::Ok();
}

Status MAdd(WriteContext& ctx, Args args, resp::Writer& reply) {
  return AddItems(ctx, args[1], {args.subspan(2)}, reply);
}

Status Insert(WriteContext& ctx, Args args, resp::Writer& reply) {
  const Result<Insertion> insertion = ParseInsert(args, IsLenient(commands::RuleSetOf(ctx.txn())));
  if (!insertion.ok()) return insertion.status();
  return AddItems(ctx, args[1], *insertion, reply);
}

Status Exists(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<Filter> filter = Filter::Find(ctx.view(), ctx.db(), args[1]);
  if (!filter.ok() && !HasNoItems(filter.status(), ctx.view())) return filter.status();
  reply.Bool(filter.ok() && filter->Contains(args[2]));
  return Status::Ok();
}

Status MExists(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<Filter> filter = Filter::Find(ctx.view(), ctx.db(), args[1]);
  if (!filter.ok() && !HasNoItems(filter.status(), ctx.view())) return filter.status();
  const Args items = args.subspan(2);
  std::vector<bool> present(items.size());
  for (size_t i = 0; filter.ok() && i < items.size(); ++i) {
    if (i % kPrefetchedItems == 0) {
      PrefetchItems(ctx.view(), filter->header(), filter->shape(), items.subspan(i),
                    /*adds=*/false);
    }
    present[i] = filter->Contains(items[i]);
    RETURN_IF_ERROR(CheckProbes(filter->probes(), items.size()));
  }
  reply.Array(present.size());
  for (const bool is_present : present) reply.Bool(is_present);
  return Status::Ok();
}

Status Card(ReadContext& ctx, Args args, resp::Writer& reply) {
  const Result<Filter> filter = Filter::Find(ctx.view(), ctx.db(), args[1]);
  if (!filter.ok() && filter.code() != Code::kNotFound) return filter.status();
  reply.Integer(filter.ok() ? static_cast<int64_t>(filter->shape().items()) : 0);
  return Status::Ok();
}

// What Redis would allocate.
uint64_t ReportedBytes(const Shape& shape) {
  constexpr uint64_t kFilterOverheadBytes = 32, kLayerOverheadBytes = 64;
  return kFilterOverheadBytes + kLayerOverheadBytes * shape.layers().size() + shape.bytes();
}

Status Info(ReadContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() > 3) return commands::errors::WrongArity("bf.info");
  const Result<Filter> filter = Filter::Find(ctx.view(), ctx.db(), args[1]);
  if (!filter.ok()) return filter.code() == Code::kNotFound ? FilterNotFound() : filter.status();
  const Shape& shape = filter->shape();
  struct Field {
    std::string_view option, label;
    std::optional<uint64_t> value;
  };
  const Field all[] = {{"CAPACITY", "Capacity", shape.capacity()},
                       {"SIZE", "Size", ReportedBytes(shape)},
                       {"FILTERS", "Number of filters", shape.layers().size()},
                       {"ITEMS", "Number of items inserted", shape.items()},
                       {"EXPANSION", "Expansion rate",
                        shape.scaling() ? std::optional(shape.expansion()) : std::nullopt}};
  std::span<const Field> fields = all;
  if (args.size() == 3) {
    const auto field = std::ranges::find_if(
        fields, [&](const Field& each) { return EqualsIgnoreCase(each.option, args[2]); });
    if (field == fields.end()) {
      return Custom("ERR the field must be CAPACITY, SIZE, FILTERS, ITEMS or EXPANSION");
    }
    fields = {field, 1};
  }
  const bool labelled = args.size() == 2 || reply.protocol() == 3;
  if (labelled) {
    reply.Map(fields.size());
  } else {
    reply.Array(1);
  }
  for (const Field& field : fields) {
    if (labelled) reply.SimpleString(field.label);
    if (field.value) {
      reply.Integer(static_cast<int64_t>(*field.value));
    } else {
      reply.Null();
    }
  }
  return Status::Ok();
}

// A cursor is 1 plus the bytes of the bitmaps up to the end of its chunk.
Status ScanDump(ReadContext& ctx, Args args, resp::Writer& reply) {
  const Result<Filter> filter = Filter::Find(ctx.view(), ctx.db(), args[1]);
  if (!filter.ok()) return filter.code() == Code::kNotFound ? FilterNotFound() : filter.status();
  int64_t cursor = 0;
  if (!ParseInt64(args[2], &cursor)) return InvalidCursor();
  const uint64_t offset = static_cast<uint64_t>(cursor) - 1;
  std::string chunk;
  int64_t next = 0;
  if (cursor == 0) {
    chunk = filter->shape().DumpHeader();
    next = 1;
  } else if (const Layer* layer = filter->shape().LayerAt(offset)) {
    const uint64_t size = std::min(kDumpChunkBytes, layer->end() - offset);
    MemoryBudget::Hold(size);
    chunk = filter->Read(offset, size);
    next = cursor + std::ssize(chunk);
  }
  reply.Array(2);
  reply.Integer(next);
  reply.Bulk(chunk);
  return Status::Ok();
}

Status LoadBits(int64_t cursor, std::string_view chunk, WritableFilter& filter) {
  if (cursor == 1 && !chunk.empty()) {
    return Custom("ERR the cursor 1 creates a filter, but the key already holds one");
  }
  const uint64_t size = filter.shape().bytes();
  if (cursor <= std::ssize(chunk) || std::cmp_greater(cursor, size + 1)) {
    return Custom("ERR the chunk lies outside the filter's " + std::to_string(size) +
                  " bytes; pass the cursor that BF.SCANDUMP returned with it");
  }
  const uint64_t offset = static_cast<uint64_t>(cursor) - 1 - chunk.size();
  const Layer* layer = filter.shape().LayerAt(offset);
  if (layer == nullptr || chunk.size() > layer->end() - offset) {
    return Custom("ERR a chunk must lie within one layer; pass it as BF.SCANDUMP returned it");
  }
  filter.Write(offset, chunk);
  return Status::Ok();
}

Status LoadChunk(WriteContext& ctx, Args args, resp::Writer& reply) {
  int64_t cursor = 0;
  if (!ParseInt64(args[2], &cursor)) return InvalidCursor();
  Result<WritableFilter> filter = WritableFilter::Open(ctx.txn(), ctx.db(), args[1]);
  if (!filter.ok()) return filter.status();
  if (!filter->exists() && cursor != 1) return FilterNotFound();
  RETURN_IF_ERROR(filter->exists() ? LoadBits(cursor, args[3], *filter)
                                   : CreateFilter(Shape::ParseDumpHeader(args[3]), *filter));
  filter->Save();
  reply.Ok();
  return Status::Ok();
}

constexpr uint32_t kGrows = commands::kWrite | commands::kDenyOom;
constexpr uint32_t kQuickWrite = kGrows | commands::kFast;
constexpr uint32_t kQuickRead = commands::kReadonly | commands::kFast;
constexpr std::string_view kPerItem = "O(K) for each item, with K hash functions in all layers.";

constexpr commands::CommandSpec Row(commands::Signature signature, int arity, uint32_t flags,
                                    commands::Handler handler, commands::KeySpec key,
                                    std::string_view complexity, std::string_view summary) {
  return commands::RowMaker{commands::kAclBloom, "bf"}(signature, arity, flags | commands::kModule,
                                                       handler, key, "8.0.0", complexity, summary)
      .Since(engine::kBoundedWork);
}

constexpr commands::CommandSpec kTable[] = {
    Row("bf.reserve key error_rate:double capacity:integer [EXPANSION expansion:integer] "
        "[NONSCALING]",
        -4, kQuickWrite, Reserve, commands::kInserts, "O(1)", "Creates an empty Bloom filter.")
        .Sends(commands::StandbyForm::kFilter),
    Row("bf.add key item", 3, kQuickWrite, Add, commands::kInserts, kPerItem,
        "Adds an item to a Bloom filter, creating the filter if needed.")
        .Sends(commands::StandbyForm::kFilter),
    Row("bf.madd key item...", -3, kQuickWrite, MAdd, commands::kInserts, kPerItem,
        "Adds items to a Bloom filter, creating the filter if needed.")
        .Sends(commands::StandbyForm::kFilter),
    Row("bf.insert key [CAPACITY capacity:integer] [ERROR error:double] "
        "[EXPANSION expansion:integer] [NOCREATE] [NONSCALING] ITEMS item...",
        -4, kQuickWrite, Insert, commands::kInserts, kPerItem,
        "Adds items to a Bloom filter, creating the filter with the given options if needed.")
        .Sends(commands::StandbyForm::kFilter),
    Row("bf.exists key item", 3, kQuickRead, Exists, commands::kReads, kPerItem,
        "Tests whether an item may have been added to a Bloom filter."),
    Row("bf.mexists key item...", -3, kQuickRead, MExists, commands::kReads, kPerItem,
        "Tests whether each item may have been added to a Bloom filter."),
    Row("bf.card key", 2, kQuickRead, Card, commands::kLooks, "O(1)",
        "Returns the number of items that a Bloom filter has counted as new."),
    Row("bf.info key [field(CAPACITY|SIZE|FILTERS|ITEMS|EXPANSION)]", -2, kQuickRead, Info,
        commands::kLooks, "O(1)", "Returns the capacity, size and counts of a Bloom filter."),
    Row("bf.scandump key cursor", 3, commands::kReadonly, ScanDump, commands::kReads,
        "O(N) in the size of the chunk.", "Returns the next chunk of a Bloom filter's contents."),
    Row("bf.loadchunk key cursor data", 4, kGrows, LoadChunk, commands::kUpdates,
        "O(N) in the size of the chunk.", "Restores a chunk that BF.SCANDUMP returned.")
        .Sends(commands::StandbyForm::kFilter)};

}  // namespace

std::span<const commands::CommandSpec> BloomCommands() { return kTable; }

}  // namespace metastore::bloom

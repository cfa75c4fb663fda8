// The list group. Blocking commands act at once: where there is nothing to take they reply what a
// timeout would.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/blocking.h"
#include "commands/core/collections.h"
#include "commands/core/errors.h"
#include "commands/core/integers.h"
#include "commands/core/notify.h"
#include "commands/core/rows.h"
#include "types/list.h"

namespace metastore::commands {
namespace {

using types::List;
using types::WritableList;

enum class End : uint8_t { kLeft, kRight };

Result<End> ParseEnd(std::string_view text) {
  if (EqualsIgnoreCase(text, "LEFT")) return End::kLeft;
  if (EqualsIgnoreCase(text, "RIGHT")) return End::kRight;
  return Status(Code::kSyntax);
}

void NotifyPush(WriteContext& ctx, End end, std::string_view key) {
  Notify(ctx, engine::kNotifyList, end == End::kLeft ? "lpush" : "rpush", key);
}

void NotifyPop(WriteContext& ctx, End end, std::string_view key) {
  NotifyRemoval(ctx, engine::kNotifyList, end == End::kLeft ? "lpop" : "rpop", key);
}

Status Push(WriteContext& ctx, Args args, End end, bool only_existing, resp::Writer& reply) {
  Result<WritableList> list = WritableList::Open(ctx.txn(), ctx.db(), args[1]);
  if (!list.ok()) return list.status();
  if (only_existing && !list->existed()) {
    reply.Integer(0);
    return Status::Ok();
  }
  for (std::string_view element : args.subspan(2)) {
    end == End::kLeft ? list->PushFront(element) : list->PushBack(element);
  }
  reply.Integer(static_cast<int64_t>(list->size()));
  list->Save();
  NotifyPush(ctx, end, args[1]);
  return Status::Ok();
}

std::string PopOne(WritableList& list, End end) {
  return end == End::kLeft ? list.PopFront() : list.PopBack();
}

// An array of the elements, in the order in which they come.
void PopSome(WritableList& list, End end, uint64_t count, resp::Writer& reply) {
  count = std::min(count, list.size());
  const bool reverse = end == End::kRight;
  reply.Array(count);
  list.ForEach(reverse ? list.size() - 1 : 0, count, reverse, [&](std::string_view element) {
    reply.Bulk(element);
    return true;
  });
  list.Trim(reverse ? 0 : count, list.size() - count);
}

Status Pop(WriteContext& ctx, Args args, End end, std::string_view command, resp::Writer& reply) {
  if (args.size() > 3) return errors::WrongArity(command);
  std::optional<uint64_t> count;
  if (args.size() == 3) {
    Result<uint64_t> parsed =
        ParseAtLeast(args[2], 0, "ERR value is out of range, must be positive");
    if (!parsed.ok()) return parsed.status();
    count = *parsed;
  }
  Result<WritableList> list = WritableList::Open(ctx.txn(), ctx.db(), args[1]);
  if (!list.ok()) return list.status();
  if (!list->existed()) {
    count ? reply.NullArray() : reply.Null();
    return Status::Ok();
  }
  if (!count) {
    reply.Bulk(PopOne(*list, end));
  } else if (*count == 0) {
    reply.Array(0);
    return Status::Ok();
  } else {
    PopSome(*list, end, *count, reply);
  }
  list->Save();
  NotifyPop(ctx, end, args[1]);
  return Status::Ok();
}

Status LLen(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<List> list = List::Find(ctx.view(), ctx.db(), args[1]);
  if (!list.ok() && list.code() != Code::kNotFound) return list.status();
  reply.Integer(list.ok() ? static_cast<int64_t>(list->size()) : 0);
  return Status::Ok();
}

// None: there is no such element. Negative ones count from the end.
std::optional<uint64_t> PlaceOf(int64_t index, uint64_t size) {
  if (index < 0) index += static_cast<int64_t>(size);
  if (index < 0 || static_cast<uint64_t>(index) >= size) return std::nullopt;
  return static_cast<uint64_t>(index);
}

Status LIndex(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<List> list = List::Find(ctx.view(), ctx.db(), args[1]);
  if (list.code() == Code::kNotFound) {
    reply.Null();
    return Status::Ok();
  }
  if (!list.ok()) return list.status();
  int64_t index;
  if (!ParseInt64(args[2], &index)) return Status(Code::kNotInteger);
  std::string element;
  const std::optional<uint64_t> place = PlaceOf(index, list->size());
  if (place && list->At(*place, &element)) {
    reply.Bulk(element);
  } else {
    reply.Null();
  }
  return Status::Ok();
}

Status LSet(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableList> list = WritableList::Open(ctx.txn(), ctx.db(), args[1]);
  if (!list.ok()) return list.status();
  if (!list->existed()) return Status(Code::kNoSuchKey);
  int64_t index;
  if (!ParseInt64(args[2], &index)) return Status(Code::kNotInteger);
  const std::optional<uint64_t> place = PlaceOf(index, list->size());
  if (!place) return errors::Custom("ERR index out of range");
  list->Set(*place, args[3]);
  list->Save();
  Notify(ctx, engine::kNotifyList, "lset", args[1]);
  reply.Ok();
  return Status::Ok();
}

Status LInsert(WriteContext& ctx, Args args, resp::Writer& reply) {
  const bool after = EqualsIgnoreCase(args[2], "AFTER");
  if (!after && !EqualsIgnoreCase(args[2], "BEFORE")) return Status(Code::kSyntax);
  Result<WritableList> list = WritableList::Open(ctx.txn(), ctx.db(), args[1]);
  if (!list.ok()) return list.status();
  if (!list->existed()) {
    reply.Integer(0);
    return Status::Ok();
  }
  const std::optional<uint64_t> pivot = list->IndexOf(args[3]);
  if (!pivot) {
    reply.Integer(-1);
    return Status::Ok();
  }
  list->Insert(*pivot + (after ? 1 : 0), args[4]);
  reply.Integer(static_cast<int64_t>(list->size()));
  list->Save();
  Notify(ctx, engine::kNotifyList, "linsert", args[1]);
  return Status::Ok();
}

struct Range {
  uint64_t start = 0;
  uint64_t count = 0;
};

// Both ends are within it; negative ones count from the end of the list.
Range Cut(int64_t start, int64_t end, uint64_t size) {
  const auto last = static_cast<int64_t>(size) - 1;
  if (start < 0) start = std::max<int64_t>(start + last + 1, 0);
  if (end < 0) end += last + 1;
  end = std::min(end, last);
  if (start > end) return {};
  return {static_cast<uint64_t>(start), static_cast<uint64_t>(end - start + 1)};
}

Status LRange(ReadContext& ctx, Args args, resp::Writer& reply) {
  int64_t start, end;
  if (!ParseInt64(args[2], &start) || !ParseInt64(args[3], &end)) return Status(Code::kNotInteger);
  Result<List> list = List::Find(ctx.view(), ctx.db(), args[1]);
  if (!list.ok() && list.code() != Code::kNotFound) return list.status();
  const Range range = list.ok() ? Cut(start, end, list->size()) : Range();
  reply.Array(range.count);
  if (range.count == 0) return Status::Ok();
  list->ForEach(range.start, range.count, false, [&](std::string_view element) {
    reply.Bulk(element);
    return true;
  });
  return Status::Ok();
}

Status LTrim(WriteContext& ctx, Args args, resp::Writer& reply) {
  int64_t start, end;
  if (!ParseInt64(args[2], &start) || !ParseInt64(args[3], &end)) return Status(Code::kNotInteger);
  Result<WritableList> list = WritableList::Open(ctx.txn(), ctx.db(), args[1]);
  if (!list.ok()) return list.status();
  if (list->existed()) {
    const Range range = Cut(start, end, list->size());
    list->Trim(range.start, range.count);
    list->Save();
    NotifyRemoval(ctx, engine::kNotifyList, "ltrim", args[1]);
  }
  reply.Ok();
  return Status::Ok();
}

Status LRem(WriteContext& ctx, Args args, resp::Writer& reply) {
  int64_t count;
  if (!ParseInt64(args[2], &count)) return Status(Code::kNotInteger);
  Result<WritableList> list = WritableList::Open(ctx.txn(), ctx.db(), args[1]);
  if (!list.ok()) return list.status();
  uint64_t limit = static_cast<uint64_t>(count);
  if (count < 0) limit = -limit;
  if (count == 0) limit = UINT64_MAX;
  const uint64_t removed = list->existed() ? list->Remove(args[3], limit, count < 0) : 0;
  if (removed > 0) {
    list->Save();
    NotifyRemoval(ctx, engine::kNotifyList, "lrem", args[1]);
  }
  reply.Integer(static_cast<int64_t>(removed));
  return Status::Ok();
}

struct PositionOptions {
  uint64_t rank = 1;
  bool reverse = false;
  std::optional<uint64_t> count;  // none: one, and no array
  uint64_t max_compared = UINT64_MAX;
};

Result<PositionOptions> ParsePositionOptions(Args args) {
  PositionOptions options;
  int64_t rank = 1;
  for (size_t i = 3; i < args.size(); i += 2) {
    const bool has_value = i + 1 < args.size();
    if (has_value && EqualsIgnoreCase(args[i], "RANK")) {
      const Result<int64_t> parsed = ParseEitherWay(args[i + 1]);
      if (!parsed.ok()) return parsed.status();
      rank = *parsed;
      if (rank == 0) {
        return errors::Custom(
            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... "
            "or use negative to start from the end of the list");
      }
    } else if (has_value && EqualsIgnoreCase(args[i], "COUNT")) {
      Result<uint64_t> count = ParseAtLeast(args[i + 1], 0, "ERR COUNT can't be negative");
      if (!count.ok()) return count.status();
      options.count = *count == 0 ? UINT64_MAX : *count;
    } else if (has_value && EqualsIgnoreCase(args[i], "MAXLEN")) {
      Result<uint64_t> most = ParseAtLeast(args[i + 1], 0, "ERR MAXLEN can't be negative");
      if (!most.ok()) return most.status();
      options.max_compared = *most == 0 ? UINT64_MAX : *most;
    } else {
      return Status(Code::kSyntax);
    }
  }
  options.reverse = rank < 0;
  options.rank = static_cast<uint64_t>(rank < 0 ? -rank : rank);
  return options;
}

Status LPos(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<PositionOptions> options = ParsePositionOptions(args);
  if (!options.ok()) return options.status();
  Result<List> list = List::Find(ctx.view(), ctx.db(), args[1]);
  if (list.code() == Code::kNotFound) {
    options->count ? reply.Array(0) : reply.Null();
    return Status::Ok();
  }
  if (!list.ok()) return list.status();

  // The writer does not charge integers.
  constexpr uint64_t kIndexReplyBytes = MemoryBudget::kReplyCopies * 12;
  const uint64_t last = list->size() - 1;
  const uint64_t wanted = options->count.value_or(1);
  const size_t position = reply.Position();
  uint64_t matches = 0, shown = 0;
  list->Search(args[2], options->reverse ? last : 0, options->max_compared, options->reverse,
               [&](uint64_t index) {
                 if (++matches < options->rank) return true;
                 if (ctx.Has(engine::kFullBudget)) MemoryBudget::Hold(kIndexReplyBytes);
                 reply.Integer(static_cast<int64_t>(index));
                 return ++shown < wanted;
               });
  if (options->count) {
    reply.ArrayAt(position, shown);
  } else if (shown == 0) {
    reply.Null();
  }
  return Status::Ok();
}

// Replies null when the source is absent; only then the target may be of any type.
Status Move(WriteContext& ctx, Args args, End from, End to, resp::Writer& reply) {
  const std::string_view source_key = args[1], target_key = args[2];
  Result<WritableList> source = WritableList::Open(ctx.txn(), ctx.db(), source_key);
  if (!source.ok()) return source.status();
  if (!source->existed()) {
    reply.Null();
    return Status::Ok();
  }
  const auto push = [to](WritableList& list, std::string_view element) {
    to == End::kLeft ? list.PushFront(element) : list.PushBack(element);
    list.Save();
  };
  std::string element;
  if (source_key == target_key) {
    element = PopOne(*source, from);
    push(*source, element);
  } else {
    Result<WritableList> target = WritableList::Open(ctx.txn(), ctx.db(), target_key);
    if (!target.ok()) return target.status();
    element = PopOne(*source, from);
    source->Save();
    push(*target, element);
  }
  NotifyPush(ctx, to, target_key);
  NotifyPop(ctx, from, source_key);
  reply.Bulk(element);
  return Status::Ok();
}

Status LMove(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<End> from = ParseEnd(args[3]);
  if (!from.ok()) return from.status();
  Result<End> to = ParseEnd(args[4]);
  if (!to.ok()) return to.status();
  return Move(ctx, args, *from, *to, reply);
}

Status BLMove(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<End> from = ParseEnd(args[3]);
  if (!from.ok()) return from.status();
  Result<End> to = ParseEnd(args[4]);
  if (!to.ok()) return to.status();
  RETURN_IF_ERROR(ParseTimeout(args[5], ctx.txn().machine_version()).status());
  return Move(ctx, args, *from, *to, reply);
}

Status BRPopLPush(WriteContext& ctx, Args args, resp::Writer& reply) {
  RETURN_IF_ERROR(ParseTimeout(args[3], ctx.txn().machine_version()).status());
  return Move(ctx, args, End::kRight, End::kLeft, reply);
}

// Pops from the first list that exists: [key, element], or [key, [element...]] with a count.
Status PopFirst(WriteContext& ctx, Args keys, End end, std::optional<uint64_t> count,
                resp::Writer& reply) {
  for (std::string_view key : keys) {
    Result<WritableList> list = WritableList::Open(ctx.txn(), ctx.db(), key);
    if (!list.ok()) return list.status();
    if (!list->existed()) continue;
    reply.Array(2);
    reply.Bulk(key);
    count ? PopSome(*list, end, *count, reply) : reply.Bulk(PopOne(*list, end));
    list->Save();
    NotifyPop(ctx, end, key);
    return Status::Ok();
  }
  reply.NullArray();
  return Status::Ok();
}

Status BlockingPop(WriteContext& ctx, Args args, End end, resp::Writer& reply) {
  RETURN_IF_ERROR(ParseTimeout(args.back(), ctx.txn().machine_version()).status());
  return PopFirst(ctx, args.subspan(1, args.size() - 2), end, std::nullopt, reply);
}

Status LMPop(WriteContext& ctx, Args args, bool blocking, resp::Writer& reply) {
  Result<MultiplePop> pop = ParseMultiplePop(args.subspan(blocking ? 2 : 1), "LEFT", "RIGHT");
  if (!pop.ok()) return pop.status();
  if (blocking) RETURN_IF_ERROR(ParseTimeout(args[1], ctx.txn().machine_version()).status());
  return PopFirst(ctx, pop->keys, pop->from_back ? End::kRight : End::kLeft, pop->count, reply);
}

constexpr KeySpec kPopsAny{kAllButLast, KeyAccess::kRW, kKeyAccess | kKeyDelete};

constexpr std::string_view kPushComplexity = "O(1) for each element.";
constexpr std::string_view kPopComplexity = "O(N) in the elements removed.";
constexpr std::string_view kEditComplexity =
    "O(N) in the elements from the head to the place; the first one far from both ends of a large "
    "list reads all of it.";

constexpr Blocking kPopsList{types::Type::kList, -1};
constexpr Blocking kPopsLists{types::Type::kList, 1};
constexpr Blocking kMoves{types::Type::kList, 5, /*first_key_only=*/true};
constexpr Blocking kMovesTail{types::Type::kList, 3, /*first_key_only=*/true};

constexpr RowMaker Row{kAclList, "list"};

constexpr CommandSpec MoveRow(Signature signature, int arity, uint32_t flags, Handler handler,
                              std::string_view since, std::string_view summary) {
  return Row(signature, arity, kWrite | kDenyOom | flags, handler, kPops, kInsertsSecond, since,
             "O(1)", summary)
      .With(Trait::kMovesElement);
}

constexpr CommandSpec kTable[] = {
    Row("lpush key element...", -3, kWrite | kDenyOom | kFast, Bind<Push, End::kLeft, false>(),
        kInserts, "1.0.0", kPushComplexity,
        "Pushes elements onto the head of a list, one at a time.")
        .Sends(StandbyForm::kUnchanged),
    Row("rpush key element...", -3, kWrite | kDenyOom | kFast, Bind<Push, End::kRight, false>(),
        kInserts, "1.0.0", kPushComplexity, "Pushes elements onto the tail of a list.")
        .Sends(StandbyForm::kUnchanged),
    Row("lpushx key element...", -3, kWrite | kDenyOom | kFast, Bind<Push, End::kLeft, true>(),
        kInserts, "2.2.0", kPushComplexity, "Works like LPUSH, but only if the list exists.")
        .Sends(StandbyForm::kUnchanged),
    Row("rpushx key element...", -3, kWrite | kDenyOom | kFast, Bind<Push, End::kRight, true>(),
        kInserts, "2.2.0", kPushComplexity, "Works like RPUSH, but only if the list exists.")
        .Sends(StandbyForm::kUnchanged),
    Row("lpop key [count@6.2.0]", -2, kWrite | kFast, Bind<Pop, End::kLeft, Name("lpop")>(), kPops,
        "1.0.0", kPopComplexity, "Pops elements from the head of a list.")
        .With(Trait::kTakesCount)
        .Sends(StandbyForm::kUnchanged),
    Row("rpop key [count@6.2.0]", -2, kWrite | kFast, Bind<Pop, End::kRight, Name("rpop")>(), kPops,
        "1.0.0", kPopComplexity, "Pops elements from the tail of a list.")
        .With(Trait::kTakesCount)
        .Sends(StandbyForm::kUnchanged),
    Row("llen key", 2, kReadonly | kFast, LLen, kLooks, "1.0.0", "O(1)",
        "Counts a list's elements."),
    Row("lindex key index", 3, kReadonly, LIndex, kReads, "1.0.0",
        "O(1); O(log N) in a large list that was edited in its middle.",
        "Reads the list element at an index."),
    Row("lset key index element", 4, kWrite | kDenyOom, LSet, kUpdates, "1.0.0",
        "O(1); O(log N) in a large list that was edited in its middle.",
        "Replaces the list element at an index.")
        .Sends(StandbyForm::kUnchanged),
    Row("linsert key where(BEFORE|AFTER) pivot element", 5, kWrite | kDenyOom, LInsert, kInserts,
        "2.2.0", kEditComplexity,
        "Adds an element to a list next to the first occurrence of a pivot value.")
        .Sends(StandbyForm::kUnchanged),
    Row("lrange key start stop", 4, kReadonly | kLargeReply, LRange, kReads, "1.0.0",
        "O(N) in the elements returned.", "Returns the list elements between two indexes."),
    Row("lrem key count element", 4, kWrite, LRem, kDeletes, "1.0.0", kEditComplexity,
        "Deletes occurrences of a value from a list, starting at either end.")
        .Sends(StandbyForm::kListRemove),
    Row("ltrim key start stop", 4, kWrite, LTrim, kDeletes, "1.0.0",
        "O(log N); the removed elements are deleted in the background.",
        "Keeps only the list elements between two indexes.")
        .Sends(StandbyForm::kUnchanged),
    Row("lpos key element [RANK rank] [COUNT num-matches] [MAXLEN len]", -3, kReadonly, LPos,
        kReads, "6.0.6", "O(N) in the elements compared.",
        "Searches a list for a value and returns the indexes at which it occurs."),
    MoveRow(
        "lmove source destination#1 wherefrom(LEFT|RIGHT) whereto(LEFT|RIGHT)", 5, 0, LMove,
        "6.2.0",
        "Pops an element from either end of a list and pushes it onto the same or another list.")
        .With(Trait::kBrief)
        .Sends(StandbyForm::kUnchanged),
    MoveRow("rpoplpush source destination#1", 3, 0, Bind<Move, End::kRight, End::kLeft>(), "1.2.0",
            "Moves the tail of a list to the head of the same or another list.")
        .With(Trait::kBrief)
        .Sends(StandbyForm::kUnchanged),
    Row("lmpop numkeys key... where(LEFT|RIGHT) [COUNT count]", -4, kWrite | kMovableKeys,
        Bind<LMPop, /*blocking=*/false>(), CountedKeys(1, KeyAccess::kRW, kKeyAccess | kKeyDelete),
        "7.0.0", "O(N+M) for N keys and M elements removed.",
        "Pops elements from the first non-empty list.")
        .Sends(StandbyForm::kPop),
    Row("blpop key... timeout", -3, kWrite | kBlocking, Bind<BlockingPop, End::kLeft>(), kPopsAny,
        "2.0.0", "O(N) in the number of keys.",
        "Pops the head of the first non-empty list, blocking until there is one or the timeout "
        "expires.")
        .With(Trait::kBrief)
        .Blocks(&kPopsList)
        .Sends(StandbyForm::kPop),
    Row("brpop key... timeout", -3, kWrite | kBlocking, Bind<BlockingPop, End::kRight>(), kPopsAny,
        "2.0.0", "O(N) in the number of keys.",
        "Pops the tail of the first non-empty list, blocking until there is one or the timeout "
        "expires.")
        .With(Trait::kBrief)
        .Blocks(&kPopsList)
        .Sends(StandbyForm::kPop),
    MoveRow("blmove source destination#1 wherefrom(LEFT|RIGHT) whereto(LEFT|RIGHT) timeout", 6,
            kBlocking, BLMove, "6.2.0",
            "Works like LMOVE, but blocks until the source has an element or the timeout expires.")
        .With(Trait::kBrief)
        .Blocks(&kMoves)
        .Sends(StandbyForm::kMove),
    MoveRow(
        "brpoplpush source destination#1 timeout", 4, kBlocking, BRPopLPush, "2.2.0",
        "Works like RPOPLPUSH, but blocks until the source has an element or the timeout expires.")
        .With(Trait::kBrief)
        .Blocks(&kMovesTail)
        .Sends(StandbyForm::kMove),
    Row("blmpop timeout numkeys key... where(LEFT|RIGHT) [COUNT count]", -5,
        kWrite | kBlocking | kMovableKeys, Bind<LMPop, /*blocking=*/true>(),
        CountedKeys(2, KeyAccess::kRW, kKeyAccess | kKeyDelete), "7.0.0",
        "O(N+M) for N keys and M elements removed.",
        "Works like LMPOP, but blocks until a list has an element or the timeout expires.")
        .Blocks(&kPopsLists)
        .Sends(StandbyForm::kPop)};

}  // namespace

std::span<const CommandSpec> ListCommands() { return kTable; }

}  // namespace metastore::commands

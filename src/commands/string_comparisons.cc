// Conditions on the value of a string, and the commands DIGEST, DELEX and DELIFEQ.
#include <fmt/format.h>
#include <xxhash.h>

#include <memory>
#include <string>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/notify.h"
#include "commands/string_handlers.h"
#include "types/core/lookups.h"

namespace metastore::commands {
namespace {

using types::String;

constexpr size_t kDigestChars = 16;
// A string of any length is compared within the memory budget.
constexpr uint64_t kCompareStepBytes = 128 << 10;

// XXH3 in hexadecimal, which clients can also compute themselves.
std::string DigestOf(String* value) {
  const std::unique_ptr<XXH3_state_t, XXH_errorcode (*)(XXH3_state_t*)> state(XXH3_createState(),
                                                                              XXH3_freeState);
  CHECK(state != nullptr);
  XXH3_64bits_reset(state.get());
  for (uint64_t offset = 0; offset < value->size(); offset += kCompareStepBytes) {
    const MemoryBudget::Temporaries step;
    const std::string_view bytes = value->Read(offset, kCompareStepBytes);
    XXH3_64bits_update(state.get(), bytes.data(), bytes.size());
  }
  return fmt::format("{:016x}", XXH3_64bits_digest(state.get()));
}

bool HasBytes(String* value, std::string_view bytes) {
  if (value->size() != bytes.size()) return false;
  for (uint64_t offset = 0; offset < bytes.size(); offset += kCompareStepBytes) {
    const MemoryBudget::Temporaries step;
    if (value->Read(offset, kCompareStepBytes) != bytes.substr(offset, kCompareStepBytes)) {
      return false;
    }
  }
  return true;
}

// `condition` is called with the record if the key exists, and returns a Result<bool>.
template <class Condition>
Status DeleteIf(WriteContext& ctx, std::string_view name, resp::Writer& reply,
                Condition condition) {
  types::WritableKey key(ctx.txn(), ctx.db(), name);
  const Result<bool> holds = key.found() != nullptr ? condition(*key.found()) : false;
  if (!holds.ok()) return holds.status();
  if (*holds) {
    key.Delete();
    Notify(ctx, engine::kNotifyGeneric, "del", name);
  }
  reply.Integer(*holds);
  return Status::Ok();
}

}  // namespace

std::optional<Comparison> Comparison::Of(std::string_view option) {
  if (EqualsIgnoreCase(option, "IFEQ")) return Comparison{.by_digest = false, .negated = false};
  if (EqualsIgnoreCase(option, "IFNE")) return Comparison{.by_digest = false, .negated = true};
  if (EqualsIgnoreCase(option, "IFDEQ")) return Comparison{.by_digest = true, .negated = false};
  if (EqualsIgnoreCase(option, "IFDNE")) return Comparison{.by_digest = true, .negated = true};
  return std::nullopt;
}

Result<bool> Comparison::Holds(String* value, std::string_view operand) const {
  if (!by_digest) return HasBytes(value, operand) != negated;
  if (operand.size() != kDigestChars) {
    return errors::Custom("ERR must be exactly 16 hexadecimal characters");
  }
  return EqualsIgnoreCase(DigestOf(value), operand) != negated;
}

Status Digest(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<String> value = String::Find(ctx.view(), ctx.db(), args[1]);
  if (!value.ok() && value.code() != Code::kNotFound) return value.status();
  if (value.ok()) {
    reply.Bulk(DigestOf(&*value));
  } else {
    reply.Null();
  }
  return Status::Ok();
}

Status DelEx(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() != 2 && args.size() != 4) return errors::WrongArity("delex");
  const types::Lookups::Only counted(args.subspan(1, args.size() > 2 ? 1 : 0));
  return DeleteIf(ctx, args[1], reply, [&](const types::Record& record) -> Result<bool> {
    if (args.size() == 2) return true;
    if (record.header().type != types::Type::kString) {
      return errors::Custom("ERR Key should be of string type if conditions are specified");
    }
    const std::optional<Comparison> comparison = Comparison::Of(args[2]);
    if (!comparison) {
      return errors::Custom("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    }
    String value(ctx.txn(), record);
    return comparison->Holds(&value, args[3]);
  });
}

Status DelIfEq(WriteContext& ctx, Args args, resp::Writer& reply) {
  return DeleteIf(ctx, args[1], reply, [&](const types::Record& record) -> Result<bool> {
    if (record.header().type != types::Type::kString) return Status(Code::kWrongType);
    String value(ctx.txn(), record);
    return HasBytes(&value, args[2]);
  });
}

}  // namespace metastore::commands

// The part of StateMachine that applies ONCE, IFREV and IFLOCK (machine/prefix.h).
//
// Ordinarily a reply matters only on its client's node. Under ONCE it is replicated state, so while
// storing_reply_ is set every replica runs commands, reads included, as it does for a script.
#include <xxhash.h>

#include <string>
#include <tuple>

#include "acl/user_store.h"
#include "commands/core/errors.h"
#include "commands/core/needs_user.h"
#include "commands/core/write_rules.h"
#include "commands/run/bounded_read.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/released_versions.h"
#include "machine/prefix.h"
#include "machine/state_machine.h"
#include "resp/refusal.h"

namespace metastore::replica {
namespace {

using commands::CommandSpec;

// Distinguishes a transaction of one command from that command.
constexpr uint64_t kTransactionSeed = 1 << 8;

// The command's name may differ in case between attempts.
uint64_t Fingerprint(const Item& item, CommandFinder find, uint64_t hash) {
  const std::string_view name = find(item.args[0])->name;
  hash = XXH3_64bits_withSeed(name.data(), name.size(), hash + static_cast<uint64_t>(item.db));
  for (const std::string_view arg : commands::Args(item.args).subspan(1)) {
    hash = XXH3_64bits_withSeed(arg.data(), arg.size(), hash);
  }
  return hash;
}

// Whether a command was refused or stopped without any effect, for a reason that the client is
// expected to outwait or repair. Such a command does not use up its token.
bool IsRefusal(const Status& status, const engine::Txn& txn) {
  if (status.ok()) return false;
  using enum resp::Cause;
  const resp::Refusal refusal = resp::Refusal::Of(status);
  const resp::Cause cause = refusal.cause;
  if (IsKillOrTimeout(refusal)) return txn.machine_version() >= engine::kEqualRoutes;
  if (status.code() == Code::kLimit && txn.machine_version() >= engine::kBacklogs) return true;
  if (cause == kNoPermission) return txn.machine_version() >= engine::kNameIndex;
  return refusal.is_oom() || cause == kNoScript || cause == kReadOnly || cause == kEntryTooLarge;
}

void AppendError(const Status& status, std::string* out) {
  resp::Writer reply(out, 2);
  commands::WriteError(status, reply);
}

}  // namespace

template <class Run>
void StateMachine::RunOnce(const Item& once, uint64_t fingerprint, std::string* out, Run run) {
  if (storing_reply_)
    return AppendError(commands::errors::Custom("ERR ONCE cannot be nested"), out);
  const Result<std::string_view> first = host_.replies->Admit(once, fingerprint);
  if (!first.ok()) return Fail(first.status(), out->size(), out);
  if (!first->empty()) {
    out->append(*first);
    return;
  }
  const size_t start = out->size();
  storing_reply_ = true;
  // This holds for state machine 11 too, where 0.4.0 refused every later ONCE until its next start.
  engine_->txn().OnRollback([this] { storing_reply_ = false; });
  const uint64_t long_replies = reply_keeper_.long_replies();
  const bool uses_token = run();
  storing_reply_ = false;
  if (!uses_token) return;
  // Such a reply is too long to be stored, and no replica has it in *out.
  if (reply_keeper_.long_replies() != long_replies) {
    return host_.replies->Store(std::string(kMaxStoredReplyBytes + 1, ' '));
  }
  host_.replies->Store(std::string_view(*out).substr(start));
}

bool StateMachine::ConditionHolds(const Item& item, const CommandSpec& spec, std::string* out) {
  const size_t start = out->size();
  RunWrite(item, spec, /*own=*/false, /*user=*/nullptr, out);
  if ((*out)[start] == '-') return false;
  out->resize(start);
  return true;
}

void StateMachine::RunPrefixed(const Item& item, const CommandSpec& spec, bool own,
                               size_t earlier_bytes, std::string* out) {
  const Status valid = CheckPrefix(spec, item.args, find_command_);
  if (!valid.ok()) return AppendError(valid, out);
  const commands::Args args = InnerArgs(spec, item.args);
  // RunGuardedTransaction has tested a guard already.
  if (args.empty()) return resp::Writer(out, item.protocol).Ok();

  const CommandSpec& inner_spec = *commands::FindSubcommand(find_command_(args[0]), args);
  Item inner = item;
  inner.args.assign(args.begin(), args.end());
  if (!IsPrefix(inner_spec) && !commands::NeedsUser(inner_spec)) inner.user.reset();
  if (!IsOnce(spec)) {
    if (ConditionHolds(item, spec, out)) ApplyCommand(inner, inner_spec, own, earlier_bytes, out);
    return;
  }
  // `earlier_bytes` depends on reads that only the client's node runs.
  RunOnce(item, Fingerprint(inner, find_command_, 0), out, [&] {
    // The script would fail at its first write, and retries after the cutover would get that error.
    if (commands::RulesOf(engine_->txn()).follows_source &&
        (inner_spec.flags & commands::kRunsScript) != 0) {
      AppendError(commands::errors::ReadOnly(), out);
      return false;
    }
    commands::RulesOf(engine_->txn()).refused_script = false;
    const size_t start = out->size();
    ApplyCommand(inner, inner_spec, own, /*earlier_bytes=*/0, out);
    if (commands::RulesOf(engine_->txn()).refused_script && (*out)[start] == '-' &&
        engine_->txn().machine_version() >= engine::kLowDiskScripts) {
      return false;
    }
    return !IsRefusal(write_status_, engine_->txn());
  });
}

void StateMachine::RunGuardedTransaction(const Item& transaction, bool own, std::string* out) {
  std::string_view items = transaction.args[1];
  Item guard;
  const auto take_guard = [&]() -> const CommandSpec* {
    if (!TakeItem(&items, &guard).ok()) return nullptr;
    const CommandSpec* found = find_command_(guard.args[0]);
    return IsGuard(*found, guard.args) ? found : nullptr;
  };
  const CommandSpec* spec = take_guard();
  const auto run = [&] {
    for (; spec != nullptr; spec = take_guard()) {
      if (!ConditionHolds(guard, *spec, out)) return !IsRefusal(write_status_, engine_->txn());
    }
    const size_t start = out->size();
    RunTransaction(transaction, own, out);
    // An error or null means that no command has run.
    return (*out)[start] == '*' && (*out)[start + 1] != '-';
  };
  if (spec == nullptr || !IsOnce(*spec)) {
    run();
    return;
  }
  const Item once = guard;
  uint64_t fingerprint = kTransactionSeed;
  std::string_view rest = items;
  for (Item item; TakeItem(&rest, &item).ok();)
    fingerprint = Fingerprint(item, find_command_, ~fingerprint);
  spec = take_guard();
  RunOnce(once, fingerprint, out, run);
}

void StateMachine::RunStoredRead(const Item& item, const CommandSpec& spec, bool own,
                                 size_t earlier_bytes, std::string* out) {
  if ((spec.flags & commands::kNoscript) != 0) {
    return AppendError(commands::errors::Custom("ERR this command is not allowed under ONCE"), out);
  }
  engine::Txn& txn = engine_->txn();
  std::optional<commands::User> user;
  if (item.user && commands::NeedsUser(spec)) {
    user = commands::FindUser(txn, *item.user, find_command_);
    if (!user) user.emplace(std::string(*item.user));
  }
  commands::Route route = RouteOf(commands::Route::kStored, own, user ? &*user : nullptr);
  route.seed = txn.random().Next();  // also for a read that has no room left for its reply
  route.memory_bytes =
      settings_.command_memory_bytes == 0 ? UINT64_MAX : settings_.command_memory_bytes;
  route.earlier_reply_bytes = earlier_bytes;
  std::ignore = commands::RunWhole(route, spec, item.db, item.args, item.protocol, out);
}

}  // namespace metastore::replica

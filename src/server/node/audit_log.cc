#include "server/node/audit_log.h"

#include <algorithm>
#include <utility>

#include "acl/user.h"
#include "base/log.h"
#include "base/parse.h"
#include "config/options.h"
#include "machine/prefix.h"
#include "resp/value.h"
#include "server/node/monitors.h"
#include "server/session/session.h"

namespace metastore::server {
namespace {

using commands::Args;
using commands::Trait;

constexpr size_t kMaxWordBytes = 128;
constexpr size_t kMaxCommandBytes = 1024;
constexpr uint64_t kSecondsPerSummary = 10;

std::string Quoted(std::string_view word) {
  std::string quoted;
  resp::AppendQuoted(word.substr(0, kMaxWordBytes), &quoted);
  return word.size() > kMaxWordBytes ? quoted + "..." : quoted;
}

bool IsPlainRule(std::string_view rule) {
  for (const std::string_view word :
       {"on", "off", "nopass", "reset", "resetpass", "resetkeys", "resetchannels", "allkeys",
        "allchannels", "allcommands", "nocommands", "clearselectors"}) {
    if (EqualsIgnoreCase(rule, word)) return true;
  }
  // A selector may hold any rules, even wrong ones.
  return rule.find_first_of("+-~&%(") == 0 && rule.find_first_of("<>#!") == rule.npos;
}

// A mistyped command has its secret in an unexpected place, so this lists what is known to be safe.
bool MayShow(const Command& command, Args args, size_t i) {
  constexpr size_t kPlainWords = 3;
  const commands::CommandSpec& spec = *command.spec;
  const size_t scheme_end = args[i].find("://");
  if (scheme_end != args[i].npos && args[i].find('@', scheme_end) != args[i].npos) return false;
  if (i < 2) return true;
  if (spec.seal != nullptr) {
    return i < kPlainWords ? args[i].find_first_of("<>#!") != 0 : IsPlainRule(args[i]);
  }
  if (IsSecret(command, args, i)) return false;
  if (!spec.Has(Trait::kSetsOptions)) return spec.is_secret == nullptr || i < kPlainWords;
  std::string name(args[i - i % 2].substr(0, kMaxWordBytes));
  std::ranges::transform(name, name.begin(), ToLowerAscii);
  return FindOption(name) != nullptr;
}

}  // namespace

AuditLog::Actor AuditLog::Actor::Of(const Session& session) {
  return {
      session.login.user ? std::string_view(session.login.user->name()) : commands::kDefaultUser,
      session.identity.peer_address};
}

void AuditLog::Ran(Actor actor, int db, const Command& command, Args args) {
  if (const Args inner = replica::InnerArgs(*command.spec, args); !inner.empty()) {
    if (const Command* next = CommandTable::All().Find(inner[0])) Ran(actor, db, *next, inner);
    return;
  }
  const Command* found = &command;
  if (!command.subcommands.empty() && args.size() > 1) found = command.FindSubcommand(args[1]);
  if (found == nullptr || !found->spec->Has(Trait::kAudited)) return;
  std::string event = "sent";
  size_t i = 0;
  for (; i < args.size() && event.size() < kMaxCommandBytes; ++i) {
    event += " " + (MayShow(*found, args, i) ? Quoted(args[i]) : std::string(kRedacted));
  }
  if (i < args.size()) event += fmt::format(" and {} more arguments", args.size() - i);
  if (db != 0) event += fmt::format(" in database {}", db);
  Write(found->full_name, actor, event);
}

void AuditLog::Denied(Actor actor, std::string_view reason, std::string_view object) {
  Write(fmt::format("denied {}", reason), actor,
        fmt::format("was denied the {} {}", reason, Quoted(object)));
}

void AuditLog::FailedLogin(Actor actor, bool user_exists) {
  if (!user_exists) actor.user = "(unknown)";
  Write("failed login", actor, "failed to log in");
}

void AuditLog::Write(std::string_view kind, Actor actor, std::string_view event) {
  {
    const MutexLock lock(mutex_);
    Budget& budget = budgets_[std::string(kind)];
    if (budget.left == 0) {
      ++budget.omitted;
      return;
    }
    --budget.left;
  }
  log::info("audit: user {} at {} {}", Quoted(actor.user), actor.address, event);
}

void AuditLog::EverySecond() {
  const MutexLock lock(mutex_);
  const bool summarizes = ++seconds_ % kSecondsPerSummary == 0;
  for (auto& [kind, budget] : budgets_) {
    budget.left = std::min(budget.left + 1, kBurst);
    if (!summarizes || budget.omitted == 0) continue;
    log::warn("audit: omitted {} events of the kind '{}'", std::exchange(budget.omitted, 0), kind);
  }
}

}  // namespace metastore::server

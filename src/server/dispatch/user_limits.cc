#include "server/dispatch/user_limits.h"

#include <algorithm>
#include <string>
#include <utility>

namespace metastore::server {
namespace {

constexpr int64_t kSecondNs = 1'000'000'000;
// A user may be this far ahead of its rate. Delayed commands are taken in steps of kStepNs.
constexpr int64_t kBurstNs = 100'000'000;
constexpr int64_t kStepNs = 1'000'000;

constexpr int64_t kLookIntervalNs = 20'000'000;
constexpr int64_t kContendedForNs = 2 * kSecondNs;
constexpr int64_t kShortCommandNs = 4000;

std::string UserOf(const Session& session) {
  return session.login.user != nullptr ? session.login.user->name()
                                       : std::string(commands::kDefaultUser);
}

// Returns when the command may run. The loops take their times in the order in which they ask.
int64_t Reserve(UserPace* pace, int64_t now_ns) {
  int64_t next_ns = pace->next_ns;
  while (!pace->next_ns.compare_exchange_weak(next_ns,
                                              std::max(next_ns, now_ns) + pace->interval_ns)) {
  }
  return next_ns - kBurstNs <= now_ns ? 0 : ((next_ns - kBurstNs) / kStepNs + 1) * kStepNs;
}

}  // namespace

void UserLimits::Open(Session* session) {
  Account& account = session->account;
  if (std::exchange(account.opened, *version_) == *version_) return;
  const std::string user = UserOf(*session);
  account.work->in_log.Add(-uint64_t{session->in_flight.in_log});
  account.work = server_->accounts.WorkOf(user, this, *settings_);
  account.work->in_log.Add(session->in_flight.in_log);
  const int64_t rate = LimitOf(settings_->rates_of_users, user);
  const int64_t interval_ns = rate == 0 ? 0 : kSecondNs / rate;
  account.pace = rate == 0 ? nullptr : server_->accounts.PaceOf(user);
  if (std::exchange(account.interval_ns, interval_ns) == interval_ns) return;
  // The times that were given out under another rate are void.
  account.paid_commands = 0;
  account.due_ns = 0;
  if (rate != 0 && account.pace->interval_ns.exchange(interval_ns) != interval_ns)
    account.pace->next_ns = 0;
}

Status UserLimits::Check(Session* session, const commands::CommandSpec& spec) {
  if (!session->login.authenticated || session->login.is_shard ||
      (spec.flags & commands::kNoAuth) != 0 || spec.Has(commands::Trait::kLinksShards)) {
    return Status::Ok();
  }
  Open(session);  // a certificate may just have named its user
  Account& account = session->account;
  if (!account.connected_as)
    RETURN_IF_ERROR(server_->accounts.Connect(session, UserOf(*session), *settings_));
  if (account.pace != nullptr && account.paid_commands <= session->usage.commands) {
    account.paid_commands = session->usage.commands + 1;
    account.due_ns = Reserve(account.pace, turn_->boot_ns());
    account.work->delays.Add(IsEarly(*session) ? 1 : 0);
  }
  if (IsEarly(*session)) {
    wakeups_.insert(account.due_ns);
    return Status(Code::kBusy);
  }
  if (account.pace == nullptr) account.cleared = *version_;
  return Status::Ok();
}

void UserLimits::Close(Session* session) {
  server_->accounts.Disconnect(session);
  Account& account = session->account;
  if (account.pace != nullptr && IsEarly(*session)) account.pace->next_ns -= account.interval_ns;
  account.due_ns = 0;
}

uint64_t UserLimits::Share(UserWork* work) {
  const int64_t now_ns = turn_->boot_ns();
  if (now_ns - work->looked_ns >= kLookIntervalNs) {
    const bool is_recent = now_ns - std::exchange(work->looked_ns, now_ns) < kContendedForNs;
    const uint64_t activity = server_->accounts.ActivityBeside(*work, this);
    if (std::exchange(work->activity_of_others, activity) != activity && is_recent)
      work->contended_until_ns = now_ns + kContendedForNs;
  }
  if (now_ns >= work->contended_until_ns) return UINT64_MAX;
  return kLeastShare + static_cast<uint64_t>(server_->replica().RoundNs() / kShortCommandNs);
}

// Otherwise sessions whose input has just arrived would always go first.
void UserLimits::OfferTurn(Session* session) {
  constexpr uint64_t kFramingBytes = 32;
  UserWork& work = *session->account.work;
  const uint64_t share = Share(&work);
  if (work.promised_turn != turn()) work.promised_commands = 0;
  if (share != UINT64_MAX) {
    if (work.in_log + work.promised_commands >= share) return;
    work.promised_turn = turn();
    work.promised_commands +=
        1 + session->usage.query_bytes / (session->usage.argument_bytes + kFramingBytes);
  }
  session->account.turn = turn();
}

}  // namespace metastore::server

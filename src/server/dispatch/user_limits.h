// UserLimits: keeps one user from crowding out the others. Owning loop only.
//
// The operator can limit a user's connections and rate. Apart from that, a user has a share of the
// log while another user is active: few enough unanswered commands that they take about as long
// as a round of consensus. It then also has a share of each turn for its pipelined reads. Commands
// that have to wait stay in their connections, in their order.
#pragma once

#include <cstdint>
#include <set>
#include <utility>

#include "base/status.h"
#include "server/node/server.h"
#include "server/session/session.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

class UserLimits {
 public:
  // The pointers outlive the object. `version` is that of the settings.
  UserLimits(Server* server, const Settings* settings, const uint64_t* version,
             const TurnClock* turn, const LoopStats* stats)
      : server_(server), settings_(settings), version_(version), turn_(turn), stats_(stats) {}

  // While this holds, Open and Check have nothing to do.
  bool IsCleared(const Session& session) const { return session.account.cleared == *version_; }
  // Brings the account in line with the session's user and the settings.
  void Open(Session* session);
  // Ok, or why the command may not run. kBusy: offer it again when it is no longer IsEarly.
  Status Check(Session* session, const commands::CommandSpec& spec);
  bool IsEarly(const Session& session) const { return session.account.due_ns > turn_->boot_ns(); }
  // Gives back its connection, and the time of a command that will not run.
  void Close(Session* session);
  void EndOfTurn() {
    if (!wakeups_.empty()) wakeups_.erase(wakeups_.begin(), wakeups_.upper_bound(turn_->boot_ns()));
  }
  int64_t deadline_ns() const { return wakeups_.empty() ? INT64_MAX : *wakeups_.begin(); }

  bool ExceedsShare(const Session& session) {
    UserWork& work = *session.account.work;
    const bool must_yield = work.promised_turn == turn() && session.account.turn != turn();
    return must_yield || (work.in_log >= kLeastShare && work.in_log >= Share(&work));
  }
  // For the sessions that wait for room in the log, in the order in which they began to.
  void OfferTurn(Session* session);
  // Whether the session's next read belongs in a later turn.
  bool ExceedsReadShare(const Session& session) {
    if (session.in_flight.reads_queued < kLeastReadsOfSession) return false;
    UserWork& work = *session.account.work;
    if (std::exchange(work.read_turn, turn()) != turn()) work.reads_before = work.reads;
    return work.reads - work.reads_before >= kReadShare && Share(&work) != UINT64_MAX;
  }

 private:
  static constexpr uint64_t kLeastShare = 96;
  static constexpr uint64_t kReadShare = 256;
  static constexpr uint32_t kLeastReadsOfSession = 8;

  uint64_t turn() const { return stats_->turns + 1; }
  uint64_t Share(UserWork* work);  // UINT64_MAX while no other user is active

  Server* const server_;
  const Settings* const settings_;
  const uint64_t* const version_;
  const TurnClock* const turn_;
  const LoopStats* const stats_;
  std::set<int64_t> wakeups_;
};

}  // namespace metastore::server

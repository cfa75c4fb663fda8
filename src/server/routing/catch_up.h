// CatchUp: lets the commands of an I/O loop wait until the node has applied all that was committed
// when they arrived. They share one read permission at a time. While that is overdue nothing
// waits, so a shard without a quorum still redirects. Owning loop only.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "replica/patience.h"
#include "replica/replica.h"

namespace metastore::server {

inline constexpr int64_t kCatchUpPatienceNs = 1'000'000'000;

class CatchUp {
 public:
  // `request_read` asks for a read permission and returns its ticket.
  CatchUp(const replica::Replica* replica, std::function<uint64_t()> request_read)
      : replica_(replica), request_read_(std::move(request_read)) {}

  // Returns the number of a request that will be sent after this call.
  uint64_t Join() { return wanted_ = sent_ + 1; }
  bool IsOver(uint64_t request) const { return overdue_ || answered_ >= request; }

  // These two return whether IsOver may have changed.
  bool Handle(const replica::ReadPermission& permission, int64_t now_ns) {
    if (!in_flight() || permission.logs_time || permission.busy != nullptr ||
        permission.ticket != ticket_) {
      return false;
    }
    answered_ = sent_;
    overdue_ = !permission.granted;
    patience_ends_ns_ = now_ns + kCatchUpPatienceNs;
    return true;
  }
  bool EndOfTurn(int64_t now_ns) {
    if (!in_flight() && wanted_ > sent_) {
      ++sent_;
      patience_ends_ns_ = now_ns + replica::PatienceNs(*replica_, kCatchUpPatienceNs);
      ticket_ = request_read_();
    }
    if (!in_flight() && now_ns >= patience_ends_ns_) overdue_ = false;  // the refusal is old
    if (now_ns < deadline_ns()) return false;
    overdue_ = true;
    return true;
  }
  int64_t deadline_ns() const { return in_flight() && !overdue_ ? patience_ends_ns_ : INT64_MAX; }

 private:
  bool in_flight() const { return sent_ > answered_; }

  const replica::Replica* const replica_;
  const std::function<uint64_t()> request_read_;
  uint64_t wanted_ = 0;
  uint64_t sent_ = 0;
  uint64_t answered_ = 0;
  uint64_t ticket_ = 0;
  int64_t patience_ends_ns_ = 0;
  bool overdue_ = false;
};

}  // namespace metastore::server

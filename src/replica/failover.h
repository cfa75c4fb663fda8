// The state of the FAILOVER command. A Raft transfer blocks writes until its target has caught up,
// so this first waits, without blocking anything, for the target to be nearly there. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/log.h"
#include "base/mutex.h"
#include "raft/node.h"

namespace metastore::replica {

class Failover {
 public:
  // `target` 0: any voter. False: another failover is pending.
  bool Start(raft::NodeId target, int64_t timeout_ms, int64_t now_ns) {
    const MutexLock lock(mutex_);
    if (request_) return false;
    request_ = Request{target, timeout_ms == 0 ? INT64_MAX : timeout_ms, now_ns, UINT64_MAX};
    return true;
  }
  bool Abort() {
    const MutexLock lock(mutex_);
    return std::exchange(request_, std::nullopt).has_value();
  }
  bool pending() const {
    const MutexLock lock(mutex_);
    return request_.has_value();
  }

  // Called at intervals. Returns the node to transfer leadership to, once it holds all that was
  // committed at this call or an earlier one. A busy peer is always about a round behind.
  std::optional<raft::NodeId> Poll(const raft::NodeStatus& status, int64_t now_ns,
                                   int64_t round_ns = 0) {
    const MutexLock lock(mutex_);
    if (status.role != raft::Role::kLeader) request_.reset();
    if (!request_) return std::nullopt;
    const raft::Index needed = std::min(request_->commit_index, status.commit_index);
    if (request_->commit_index == UINT64_MAX || now_ns - request_->sampled_ns >= 3 * round_ns) {
      request_->commit_index = status.commit_index;
      request_->sampled_ns = now_ns;
    }
    for (const raft::PeerStatus& peer : status.peers) {
      const bool wanted = request_->target == raft::kNoNode || request_->target == peer.id;
      if (wanted && !peer.learner && peer.active && peer.match_index >= needed) {
        return std::exchange(request_, std::nullopt)->target;
      }
    }
    if ((now_ns - request_->began_ns) / 1'000'000 >= request_->timeout_ms) {
      log::warn("FAILOVER timed out: its target has not caught up");
      request_.reset();
    }
    return std::nullopt;
  }

 private:
  struct Request {
    raft::NodeId target;
    int64_t timeout_ms;
    int64_t began_ns;
    raft::Index commit_index;  // at an earlier Poll
    int64_t sampled_ns = 0;
  };

  mutable Mutex mutex_;
  std::optional<Request> request_ GUARDED_BY(mutex_);
};

}  // namespace metastore::replica

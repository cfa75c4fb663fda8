// Lets threads that may block write to the Raft log and read linearizably. It has a lane of its
// own, as each I/O loop does. Any thread other than those of the roles.
#pragma once

#include <atomic>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <string_view>

#include "base/mutex.h"
#include "client/socket.h"
#include "replica/replica.h"
#include "resp/value.h"

namespace metastore::replica {

// `bytes` is empty, or a whole RESP2 reply of a command.
resp::Value DecodeReply(std::string_view bytes);

class LogAccess final : private LaneSink {
 public:
  using Pending = std::future<BatchReply>;

  // Construct it before the replica starts, and destroy it after the replica has stopped.
  LogAccess(Replica* replica, Lane lane);

  // The batch has one item.
  Pending Submit(BatchBuilder batch);
  // The argument of one item of ItemKind::kFollow.
  Pending Submit(std::string_view request);
  // The item's reply. The message of a failure is an error line for clients: kReply if the item was
  // applied, and kUnavailable after a timeout or cancellation.
  Result<resp::Value> Await(Pending pending, const client::Cancelled& cancelled = nullptr) const;

  // A View that shows every write acknowledged before the call.
  Result<std::unique_ptr<engine::View>> Read();
  // Commits an entry, which updates the logged time and the state-machine version.
  Status CommitEmptyEntry();

  // Cancels all waits.
  void Stop() { stopping_ = true; }
  bool stopping() const { return stopping_; }
  Replica& replica() const { return *replica_; }

 private:
  uint64_t NewTicket(Pending* pending);
  void Deliver(BatchReply reply) override;
  void Deliver(ReadPermission permission) override;
  using LaneSink::Deliver;

  Replica* const replica_;
  const Lane lane_;
  std::atomic<bool> stopping_{false};
  Mutex mutex_;
  uint64_t last_ticket_ GUARDED_BY(mutex_) = 0;
  std::map<uint64_t, std::promise<BatchReply>> waiting_ GUARDED_BY(mutex_);
};

}  // namespace metastore::replica

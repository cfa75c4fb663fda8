// StreamWaits: this loop's clients among replica::StreamReaders, and the replies that apply has
// read for them. Owning loop only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/coding.h"
#include "machine/presence/status.h"
#include "machine/presence/wait_queues.h"
#include "server/session/session.h"

namespace metastore::server {

class StreamWaits {
 public:
  // `status` may be null.
  StreamWaits(const replica::PresenceStatus* status, std::function<void(Waiter*)> on_reply)
      : status_(status), on_reply_(std::move(on_reply)) {}

  // After the first try has found nothing. A tracked read has to run on a View.
  void Add(Waiter* waiter) {
    if (status_ == nullptr || waiter->track) return;
    replica::Wait wait;
    wait.db = waiter->db;
    wait.protocol = waiter->session->protocol;
    wait.spec = waiter->command->spec;
    wait.args = waiter->args;
    for (const auto& [place, arg] : waiter->other_args) wait.args[place] = arg;
    if (replica::WaitBytes(wait.Args()) > replica::kMaxWaitBytes) return;
    const uint64_t id = status_->readers().Add(std::move(wait), waiter->keys);
    waiters_[id] = waiter;
    entries_[waiter].id = id;
  }
  void Remove(const Waiter& waiter) {
    const auto found = entries_.find(&waiter);
    if (found == entries_.end()) return;
    status_->readers().Remove(found->second.id);
    waiters_.erase(found->second.id);
    entries_.erase(found);
  }
  // Empty: there is none yet.
  std::string_view ReplyFor(const Waiter& waiter) const {
    const auto found = entries_.find(&waiter);
    return found == entries_.end() ? std::string_view() : found->second.reply;
  }

  size_t Handle(const engine::Event& event) {
    if (event.kind != engine::EventKind::kWaitEnded) return 0;
    const auto found = waiters_.find(ReadBig64(event.key.data()));
    if (found == waiters_.end()) return 0;
    entries_[found->second].reply = event.message;
    on_reply_(found->second);
    return event.message.size();
  }

 private:
  struct Entry {
    uint64_t id = 0;
    std::string reply;
  };

  const replica::PresenceStatus* const status_;
  const std::function<void(Waiter*)> on_reply_;
  std::unordered_map<uint64_t, Waiter*> waiters_;
  std::unordered_map<const Waiter*, Entry> entries_;
};

}  // namespace metastore::server

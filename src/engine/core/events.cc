#include "engine/core/events.h"

#include <fmt/format.h>

#include <utility>

#include "base/algorithms/crc16.h"
#include "base/coding.h"

namespace metastore::engine {

void Events::Add(EventKind kind, int db, std::string_view key, std::string_view message) {
  if (gathered_ == nullptr) gathered_ = std::make_shared<CommitEvents>();
  of_state_ |= kind != EventKind::kMessage && kind != EventKind::kShardMessage &&
               kind != EventKind::kSentinel && kind != EventKind::kWaitEnded &&
               kind != EventKind::kReported;
  std::string& bytes = gathered_->bytes_;
  const size_t begin = bytes.size();
  bytes += key;
  const size_t middle = bytes.size();
  bytes += message;
  gathered_->records_.push_back(
      {kind, static_cast<uint8_t>(db), begin, middle, bytes.size(), origin_});
}

void Events::TouchForClients(int db, std::string_view key) {
  if (everything_) return;
  if (bytes() >= kMaxCommitEventBytes) {
    everything_ = true;
    return;
  }
  // One command often opens its key twice.
  if (gathered_ != nullptr && gathered_->size() > 0) {
    const Event last = (*gathered_)[gathered_->size() - 1];
    if (last.kind == EventKind::kKey && last.db == db && last.key == key &&
        last.origin == origin_) {
      return;
    }
  }
  Add(EventKind::kKey, db, key, {});
}

void Events::Read(std::string_view key) {
  if (bytes() >= kMaxTraceBytes) {
    // One event per command remains, so that the invalidation of everything follows its reply.
    everything_ = true;
    if (std::exchange(overflowed_reader_, origin_) == origin_) return;
  } else if (size() > 0) {
    const Event last = (*gathered_)[size() - 1];
    if (last.kind == EventKind::kRead && last.key == key && last.origin == origin_) return;
  }
  Add(EventKind::kRead, 0, key, {});
}

void Events::Call(int db, std::span<const std::string_view> args) {
  // The callers bound the number of short calls.
  constexpr size_t kShortCallBytes = 256;
  size_t call_bytes = 0;
  for (const std::string_view arg : args) call_bytes += arg.size();
  if (call_bytes > kShortCallBytes && bytes() + call_bytes > kMaxTraceBytes) return;
  std::string encoded;
  for (const std::string_view arg : args) PutBytes(&encoded, arg);
  Add(EventKind::kCall, db, {}, encoded);
}

void Events::WaitEnded(uint64_t id, std::string_view reply) {
  std::string key;
  PutBig64(&key, id);
  Add(EventKind::kWaitEnded, 0, key, reply);
}

void Events::TouchDatabase(int db) {
  observers_.Notify(&KeyObserver::OnTouchDatabase, db);
  if (interest_ == nullptr) return;
  if (interest_->keys()) {
    Add(EventKind::kDatabase, db, {}, {});
  } else {
    untold_ = true;
  }
}

void Events::Replaced() {
  untold_ = true;
  lost_ = true;
  TouchUsers();
}

void Interest::UsersChanged(const ChangedUsers& changed) const {
  const MutexLock lock(changed_users_mutex_);
  changed_users_.Add(changed);
  users_version_.fetch_add(1, std::memory_order_acq_rel);
}

ChangedUsers Interest::TakeChangedUsers() const {
  const MutexLock lock(changed_users_mutex_);
  return std::exchange(changed_users_, {});
}

bool Events::IsInNotifiedSlots(std::string_view key) const {
  if (!notified_slots_) return true;
  const int slot = KeySlot(key);
  return slot >= notified_slots_->first && slot < notified_slots_->second;
}

void Events::NotifyClients(uint32_t classes, std::string_view event, int db, std::string_view key) {
  vacated_ = false;
  if (!IsInNotifiedSlots(key)) return;
  const std::string number = std::to_string(db);
  if ((classes & kNotifyKeyspace) != 0) {
    AddMessage(EventKind::kMessage, "__keyspace@" + number + "__:" + std::string(key), event);
  }
  if ((classes & kNotifyKeyevent) != 0) {
    AddMessage(EventKind::kMessage, "__keyevent@" + number + "__:" + std::string(event), key);
  }
}

void Events::NotifyClientsOfFields(std::string_view event, int db, std::string_view key,
                                   std::span<const std::string_view> fields, size_t width) {
  const uint32_t classes = interest_->notify_classes();
  NotifyClients(classes, event, db, key);
  if ((classes & kNotifySubkeys) == 0 || fields.empty() || lost_ || !IsInNotifiedSlots(key)) return;
  // list := length ':' field (',' length ':' field)*
  std::string list;
  for (size_t i = 0; i < fields.size(); i += width) {
    list.append(i == 0 ? "" : ",").append(std::to_string(fields[i].size())).append(":");
    list.append(fields[i]);
  }
  const auto publish = [&](std::string_view kind, std::string_view name, std::string_view message) {
    AddMessage(EventKind::kMessage, fmt::format("__{}@{}__:{}", kind, db, name), message);
  };
  if ((classes & kNotifySubkeyspace) != 0) {
    publish("subkeyspace", key, fmt::format("{}|{}", event, list));
  }
  if ((classes & kNotifySubkeyevent) != 0) {
    publish("subkeyevent", event, fmt::format("{}:{}|{}", key.size(), key, list));
  }
  // A newline in the key would make the channel ambiguous, so Redis omits these messages.
  if ((classes & kNotifySubkeyspaceItem) != 0 && key.find('\n') == std::string_view::npos) {
    for (size_t i = 0; i < fields.size() && !lost_; i += width) {
      publish("subkeyspaceitem", fmt::format("{}\n{}", key, fields[i]), event);
    }
  }
  if ((classes & kNotifySubkeyspaceEvent) != 0) {
    publish("subkeyspaceevent", fmt::format("{}|{}", event, key), list);
  }
}

void Events::AddMessage(EventKind kind, std::string_view channel, std::string_view message) {
  if (lost_) return;
  if (bytes() >= kMaxCommitEventBytes) {
    lost_ = true;
    return;
  }
  Add(kind, 0, channel, message);
}

void Events::RollBack(const Mark& mark) {
  vacated_ = false;
  everything_ = mark.everything;
  lost_ = mark.lost;
  if (size() <= mark.size) return;
  overflowed_reader_ = Origin();
  if (mark.size == 0) return gathered_.reset();
  gathered_->records_.resize(mark.size);
  gathered_->bytes_.resize(gathered_->records_.back().end);
}

std::shared_ptr<const CommitEvents> Events::Take(uint64_t index) {
  origin_ = Origin();
  if (untold_ || everything_) {
    if (interest_ != nullptr && interest_->KeysAfterCommit())
      Add(EventKind::kEverything, 0, {}, {});
  }
  if (lost_ && interest_ != nullptr && interest_->messages()) Add(EventKind::kLost, 0, {}, {});
  if (!users_.empty()) {
    PublishUsers();
    users_ = {};
    Add(EventKind::kUsers, 0, {}, {});
  }
  untold_ = everything_ = lost_ = of_state_ = false;
  return TakeGathered(index);
}

std::shared_ptr<const CommitEvents> Events::TakeGathered(uint64_t index) {
  if (gathered_ == nullptr) return nullptr;
  gathered_->index_ = index;
  return std::exchange(gathered_, nullptr);
}

}  // namespace metastore::engine

// Events: what apply tells this node's clients beside replies: which keys were written (client-side
// caches and blocked clients wait for that) and messages (PUBLISH, keyspace notifications), in the
// order of the log. Most are handed to the io loops after the commit that they belong to.
//
// They are part of no state: every node gathers what its own clients listen for, and nothing that
// is applied may depend on it. Where nobody listens, gathering costs a load and a branch.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/by_type.h"
#include "engine/core/changed_users.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/key_observer.h"
#include "engine/core/released_versions.h"
#include "engine/core/sentinel_directory.h"

namespace metastore::engine {

// Classes of keyspace notifications. kKeyspace and kKeyevent choose the channels.
enum NotifyClass : uint32_t {
  kNotifyKeyspace = 1 << 0,  // K: __keyspace@<db>__:<key>, the message is the event
  kNotifyKeyevent = 1 << 1,  // E: __keyevent@<db>__:<event>, the message is the key
  kNotifyGeneric = 1 << 2,   // g
  kNotifyString = 1 << 3,    // $
  kNotifyList = 1 << 4,      // l
  kNotifySet = 1 << 5,       // s
  kNotifyHash = 1 << 6,      // h
  kNotifyZset = 1 << 7,      // z
  kNotifyExpired = 1 << 8,   // x
  kNotifyEvicted = 1 << 9,   // e
  kNotifyStream = 1 << 10,   // t
  kNotifyKeyMiss = 1 << 11,  // m
  kNotifyModule = 1 << 12,   // d
  kNotifyNew = 1 << 13,      // n
  // These choose the channels that name the fields of a hash.
  kNotifySubkeyspace = 1 << 14,       // S: __subkeyspace@<db>__:<key>
  kNotifySubkeyevent = 1 << 15,       // T: __subkeyevent@<db>__:<event>
  kNotifySubkeyspaceItem = 1 << 16,   // I: __subkeyspaceitem@<db>__:<key>\n<field>
  kNotifySubkeyspaceEvent = 1 << 17,  // V: __subkeyspaceevent@<db>__:<event>|<key>
  kNotifySubkeys =
      kNotifySubkeyspace | kNotifySubkeyevent | kNotifySubkeyspaceItem | kNotifySubkeyspaceEvent,
  kNotifyAll = kNotifyGeneric | kNotifyString | kNotifyList | kNotifySet | kNotifyHash |
               kNotifyZset | kNotifyExpired | kNotifyEvicted | kNotifyStream | kNotifyModule,
};

class SubscriberCounts;  // subscriber_counts.h

// What the clients of this node listen for. The io loops keep it, apply looks at it.
class Interest {
 public:
  // Clients that must hear of written keys. What a View shows that is taken after the call, or a
  // write that is submitted after it, and every change behind that are told.
  void AddKeys(int clients) { keys_.fetch_add(clients, std::memory_order_acq_rel); }
  // For apply, after a commit: false means that whoever calls AddKeys from now on sees that commit.
  // Both change one atomic, so the later of them sees the earlier one and what was before it.
  bool KeysAfterCommit() const { return keys_.fetch_add(0, std::memory_order_acq_rel) > 0; }
  // Clients that are subscribed to something.
  void AddMessages(int clients) { messages_.fetch_add(clients, std::memory_order_relaxed); }
  // Clients with key tracking, which need kRead events, and in MONITOR mode, which need kCall.
  void AddTrackers(int clients) { trackers_.fetch_add(clients, std::memory_order_relaxed); }
  void AddMonitors(int clients) { monitors_.fetch_add(clients, std::memory_order_relaxed); }
  void SetNotifyClasses(uint32_t classes) {
    notify_classes_.store(classes, std::memory_order_relaxed);
  }
  // Whether keyspace notifications are limited to the slots that this node announces.
  std::atomic<bool> notifies_own_slots{false};

  // Counts the changes of who the users are and what they may do. Whoever has been answered, or
  // has seen a View, after such a change finds it counted.
  uint64_t users_version() const { return users_version_.load(std::memory_order_acquire); }
  // For apply, after the commit.
  void UsersChanged(const ChangedUsers& changed = {.are_all = true}) const;
  // Since the last call. It includes all that an earlier users_version() has counted.
  ChangedUsers TakeChangedUsers() const;

  // The state-machine version that this node has applied, or 0 before version 9. All members
  // support it, and no later entry has a lower one.
  uint8_t machine_version() const { return machine_version_.load(std::memory_order_acquire); }
  void SetMachineVersion(uint8_t version) const {
    machine_version_.store(version, std::memory_order_release);
  }

  // The reply to PUBLISH for a client of this node. Set before the replica starts; apply calls
  // it.
  using ReceiverCount = std::function<int64_t(bool shard, std::string_view channel)>;
  void SetReceiverCount(ReceiverCount count) { receiver_count_ = std::move(count); }
  int64_t Receivers(bool shard, std::string_view channel) const {
    return receiver_count_ ? receiver_count_(shard, channel) : 0;
  }
  // Whether that count has to match patterns, which can take any time.
  void SetPatternTest(std::function<bool()> test) { pattern_test_ = std::move(test); }
  bool HasPatterns() const { return pattern_test_ && pattern_test_(); }

  // Hears of the stored options between two commands, whenever they may have changed. Set before
  // the replica starts; apply calls it.
  using SettingsListener = std::function<void(const SettingValues& stored)>;
  void SetSettingsListener(SettingsListener listener) { settings_listener_ = std::move(listener); }
  const SettingsListener& settings_listener() const { return settings_listener_; }

  // CLIENT PAUSE, on this node or a peer, keeps the leader from deleting keys on its own.
  void PauseExpiry(int64_t until_wall_ms) { own_pause_ms_.store(until_wall_ms); }
  void PauseExpiryForPeer(int64_t until_wall_ms) const { peer_pause_ms_.store(until_wall_ms); }
  bool IsExpiryPaused(int64_t wall_ms) const {
    return wall_ms < own_pause_ms_.load() || wall_ms < peer_pause_ms_.load();
  }

  SentinelDirectory& sentinels() const { return sentinels_; }

  // Thread-safe state that a feature shares with the rest of its node. The feature creates it in
  // Feature::ShareWith, before the replica starts.
  template <class State>
  State& Shared() const {
    return shared_.Get<State>();
  }

  bool trackers() const { return trackers_.load(std::memory_order_relaxed) > 0; }
  bool monitors() const { return monitors_.load(std::memory_order_relaxed) > 0; }
  bool keys() const { return keys_.load(std::memory_order_relaxed) > 0; }
  bool messages() const { return messages_.load(std::memory_order_relaxed) > 0; }
  uint32_t notify_classes() const { return notify_classes_.load(std::memory_order_relaxed); }

 private:
  mutable std::atomic<int> keys_{0};
  std::atomic<int> messages_{0};
  std::atomic<int> trackers_{0};
  std::atomic<int> monitors_{0};
  std::atomic<int64_t> own_pause_ms_{0};
  mutable std::atomic<int64_t> peer_pause_ms_{0};
  std::atomic<uint32_t> notify_classes_{0};
  mutable std::atomic<uint64_t> users_version_{1};
  mutable Mutex changed_users_mutex_;
  mutable ChangedUsers changed_users_ GUARDED_BY(changed_users_mutex_);
  mutable std::atomic<uint8_t> machine_version_{kMachineVersion};
  ReceiverCount receiver_count_;
  std::function<bool()> pattern_test_;
  SettingsListener settings_listener_;
  mutable SentinelDirectory sentinels_;
  ByType shared_;
};

// The command that caused an event, where its client is one of this node's: its place in a batch of
// an io loop (replica/replica.h).
struct Origin {
  static constexpr uint32_t kElsewhere = UINT32_MAX;
  uint32_t lane = kElsewhere;
  uint32_t item = 0;
  uint64_t ticket = 0;
  bool elsewhere() const { return lane == kElsewhere; }
  friend bool operator==(const Origin&, const Origin&) = default;
};

enum class EventKind : uint8_t {
  kKey,           // `key` of `db` was written or deleted
  kDatabase,      // any key of `db` may have been
  kEverything,    // any key of any database may have been
  kMessage,       // `message` on `channel`
  kShardMessage,  // the same for shard channels
  kSentinel,      // the same for Sentinel's events, which alone reach the Sentinel port
  kLost,          // messages that should stand here could not be kept
  kUsers,         // users have changed
  kDenied,        // `origin` was refused `key` in apply: `message` says why; `db` is 0 in a script
  kRead,          // the command of `origin` has read `key`
  kCall,          // a script of `origin` ran a command in `db`: `message` is (len:varint argument)*
  kWaitEnded,     // the wait `key` (be64) left its queue: `message` is its reply, if it was served
  kPresence,      // replica::PresenceStatus has changed
  kSlotStates,    // the states of slots have changed (slot_states.h)
  kReported,      // the batch of `origin` has reported subscribers at this place in the log
  kProgress,      // something else that commands wait for has changed, such as the copies of WAIT
};

struct Event {
  EventKind kind = EventKind::kKey;
  int db = 0;
  std::string_view key;  // or the channel
  std::string_view message;
  Origin origin;
};

// What one commit tells; all io loops share it.
class CommitEvents {
 public:
  // Of the last entry of the commit.
  uint64_t index() const { return index_; }
  size_t size() const { return records_.size(); }
  // The bytes live as long as this object.
  Event operator[](size_t i) const {
    const Record& record = records_[i];
    const std::string_view bytes = bytes_;
    return {record.kind, record.db, bytes.substr(record.begin, record.middle - record.begin),
            bytes.substr(record.middle, record.end - record.middle), record.origin};
  }
  // Of memory.
  size_t bytes() const {
    return sizeof(CommitEvents) + bytes_.size() + records_.size() * sizeof(Record);
  }

 private:
  friend class Events;
  struct Record {
    EventKind kind;
    uint8_t db;
    size_t begin, middle, end;
    Origin origin;
  };

  uint64_t index_ = 0;
  std::string bytes_;
  std::vector<Record> records_;
};

// What is kept of one commit: past it, changed keys become kEverything, and messages kLost.
inline constexpr size_t kMaxCommitEventBytes = 64 << 20;

// Gathers the events of one commit. Apply role.
class Events {
 public:
  // Without an Interest nothing is gathered.
  void set_interest(const Interest* interest) { interest_ = interest; }

  // For a command that other nodes will not run: gathers what their subscribers would hear too.
  void AssumeSubscribers() { assumes_subscribers_ = true; }

  const Interest* listeners() const { return interest_; }
  KeyObservers& observers() { return observers_; }
  // Replicated state; null without a state machine.
  const SubscriberCounts* subscribers() const { return subscribers_; }
  void set_subscribers(const SubscriberCounts* subscribers) { subscribers_ = subscribers; }

  // Of the command that runs now.
  const Origin& origin() const { return origin_; }
  void set_origin(const Origin& origin) { origin_ = origin; }

  // A key was written or deleted.
  void Touch(int db, std::string_view key) {
    if (!muted_) observers_.Notify(&KeyObserver::OnTouch, db, key);
    if (interest_ == nullptr || muted_) return;
    if (!interest_->keys()) {
      untold_ = true;
      return;
    }
    TouchForClients(db, key);
  }
  // Any key of the database may be another one.
  void TouchDatabase(int db);
  // Every io loop is told, whoever listens.
  void TouchUser(std::string_view name) { users_.Add(name); }
  void TouchUsers() { users_.are_all = true; }
  bool touches_users() const { return !users_.empty(); }
  const ChangedUsers& touched_users() const { return users_; }
  // After the commit, and before anybody can know that it is applied.
  void PublishUsers() const {
    if (interest_ != nullptr) interest_->UsersChanged(users_);
  }
  void PublishMachineVersion(uint8_t version) const {
    if (interest_ != nullptr) interest_->SetMachineVersion(version);
  }
  // Of a script that came from this node. Its first refusal is told, and no more of a long name
  // than this: it must not take the room of what others are to be told.
  static constexpr size_t kMaxDeniedBytes = 1024;
  void Deny(std::string_view what, std::string_view why, bool in_script = true) {
    if (origin_.elsewhere() || origin_ == denied_ || bytes() >= kMaxCommitEventBytes) return;
    denied_ = origin_;
    Add(EventKind::kDenied, in_script ? 0 : 1, what.substr(0, kMaxDeniedBytes), why);
  }
  // Read and Call require WantsReads and WantsCalls.
  bool WantsReads() const { return IsOwn() && interest_->trackers(); }
  bool WantsCalls() const { return IsOwn() && interest_->monitors() && bytes() < kMaxTraceBytes; }
  void Read(std::string_view key);
  void Call(int db, std::span<const std::string_view> args);
  // These are never dropped. The caller bounds them.
  void WaitEnded(uint64_t id, std::string_view reply);
  void PresenceChanged() { Add(EventKind::kPresence, 0, {}, {}); }
  void SlotStatesChanged() { Add(EventKind::kSlotStates, 0, {}, {}); }
  void Reported(const Origin& batch) {
    const Origin command = std::exchange(origin_, batch);
    Add(EventKind::kReported, 0, {}, {});
    origin_ = command;
  }
  void Progress() { Add(EventKind::kProgress, 0, {}, {}); }
  // Any key may be another one, and messages are missing: a snapshot has replaced the state.
  void Replaced();

  // A keyspace notification: `event` has happened to the key.
  void Notify(NotifyClass notify_class, std::string_view event, int db, std::string_view key) {
    if (Notifies(notify_class)) NotifyClients(interest_->notify_classes(), event, db, key);
  }
  bool Notifies(NotifyClass notify_class) const {
    return interest_ != nullptr && (interest_->notify_classes() & notify_class) != 0 &&
           (interest_->messages() || assumes_subscribers_);
  }
  // The same for fields of a hash. Each name in `fields` is followed by `width` - 1 other strings.
  void NotifyFields(std::string_view event, int db, std::string_view key,
                    std::span<const std::string_view> fields, size_t width = 1) {
    if (Notifies(kNotifyHash)) NotifyClientsOfFields(event, db, key, fields, width);
  }
  // Keys outside the hash slots [first, end) get no notifications.
  void NotifyOnlySlots(int first, int end) { notified_slots_ = {first, end}; }
  void NotifyAllSlots() { notified_slots_.reset(); }
  // A key comes to be. In Redis one that is replaced does not, so who deletes a key only to write
  // another value says so with Vacated.
  void NotifyNew(int db, std::string_view key) {
    if (!Notifies(kNotifyNew)) return;
    if (vacated_ && vacated_db_ == db && vacated_key_ == key) return;
    Notify(kNotifyNew, "new", db, key);
  }
  // Holds until the next notification.
  void Vacated(int db, std::string_view key) {
    if (!Notifies(kNotifyNew)) return;
    vacated_ = true;
    vacated_db_ = db;
    vacated_key_ = key;
  }
  void Publish(std::string_view channel, std::string_view message,
               EventKind kind = EventKind::kMessage) {
    if (interest_ != nullptr && interest_->messages()) AddMessage(kind, channel, message);
  }
  void PublishToShard(std::string_view channel, std::string_view message) {
    if (interest_ != nullptr && interest_->messages()) {
      AddMessage(EventKind::kShardMessage, channel, message);
    }
  }

  int64_t Receivers(bool shard, std::string_view channel) const {
    return interest_ != nullptr ? interest_->Receivers(shard, channel) : 0;
  }

  // While one lives Touch tells nothing: TouchDatabase has said it all.
  class Mute {
   public:
    explicit Mute(Events* events) : events_(events) { events_->muted_ = true; }
    ~Mute() { events_->muted_ = false; }
    Mute(const Mute&) = delete;
    Mute& operator=(const Mute&) = delete;

   private:
    Events* const events_;
  };

  // In its scope neither clients nor key observers learn of anything. It is for hidden slots.
  class Hide {
   public:
    explicit Hide(Events* events)
        : events_(events),
          interest_(std::exchange(events->interest_, nullptr)),
          observers_(std::exchange(events->observers_, {})) {}
    ~Hide() {
      events_->interest_ = interest_;
      events_->observers_ = std::move(observers_);
    }
    Hide(const Hide&) = delete;
    Hide& operator=(const Hide&) = delete;

   private:
    Events* const events_;
    const Interest* const interest_;
    KeyObservers observers_;
  };

  size_t size() const { return gathered_ == nullptr ? 0 : gathered_->size(); }
  // For save points. Subscribers lose nothing through messages that were rolled back.
  struct Mark {
    size_t size;
    bool everything, lost;
  };
  Mark mark() const { return {size(), everything_, lost_}; }
  void RollBack(const Mark& mark);

  // Of memory, for the limit of an apply turn.
  size_t bytes() const { return gathered_ == nullptr ? 0 : gathered_->bytes(); }

  // After the commit: what it tells, null if nothing, and forgets it. Clients may have begun to
  // listen while it was gathered; they are told that everything may have changed.
  std::shared_ptr<const CommitEvents> Take(uint64_t index);

  // Messages and the replies to waits are complete in themselves, like the reply to a write. Any
  // other event may make its listener read the state, so it has to follow the commit.
  bool needs_commit() const { return of_state_ || everything_ || lost_ || !users_.empty(); }
  // Takes what has been gathered, or null, without a commit. needs_commit() must be false.
  std::shared_ptr<const CommitEvents> TakeGathered(uint64_t index);

 private:
  // Reads and calls leave the rest of kMaxCommitEventBytes to messages.
  static constexpr size_t kMaxTraceBytes = kMaxCommitEventBytes / 2;

  bool IsOwn() const { return interest_ != nullptr && !origin_.elsewhere(); }
  void TouchForClients(int db, std::string_view key);
  void NotifyClients(uint32_t classes, std::string_view event, int db, std::string_view key);
  void NotifyClientsOfFields(std::string_view event, int db, std::string_view key,
                             std::span<const std::string_view> fields, size_t width);
  bool IsInNotifiedSlots(std::string_view key) const;
  void AddMessage(EventKind kind, std::string_view channel, std::string_view message);
  void Add(EventKind kind, int db, std::string_view key, std::string_view message);

  const Interest* interest_ = nullptr;
  KeyObservers observers_;
  const SubscriberCounts* subscribers_ = nullptr;
  Origin origin_;
  Origin overflowed_reader_;
  std::shared_ptr<CommitEvents> gathered_;
  std::optional<std::pair<int, int>> notified_slots_;
  bool vacated_ = false;
  int vacated_db_ = 0;
  std::string vacated_key_;
  bool muted_ = false;
  bool assumes_subscribers_ = false;
  bool untold_ = false;      // keys were written, and nobody listened
  bool everything_ = false;  // too much was written to name it
  bool lost_ = false;        // messages were dropped
  bool of_state_ = false;    // an event that must follow the commit was added
  ChangedUsers users_;
  Origin denied_;  // the last one of kDenied
};

}  // namespace metastore::engine

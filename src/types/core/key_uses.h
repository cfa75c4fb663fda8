// Reports which keys a command uses, for maxmemory and OBJECT IDLETIME and FREQ. The keyspace notes
// its lookups in the recorder of the current thread, so the keys that a script or SORT finds count
// too, and missing keys do not. Usage is local to a node: no replicated state may depend on it.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/running.h"
#include "engine/core/uncharged.h"

namespace metastore::types {

struct Use {
  enum Kind : uint8_t { kRead, kWrite, kCreate, kRemove, kSetIdleSeconds, kSetFrequency, kByPeer };
  uint64_t id = 0;  // UsageId
  Kind kind = kRead;
  uint32_t value = 0;  // for the last three kinds; a peer sends its frequency
};

struct Usage {
  bool known = false;     // false: no use is on record
  uint8_t frequency = 0;  // logarithmic
  int64_t idle_ms = 0;    // since the last recorded use
  // The same, but lowered so that it also allows for uses that were not recorded.
  int64_t certain_idle_ms = 0;
  int64_t periods_at_zero = 0;  // of decay, since the frequency reached 0
};

inline constexpr int kUsageIdBits = 40;
// The same on all nodes. It follows a key through SWAPDB.
inline uint64_t UsageId(std::string_view meta_key) {
  const uint64_t salt = static_cast<uint8_t>(meta_key[0]) * uint64_t{0x9e3779b97f4a7c15};
  return (ReadBig64(meta_key.data() + 1) ^ salt) & ((uint64_t{1} << kUsageIdBits) - 1);
}

// The time of a use that does not come from the log.
inline constexpr int64_t kUsedNow = INT64_MAX;
// Of the directory of keys that is kept beside the recorded uses.
inline constexpr size_t kMaxKeyDirectoryBytes = 128 << 20;

// Keeps the uses of a whole node. Times are those of the monotonic clock. Any thread.
class UseStore {
 public:
  virtual bool IsPaused(int64_t now_ms) const = 0;
  virtual void Record(std::span<const Use> uses, int64_t now_ms, int64_t logged_ms) = 0;
  virtual std::vector<Usage> Find(std::span<const uint64_t> ids, int64_t now_ms) = 0;

 protected:
  ~UseStore() = default;
};

// Buffers the uses of one thread role.
class UseRecorder {
 public:
  // Without a store nothing is recorded.
  explicit UseRecorder(UseStore* store = nullptr) : store_(store) {}

  // Before a group of commands, which Flush follows.
  void Begin(int64_t now_ns) {
    now_ms_ = now_ns / 1'000'000;
    enabled_ = store_ != nullptr && !store_->IsPaused(now_ms_);
    logged_ms_ = kUsedNow;
  }
  // After Begin, for the commands of a log entry of this age.
  void SetLogAge(int64_t age_ms) { logged_ms_ = now_ms_ - age_ms; }

  // Surrounds one command. `recorder` may be null.
  class Scope {
   public:
    Scope(UseRecorder* recorder, bool counts)
        : recorder_(recorder), counts_(counts && recorder != nullptr && recorder->enabled_) {
      if (recorder != nullptr) recorder->Mark();
    }

   private:
    const RunningScope<&Running::uses> recorder_;
    const RunningScope<&Running::counts_uses> counts_;
  };

  // Another command begins.
  void Mark() {
    last_id_ = kNoId;
    mark_ = size_;
  }
  // For a command that will run again from its start: drops its uses that are still buffered.
  void Retract() { size_ = mark_; }

  static void Note(std::string_view meta_key, Use::Kind kind, uint32_t value = 0) {
    if (!this_run.counts_uses || engine::Uncharged::is_node_local()) return;
    this_run.uses->Add({UsageId(meta_key), kind, value});
  }
  static Usage UsageOf(std::string_view meta_key) {
    if (this_run.uses == nullptr || this_run.uses->store_ == nullptr) return {};
    this_run.uses->Flush();
    const uint64_t id = UsageId(meta_key);
    return this_run.uses->store_->Find({&id, 1}, this_run.uses->now_ms_)[0];
  }

  void Flush() {
    mark_ = 0;
    if (size_ == 0) return;
    store_->Record(std::span(uses_).first(std::exchange(size_, 0)), now_ms_, logged_ms_);
  }

 private:
  static constexpr uint64_t kNoId = UINT64_MAX;
  static constexpr size_t kMaxBufferedUses = 64;

  void Add(const Use& use) {
    // Some commands look their key up more than once.
    if (std::exchange(last_id_, use.id) == use.id && use.kind <= Use::kWrite) return;
    uses_[size_++] = use;
    if (size_ == uses_.size()) Flush();
  }

  UseStore* store_;
  int64_t now_ms_ = 0;
  int64_t logged_ms_ = kUsedNow;
  bool enabled_ = false;
  uint64_t last_id_ = kNoId;
  size_t size_ = 0;
  size_t mark_ = 0;  // in uses_
  std::array<Use, kMaxBufferedUses> uses_;
};

}  // namespace metastore::types

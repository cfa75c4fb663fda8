// WorkWatch: weighs the work of this thread, and calls its subclass at intervals, which may end
// that work by throwing. Without a watch on the thread, the static methods cost one branch.
//
// Replicas must agree on whether a command is long, so the weight counts what is asked for and not
// where it is found. Work that only some replicas do must run under engine::NodeLocalWork. A unit
// is about 10 ns, and all weights are constants of state machine 11.
#pragma once

#include <xxhash.h>

#include <array>
#include <cstdint>
#include <string_view>
#include <utility>

#include "base/running.h"

namespace metastore {

class WorkWatch {
 public:
  static constexpr uint64_t kLongWeight = 16'000'000;
  static constexpr uint64_t kRowWeight = 48;
  static constexpr uint64_t kBytesPerWeight = 8;
  static constexpr uint64_t kStepWeight = 8;  // View::CountSteps
  // The first read of a key or page may wait for the disk, and a thousand may take a second.
  static constexpr uint64_t kFirstReadWeight = kLongWeight / 1000;
  // What a command's arguments name is prefetched, many reads at a time.
  static constexpr uint64_t kNamedReadWeight = kFirstReadWeight / 32;

  // Never throws, so destructors may call it.
  static void Weigh(uint64_t weight) {
    if (this_run.watch != nullptr) this_run.watch->tally_.weight += weight;
  }
  // Weighs, and polls if that is due.
  static void Add(uint64_t weight) {
    if (this_run.watch == nullptr) return;
    Tally& tally = this_run.watch->tally_;
    if ((tally.weight += weight) < tally.next_poll) [[likely]] {
      return;
    }
    tally.next_poll = tally.weight + kPollWeight;
    this_run.watch->OnPoll();
  }
  // For work whose amount may differ between replicas.
  static void Poll() {
    if (this_run.watch != nullptr) this_run.watch->OnPoll();
  }
  // Makes the next Add poll. For code that has waited, and may not throw.
  static void PollSoon() {
    if (this_run.watch != nullptr) this_run.watch->tally_.next_poll = 0;
  }
  // `id` is a key, or the hash of a page's ID.
  template <class Id>
  static void Read(Id id) {
    if (this_run.watch != nullptr && ++this_run.watch->tally_.reads > kFreeReads)
      this_run.watch->OnRead(Hash(id));
  }
  // The last point at which a write command can be rolled back. It may wait, and throw.
  static void BeforeKeep() {
    if (this_run.watch != nullptr) this_run.watch->OnKeep();
  }

  static uint64_t CurrentWeight() {
    return this_run.watch == nullptr ? 0 : this_run.watch->weight();
  }

  // Sets this thread's watch until it is destroyed.
  using Scope = RunningScope<&Running::watch>;

 protected:
  static constexpr uint64_t kPollWeight = 500'000;
  struct Tally {
    uint64_t weight = 0;
    uint64_t next_poll = kPollWeight;
    uint64_t reads = 0;
    uint64_t first_reads = 0;
    uint64_t named_reads = 0;  // so many first reads have kNamedReadWeight
    uint64_t serial = 0;       // tells its reads from earlier ones; 0: none are remembered
  };

  ~WorkWatch() = default;
  virtual void OnPoll() = 0;
  virtual void OnKeep() = 0;
  Tally& tally() { return tally_; }
  uint64_t weight() const { return tally_.weight; }
  void Restart() { tally_ = {.serial = ++serial_}; }

 private:
  static constexpr uint64_t kFreeReads = 16;
  static constexpr uint64_t kFirstReadsPerPoll = 32;

  static uint64_t Hash(uint64_t hash) { return hash; }
  static uint64_t Hash(std::string_view key) { return XXH3_64bits(key.data(), key.size()); }
  void OnRead(uint64_t hash) {
    const uint64_t mark = hash + tally_.serial;
    if (tally_.serial != 0 && std::exchange(seen_[hash % seen_.size()], mark) == mark) {
      return Add(kRowWeight);
    }
    if (++tally_.first_reads % kFirstReadsPerPoll == 0) tally_.next_poll = 0;
    Add(tally_.first_reads <= tally_.named_reads ? kNamedReadWeight : kFirstReadWeight);
  }

  Tally tally_;
  uint64_t serial_ = 0;
  std::array<uint64_t, 4096> seen_{};
};

}  // namespace metastore

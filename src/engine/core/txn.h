// Txn: the writes of one apply turn, gathered in memory, visible to its own reads, and committed
// as ONE WriteBatch by Engine::Commit, together with the applied index and the sessions that the
// state machine puts into Family::kSystem. Apply role only; there is one Txn at a time.
//
// Writing the same key again replaces the gathered value, so a hot counter costs one memtable
// insert a turn. Handlers check first and write last, so nothing is rolled back but a command that
// met a limit.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/by_type.h"
#include "base/memory_budget.h"
#include "base/random.h"
#include "engine/core/effect_digest.h"
#include "engine/core/entry_weight.h"
#include "engine/core/events.h"
#include "engine/core/metered_view.h"
#include "engine/core/released_versions.h"
#include "engine/core/view.h"

namespace metastore::engine {

// What Txn::NewVersion gives: the index of the entry, and so many bits that count within it. An
// entry that uses up its versions borrows those of the next ones, so EntryOf is an upper bound.
inline constexpr int kVersionCounterBits = 24;
inline uint64_t EntryOf(uint64_t version) { return version >> kVersionCounterBits; }

struct PageEdit;

class Txn : public View {
 public:
  Txn() { in_apply_ = true; }

  // Called by the state machine before the commands of an entry: its index, the leader's time
  // stamp and the leader's seed. Handlers take time and chance from here only.
  void BeginEntry(uint64_t index, int64_t now_ms, uint64_t seed);
  uint64_t entry_index() const { return entry_index_; }

  void set_machine_version(uint8_t version) { machine_version_ = version; }
  void set_expiry_offset_ms(int64_t offset_ms) { expiry_offset_ms_ = offset_ms; }

  // While expiry is suspended, Expired is false for every positive deadline. Commands that another
  // server has already run need this: it decided what had expired. Resume before the next entry.
  void SuspendExpiry(bool suspend) { SetTime({suspend ? 0 : now_ms_, expiry_offset_ms_}, now_ms_); }

  // In its scope commands see the time and the revision counter of another shard's log, so that
  // they compute what they computed there.
  class AsOf {
   public:
    AsOf(Txn& txn, int64_t now_ms, uint64_t last_revision)
        : txn_(txn),
          own_time_{txn.now_ms_, txn.expiry_offset_ms_},
          own_revision_(std::exchange(txn.last_revision_, last_revision)) {
      txn.SetTime({now_ms, txn.expiry_offset_ms_}, now_ms);
    }
    ~AsOf() {
      txn_.SetTime(own_time_, own_time_.now_ms);
      txn_.last_revision_ = own_revision_;
    }
    AsOf(const AsOf&) = delete;
    AsOf& operator=(const AsOf&) = delete;

   private:
    Txn& txn_;
    const LogTime own_time_;
    const uint64_t own_revision_;
  };

  // The first row from `from` on whose key begins with the same `prefix_bytes`; false: there is
  // none. It is charged as one search. A caller that knows that no row comes before `begin` spares
  // the search the tombstones there.
  virtual bool SeekFirst(Family family, std::string_view from, std::string_view begin,
                         size_t prefix_bytes, std::string* key, std::string* value) = 0;
  // The same for the last row whose key begins with `prefix`, of which none comes from `end` on.
  virtual bool SeekLast(Family family, std::string_view prefix, std::string_view end,
                        std::string* key, std::string* value) = 0;

  virtual void Put(Family family, std::string_view key, std::string value) = 0;
  virtual void Delete(Family family, std::string_view key) = 0;

  // Returns the page's new Page::bytes. A page that GetPage returned earlier may or may not change.
  size_t EditPage(const PageId& id, const PageEdit& edit);

  // Removes [from, to) with one range tombstone, for the remains of flushed databases and dead
  // collections. Reads through this Txn do not see that: nothing may read the range before the
  // commit.
  virtual void DeleteDeadRange(Family family, std::string_view from, std::string_view to) = 0;

  // RollbackToSavePoint takes back what was written since SetSavePoint, and the events of it.
  // Either that or PopSavePoint, which keeps it, follows; save points may be nested. Neither
  // DeleteDeadRange nor types::JournalRemovals may be called meanwhile.
  //
  // From state machine 10 on a rollback leaves no trace, so replicas may roll back at different
  // points: it also restores the versions, the random stream, the entry's weight and the charges
  // of the current MemoryBudget. Older entries keep what the abandoned work did to those.
  void SetSavePoint();
  void RollbackToSavePoint();
  void PopSavePoint();
  // For replicated state that is kept in memory outside the Txn: a rollback calls `undo`, newest
  // first, from state machine 10 on. Register an action per change of that state, not per write.
  template <class Undo>
  void OnRollback(Undo undo) {
    if (in_save_point() && machine_version() >= kBoundedWork) {
      undo_actions_.emplace_back(std::move(undo));
    }
  }
  // Grows with what is read and written between SetSavePoint and its end, as a ReadMeter counts.
  uint64_t work() const { return meter_.steps(); }
  uint64_t script_steps() const { return meter_.script_steps(machine_version()); }
  void CountMade(size_t bytes) const override { meter_.Move(bytes); }
  void CountSteps(uint64_t steps) const override { meter_.Compute(steps); }
  uint64_t skipped_rows() const override { return meter_.skipped_rows(); }

  virtual void SetDatabases(const DatabaseMap& map) = 0;
  // The counters of a physical prefix.
  virtual void SetCounts(uint8_t prefix, KeyCounts counts) = 0;
  void AddCounts(uint8_t prefix, KeyCounts more) {
    const KeyCounts counts = Counts(prefix);
    SetCounts(prefix, {counts.keys + more.keys, counts.expiring + more.expiring,
                       counts.spread + more.spread, counts.bytes + more.bytes});
  }

  // A number above that of every write that took effect. Modification indexes and collection ids
  // are made of it. It may write, and the numbers of writes that were rolled back are used again.
  uint64_t NewVersion();

  // The counter of types/core/revision.h.
  uint64_t NewRevision() { return ++last_revision_; }
  uint64_t last_revision() const { return last_revision_; }
  void RaiseRevision(uint64_t minimum) {
    if (minimum > last_revision_) last_revision_ = minimum;
  }

  Random& random() { return random_; }

  // State that an upper layer keeps in memory beside this Txn. Save points do not cover it.
  template <class State>
  State& Attached() const {
    return attached_.Get<State>();
  }

  // Of every Put, Delete and DeleteDeadRange. The state machine keeps it with the applied index.
  EffectDigest& digest() { return digest_; }
  // Of the entry under way.
  const EntryWeight& weight() const { return weight_; }
  EntryWeight& weight() { return weight_; }

  // What the commit tells this node's clients beside replies. No effect on what is written.
  Events& events() { return events_; }

  KeyObservers& observers() { return events_.observers(); }

  // Not yet in the journal of types/core/watch.h.
  std::vector<uint64_t>& removals() { return removals_; }

  // Drops all that was gathered. Only a shutdown or Engine::Install may follow.
  virtual void Discard() { removals_.clear(); }

  // Bytes gathered since the last commit, for the state machine's turn limit.
  virtual size_t bytes() const = 0;

 protected:
  virtual size_t StoreEdit(const PageId& id, const PageEdit& edit) = 0;
  // The save point of what a subclass holds: rows, pages, the database map and the key counts.
  virtual void SaveRows() = 0;
  virtual void RollBackRows() = 0;
  virtual void KeepRows() = 0;
  bool in_save_point() const { return !save_points_.empty(); }
  // Call it when the stored state has been replaced.
  void LoadBorrowedVersions();

  uint64_t last_revision_ = kFirstRevision;
  EffectDigest digest_;
  EntryWeight weight_;
  Events events_;
  std::vector<uint64_t> removals_;
  mutable ReadMeter meter_;

 private:
  struct Saved {
    uint64_t digest;
    uint64_t last_revision;
    uint64_t first_unborrowed_entry;
    size_t removals;
    Events::Mark events;
    // The rest is restored from state machine 10 on.
    uint64_t next_version;
    Random random;
    EntryWeight::Mark weight;
    MemoryBudget::Charges charges;
    size_t undo_actions;
  };

  void EndSavePoint();

  uint64_t entry_index_ = 0;
  uint64_t next_version_ = 0;
  uint64_t first_unborrowed_entry_ = 0;  // as stored under kBorrowedVersionsKey
  Random random_{0};
  std::vector<Saved> save_points_;  // innermost last
  std::vector<std::function<void()>> undo_actions_;
  ByType attached_;
};

}  // namespace metastore::engine

#include "types/core/key_query.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <tuple>
#include <vector>

#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"
#include "engine/reads/disk_wait.h"
#include "types/core/index_ledger.h"
#include "types/core/keyspace_rows.h"
#include "types/core/name_index.h"
#include "types/core/slot_walks.h"

namespace metastore::types {
namespace {

// A place is a hash without the bits that no cursor has.
constexpr int kPlaceBits = 64 - kCursorShift;
constexpr int kSlotPlaceBits = kPlaceBits - kSlotBits;
constexpr int kBucketPlaceBits = kPlaceBits - kNameBucketBits;

// Constants of the state machine. A lookup costs about as much as walking over this many records.
constexpr uint64_t kRecordsPerLookup = 8;
// Each page sorts the names of its bucket again, so a bucket with more of them is walked.
constexpr uint64_t kMaxSortedNames = 1 << 16;
constexpr uint64_t kNamesPerSeek = 16;
// A walk that has examined `count` records stops once they have this size.
constexpr uint64_t kLongPageBytes = 1 << 20;

class KeySearch {
 public:
  KeySearch(const engine::View& view, int db, const KeyQuery& query, const KeyVisitor& visit)
      : view_(view), db_(db), prefix_(PrefixOf(view, db)), query_(query), visit_(visit) {}
  // A query that was aborted counts too.
  ~KeySearch() {
    uint64_t spared = spared_;
    if (skipped_ > walked_ - walked_ / kRecordsPerLookup && !(index_ && index_->ready())) {
      const auto disk_ns = static_cast<uint64_t>(engine::SlowReads::OfThread().ns - disk_ns_);
      spared = skipped_;
      IndexLedger::Add(&index_ledger.walk_work,
                       spared + bytes_ / kBytesPerRecord + disk_ns / kNsPerRecord);
    }
    if (spared > 0) IndexLedger::Add(&index_ledger.spared_records, spared);
  }
  KeySearch(const KeySearch&) = delete;
  KeySearch& operator=(const KeySearch&) = delete;

  uint64_t Run() {
    uint64_t first = std::max(query_.cursors.PositionOf(query_.cursor),
                              static_cast<uint64_t>(query_.first_slot) << kSlotPlaceBits);
    const uint64_t end = static_cast<uint64_t>(query_.end_slot) << kSlotPlaceBits;
    cursor_ = query_.cursors.CursorAt(first);
    if (!query_.prefixes.empty() && std::ranges::none_of(query_.prefixes, &std::string::empty)) {
      const engine::UnpaidWork unpaid(view_);
      index_ = NameIndex::Load(view_);
    }
    if (!index_ || !index_->ready()) return Walk(first, end) ? 0 : cursor_;
    effort_ = std::max(effort_, kMaxSortedNames);
    const uint64_t begin = first;
    while (first < end && !EndsBefore(first, HasEnoughNames() || names_ >= effort_)) {
      const uint64_t next = std::min(end, ((first >> kBucketPlaceBits) + 1) << kBucketPlaceBits);
      if (!Seek(first, next)) break;
      first = next;
    }
    EstimateSpared(begin, first < end ? query_.cursors.PositionOf(cursor_) : end);
    return first < end ? cursor_ : 0;
  }

 private:
  struct Candidate {
    uint64_t hash;
    bool is_plain;  // the row has the whole key, and its slot is visible
    uint64_t rank;
  };

  // The estimates of the pages of a scan add up to the keys of the database.
  void EstimateSpared(uint64_t first, uint64_t end) {
    const double part = std::ldexp(static_cast<double>(end - std::min(first, end)), -kPlaceBits);
    const auto passed =
        static_cast<uint64_t>(part * static_cast<double>(view_.Counts(prefix_).keys));
    spared_ = passed - std::min(passed, walked_ + names_ + matched_ * kRecordsPerLookup);
  }

  // A page can end only where the cursor changes.
  bool EndsBefore(uint64_t place, bool has_enough) {
    const uint64_t before = std::exchange(cursor_, query_.cursors.CursorAt(place));
    return (is_full_ || has_enough) && cursor_ != before;
  }
  bool HasEnoughNames() const { return matched_ >= std::max(query_.count, kLongPageKeys); }
  bool HasPrefix(std::string_view key) const {
    return query_.prefixes.empty() || std::ranges::any_of(query_.prefixes, [key](const auto& each) {
             return key.starts_with(each);
           });
  }
  bool Matches(std::string_view key) const { return !query_.matches || query_.matches(key); }

  void Offer(std::string_view key, std::string_view record, bool is_match = false) {
    const Header header = Record::TakeHeader(&record);
    if (view_.Expired(header.deadline_ms) || !(is_match || Matches(key))) return;
    ++matched_;
    if (!visit_(key, header)) is_full_ = true;
  }

  engine::Iterator& RecordsFrom(uint64_t hash) {
    if (records_ == nullptr) records_ = NewVisibleKeys(view_, db_);
    records_->Seek(HashBound(prefix_, hash));
    return *records_;
  }

  // This and Seek return whether they have reached `end`.
  bool Walk(uint64_t first, uint64_t end) {
    for (engine::Iterator& it = RecordsFrom(first << kCursorShift); it.Valid(); it.Next()) {
      const std::string_view meta_key = it.key(), record = it.value();
      const uint64_t place = HashOf(meta_key) >> kCursorShift;
      if (place >= end) break;
      if (EndsBefore(place, walked_ >= effort_ || matched_ >= query_.count ||
                                bytes_ > query_.max_walked_bytes ||
                                (walked_ >= query_.count && bytes_ >= kLongPageBytes))) {
        return false;
      }
      if (query_.on_step) query_.on_step();
      ++walked_;
      bytes_ += meta_key.size() + record.size();
      if (HasPrefix(UserKeyOf(meta_key))) {
        Offer(UserKeyOf(meta_key), record);
      } else {
        ++skipped_;
      }
    }
    return true;
  }

  // The places lie in one bucket.
  bool Seek(uint64_t first, uint64_t end) {
    TreeCursor row(index_->names(view_));
    std::vector<Candidate> candidates;
    if (!Gather(first, end, &row, &candidates)) return Walk(first, end);
    const auto order = [](const Candidate& c) { return std::tuple(c.hash, c.is_plain, c.rank); };
    std::ranges::sort(candidates, {}, order);
    const Candidate* done = nullptr;
    std::string record;
    for (const Candidate& candidate : candidates) {
      // Prefixes may overlap, and a walk takes all keys of its hash.
      if (done != nullptr && done->hash == candidate.hash &&
          (!done->is_plain || done->rank == candidate.rank)) {
        continue;
      }
      if (EndsBefore(candidate.hash >> kCursorShift, HasEnoughNames())) return false;
      if (query_.on_step) query_.on_step();
      done = &candidate;
      if (candidate.is_plain) {
        row.MoveTo(candidate.rank);
        const std::string meta_key = MetaKey(prefix_, *NameRow::Parse(row.key())->key);
        if (view_.Get(engine::Family::kMeta, meta_key, &record)) {
          Offer(UserKeyOf(meta_key), record, /*is_match=*/true);
        }
        continue;
      }
      for (engine::Iterator& it = RecordsFrom(candidate.hash);
           it.Valid() && HashOf(it.key()) == candidate.hash; it.Next()) {
        if (HasPrefix(UserKeyOf(it.key()))) Offer(UserKeyOf(it.key()), it.value());
      }
    }
    return true;
  }

  // False if walking is cheaper.
  bool Gather(uint64_t first, uint64_t end, TreeCursor* row, std::vector<Candidate>* candidates) {
    const uint64_t bucket = first >> kBucketPlaceBits;
    const engine::SlotStates* const states = engine::SlotStatesOf(view_);
    uint64_t names = 0;
    for (const std::string& start : query_.prefixes) {
      const std::string bound = NameRow::Bound(prefix_, bucket, start);
      names_ += kNamesPerSeek;
      row->Seek(bound);
      for (uint64_t taken = 0; row->Valid() && row->key().starts_with(bound); row->Next()) {
        if (++names > kMaxSortedNames) return false;
        if (++taken == kNamesPerSeek && IsDense(bucket, bound, row->rank() + 1 - taken)) {
          return false;
        }
        if (query_.on_step) query_.on_step();
        ++names_;
        const std::optional<NameRow> name = NameRow::Parse(row->key());
        CHECK_MSG(name.has_value(), "the key index is damaged");
        const uint64_t place = name->hash >> kCursorShift;
        if (place < first || place >= end) continue;
        if (name->key && !(name->key->starts_with(start) && Matches(*name->key))) continue;
        const bool is_visible =
            states == nullptr || IsReadable(states->Of(static_cast<int>(place >> kSlotPlaceBits)));
        candidates->push_back({name->hash, name->key && is_visible, row->rank()});
      }
    }
    return true;
  }

  // `rank` is that of the first row that begins with `bound`.
  bool IsDense(uint64_t bucket, std::string_view bound, uint64_t rank) const {
    const Tree tree = index_->names(view_);
    const uint64_t names = tree.Rank(engine::PrefixEnd(bound)) - rank;
    const uint64_t all = tree.Rank(NameRow::Bound(prefix_, bucket + 1, "")) -
                         tree.Rank(NameRow::Bound(prefix_, bucket, ""));
    if (names > kMaxSortedNames || names * kRecordsPerLookup >= all) return true;
    // Each page gathers all the names again, while the pages of a walk share one pass.
    const uint64_t page =
        query_.visited_keys != 0 ? query_.visited_keys : std::max(query_.count, kLongPageKeys);
    return names * names / page > all && view_.machine_version() >= engine::kIndexBalance;
  }

  const engine::View& view_;
  const int db_;
  const uint8_t prefix_;
  const KeyQuery& query_;
  const KeyVisitor& visit_;
  uint64_t effort_ = query_.effort;
  std::optional<NameIndex> index_;
  std::unique_ptr<engine::Iterator> records_;
  uint64_t cursor_ = 0;
  bool is_full_ = false;
  uint64_t matched_ = 0;
  uint64_t names_ = 0;  // read from the index
  uint64_t walked_ = 0;
  uint64_t bytes_ = 0;    // of the walked records
  uint64_t skipped_ = 0;  // those that have none of the prefixes
  uint64_t spared_ = 0;
  const int64_t disk_ns_ = engine::SlowReads::OfThread().ns;
};

}  // namespace

uint64_t QueryKeys(const engine::View& view, int db, const KeyQuery& query,
                   const KeyVisitor& visit) {
  if (query.cursor >> kPlaceBits != 0) return 0;
  return KeySearch(view, db, query, visit).Run();
}

}  // namespace metastore::types

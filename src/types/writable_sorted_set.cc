// The writing side of sorted sets.
#include <algorithm>
#include <cmath>
#include <utility>

#include "base/format.h"
#include "base/memory_budget.h"
#include "types/core/element_observer.h"
#include "types/core/rows.h"
#include "types/core/sorted_set_rows.h"
#include "types/legacy/unpaged_sorted_set.h"
#include "types/sorted_set.h"
#include "types/tree/whole_trees.h"

namespace metastore::types {

namespace {

// Redis's compact form, under its default limits, does not keep the sign of a zero, and what a
// write leaves must not depend on a node's configuration.
constexpr EncodingLimits kRedisLimits;

// Constants of the state machine. A range removal may copy what stays if so many times more goes.
constexpr uint64_t kRemovedPerCopied = 4;
constexpr uint64_t kMaxErasedBytesAtOnce = 256 << 10;

// As types/core/elements.cc counts a packed element.
constexpr uint64_t PackedBytes(size_t member_bytes) { return member_bytes + kScoreBytes + 2; }

class WritablePagedPlaces {
 public:
  explicit WritablePagedPlaces(WritableElements& elements)
      : elements_(elements),
        txn_(elements.collection().txn()),
        header_(elements.collection().header()),
        tree_(txn_, header_.id, TreeKind::kScores) {}

  // For a set that is being spread.
  void Fill(std::string_view member, double score) {
    tree_.Put(PlaceOf(member, score), SignOf(score));
  }
  static void EndFill() {}

  // The member's element has been written already.
  void Set(std::string_view member, double score, std::optional<double> old) {
    if (old) CHECK(tree_.Erase(PlaceOf(member, *old)));
    Fill(member, score);
    // Each addition pays for one removal, so stale members cannot outrun the background sweep.
    if (!old && (header_.traits & kMayHaveStale) != 0) {
      SweepOneScore(txn_, header_.id,
                    [this](uint64_t id, std::string_view place) { EraseIfStale(txn_, id, place); });
    }
  }

  // These also erase the member's element.
  void Remove(std::string_view member, double score) {
    CHECK(tree_.Erase(PlaceOf(member, score)));
    CHECK(elements_.Erase(member));
  }
  ScoredMember Pop(Direction direction) {
    std::string place, sign;
    tree_.TakeAt(direction == Direction::kForward ? 0 : header_.count - 1, &place, &sign);
    CHECK(elements_.Erase(MemberOf(place)));
    return {std::string(MemberOf(place)), ScoreAt(place, sign)};
  }

 private:
  WritableElements& elements_;
  engine::Txn& txn_;
  const CollectionHeader& header_;
  WritableTree tree_;
};

}  // namespace

Result<WritableSortedSet> WritableSortedSet::Open(engine::Txn& txn, int db, std::string_view key) {
  Result<WritableCollection> opened = WritableCollection::Open(txn, db, key, Type::kZset);
  if (!opened.ok()) return opened.status();
  return WritableSortedSet(std::move(*opened));
}

WritableSortedSet::WritableSortedSet(WritableCollection&& collection)
    : elements_(std::move(collection)),
      fences_(Fences::Of(header(), elements_.collection().rest())) {}

template <class Edit>
auto WritableSortedSet::EditPlaces(Edit edit) {
  if (header().unpaged()) return edit(WritableUnpagedPlaces(elements_.collection(), fences_));
  return edit(WritablePagedPlaces(elements_));
}

std::optional<double> WritableSortedSet::Score(std::string_view member) const {
  std::string value;
  if (!elements_.Get(member, &value)) return std::nullopt;
  return SortedSet::ScoreOf(value);
}

WritableSortedSet::Change WritableSortedSet::Set(std::string_view member, double score,
                                                 std::optional<double> old) {
  CHECK(!std::isnan(score));
  if (old && *old == score) return Change::kNone;
  CollectionHeader grown = header();
  if (!old) {
    ++grown.count;
    grown.Grew(member.size());
  }
  if (SortedSetEncoding(grown, kRedisLimits) == "listpack") score += 0.0;
  if (ElementObserver::Of(txn()) != nullptr) observed_.emplace_back(member, score);
  if (!header().spread()) {
    if (old) CHECK(elements_.Erase(member));
    const std::vector<Element>& packed = elements_.packed();
    const auto place = std::lower_bound(
        packed.begin(), packed.end(), score, [&](const Element& element, double wanted) {
          return std::pair(SortedSet::ScoreOf(element.value), element.name) <
                 std::pair(wanted, member);
        });
    InsertPacked(static_cast<size_t>(place - packed.begin()), member, score);
  } else {
    PutRow(member, score);
    EditPlaces([&](auto&& places) { places.Set(member, score, old); });
    header().count = grown.count;
  }
  header().peak_count = grown.peak_count;
  header().peak_bytes = grown.peak_bytes;
  return old ? Change::kChanged : Change::kAdded;
}

// The peaks are the caller's: a score has no part in them.
void WritableSortedSet::InsertPacked(size_t position, std::string_view member, double score) {
  const std::array<char, kScoreBytes>& value = scores_.emplace_front(ValueOf(score));
  elements_.Insert(position, member, {value.data(), value.size()});
  if (!header().spread()) return;
  // It has become too large, and its elements rows: their places follow.
  EditPlaces([&](auto&& places) {
    for (const ScoredMember& one : All()) places.Fill(one.member, one.score);
    places.EndFill();
  });
}

void WritableSortedSet::PutRow(std::string_view member, double score) {
  const std::array<char, kScoreBytes> value = ValueOf(score);
  WritableRows(txn(), header()).Put(ElementKey(member), {value.data(), value.size()});
}

bool WritableSortedSet::Remove(std::string_view member) {
  if (!header().spread()) return elements_.Erase(member);
  const std::optional<double> score = Score(member);
  if (!score) return false;
  EditPlaces([&](auto&& places) { places.Remove(member, *score); });
  return true;
}

void WritableSortedSet::EraseRanks(const RankRange& ranks) {
  WritableTree scores(txn(), header().id, TreeKind::kScores);
  const uint64_t count = ranks.end - ranks.first;
  if (count > kMaxErasedAtOnce || count * header().peak_bytes > kMaxErasedBytesAtOnce) {
    scores.DetachRanks(ranks.first, ranks.end);
    header().traits |= kMayHaveStale;
    header().count -= count;
    return;
  }
  for (TreeCursor it = scores.At(ranks.first); it.rank() < ranks.end; it.Next()) {
    CHECK(elements_.Erase(MemberOf(it.key())));
  }
  scores.EraseRanks(ranks.first, ranks.end);
}

std::vector<ScoredMember> WritableSortedSet::All() const {
  std::vector<ScoredMember> all;
  all.reserve(header().count);
  Elements(txn(), header(), {}).ForEach([&](std::string_view name, std::string_view value) {
    MemoryBudget::HoldElement(name.size());
    all.push_back({std::string(name), SortedSet::ScoreOf(value)});
    return true;
  });
  return all;
}

void WritableSortedSet::Rewrite(std::span<const ScoredMember> members) {
  elements_.Clear();
  fences_ = {};
  CollectionHeader& header = this->header();
  uint64_t bytes = 0;
  for (const ScoredMember& one : members) {
    ++header.count;
    header.Grew(one.member.size());
    bytes += PackedBytes(one.member.size());
  }
  const uint64_t peak_count = header.peak_count, peak_bytes = header.peak_bytes;
  const bool sign = SortedSetEncoding(header, kRedisLimits) != "listpack";
  const auto score_of = [&](const ScoredMember& one) { return sign ? one.score : one.score + 0.0; };
  if (members.size() <= kMaxPackedElements && bytes <= kMaxPackedBytes) {
    header.count = 0;
    for (const ScoredMember& one : members) InsertPacked(header.count, one.member, score_of(one));
    header.peak_count = peak_count;
    header.peak_bytes = peak_bytes;
    return;
  }
  elements_.collection().Spread();
  EditPlaces([&](auto&& places) {
    for (const ScoredMember& one : members) {
      PutRow(one.member, score_of(one));
      places.Fill(one.member, score_of(one));
    }
    places.EndFill();
  });
}

void WritableSortedSet::Save() {
  if (!observed_.empty()) [[unlikely]] {
    const KeyPlace place = elements_.collection().place();
    std::forward_list<std::string> texts;
    std::vector<std::string_view> command = {"ZADD", place.key};
    for (const auto& [member, score] : std::exchange(observed_, {})) {
      command.insert(command.end(), {texts.emplace_front(FormatDouble(score)), member});
    }
    ElementObserver::Of(txn())->OnEdit(place.db, command);
  }
  if (header().unpaged()) return SaveUnpaged();
  elements_.Save();
}

void StoreSortedSet(engine::Txn& txn, int db, std::string_view key,
                    std::vector<ScoredMember> members) {
  WritableKey(txn, db, key).Vacate();
  if (members.empty()) return;
  std::sort(members.begin(), members.end(), StandsBefore);
  Result<WritableSortedSet> set = WritableSortedSet::Open(txn, db, key);
  set->Rewrite(members);
  set->Save();
}

void DropFirstSigns(std::vector<ScoredMember>* members) {
  CollectionHeader header;
  for (ScoredMember& one : *members) {
    ++header.count;
    header.Grew(one.member.size());
    if (SortedSetEncoding(header, kRedisLimits) != "listpack") return;
    one.score += 0.0;
  }
}

uint64_t RemoveRange(engine::Txn& txn, int db, std::string_view key, const SortedSetRange& range) {
  Result<SortedSet> found = SortedSet::Find(txn, db, key);
  const uint64_t size = found->size();
  const RankRange ranks = found->RanksOf(range, Direction::kForward);
  const uint64_t count = ranks.end - ranks.first;
  if (count == 0) return 0;
  ElementObserver::Edit(
      txn, db,
      {"ZREMRANGEBYRANK", key, std::to_string(ranks.first), std::to_string(ranks.end - 1)});
  if (count == size) {
    WritableKey(txn, db, key).Delete();
    return count;
  }
  std::vector<ScoredMember> members;
  const auto gather = [&](std::string_view member, double score) {
    MemoryBudget::HoldElement(member.size());
    members.push_back({std::string(member), score});
    return true;
  };
  bool by_staying = found->header().spread() && count / kRemovedPerCopied >= size - count;
  if (found->header().paged) {
    // Copying a small remainder is cheaper than sweeping the stale members.
    by_staying &= size - count <= kMaxErasedAtOnce &&
                  (size - count) * found->header().peak_bytes <= kMaxErasedBytesAtOnce / 4;
    if (!by_staying) {
      Result<WritableSortedSet> set = WritableSortedSet::Open(txn, db, key);
      set->EraseRanks(ranks);
      set->Save();
      return count;
    }
  }
  if (by_staying) {
    found->WalkRanks({0, ranks.first}, Direction::kForward, gather);
    found->WalkRanks({ranks.end, size}, Direction::kForward, gather);
  } else if (ranks.end == size) {
    // From the end that is known without a search.
    found->WalkRanks(ranks, Direction::kBackward, gather);
    std::reverse(members.begin(), members.end());
  } else {
    found->WalkRanks(ranks, Direction::kForward, gather);
  }
  Result<WritableSortedSet> set = WritableSortedSet::Open(txn, db, key);
  if (by_staying) {
    set->Rewrite(members);
  } else if (set->header().unpaged()) {
    WritableUnpagedPlaces(set->elements_.collection(), set->fences_).EraseRun(members);
  } else {
    for (const ScoredMember& one : members) CHECK(set->elements_.Erase(one.member));
  }
  set->Save();
  return count;
}

std::vector<ScoredMember> PopMembers(engine::Txn& txn, int db, std::string_view key,
                                     Direction direction, uint64_t count) {
  std::vector<ScoredMember> popped;
  if (count == 1) {
    Result<WritableSortedSet> set = WritableSortedSet::Open(txn, db, key);
    if (set->size() > 1 && set->header().spread()) {
      popped.push_back(set->EditPlaces([&](auto&& places) { return places.Pop(direction); }));
      set->Save();
      return popped;
    }
  }
  RankRange ranks;
  {
    Result<SortedSet> found = SortedSet::Find(txn, db, key);
    const uint64_t size = found->size();
    count = std::min(count, size);
    ranks = direction == Direction::kForward ? RankRange{0, count} : RankRange{size - count, size};
    MemoryBudget::Require(count * MemoryBudget::kElementBytes);
    popped.reserve(count);
    found->Walk(ranks, direction, 0, [&](std::string_view member, double score) {
      MemoryBudget::HoldElement(member.size());
      popped.push_back({std::string(member), score});
      return true;
    });
  }
  RemoveRange(txn, db, key, ranks);
  return popped;
}

}  // namespace metastore::types

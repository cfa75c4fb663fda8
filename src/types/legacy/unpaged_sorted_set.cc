#include "types/legacy/unpaged_sorted_set.h"

#include <algorithm>

#include "base/memory_budget.h"
#include "types/core/rows.h"
#include "types/core/sorted_set_rows.h"

namespace metastore::types {

using engine::Family;

namespace {

constexpr size_t kFenceBytes = 128;

// What the record knows of a place.
std::string_view Fence(std::string_view place) { return place.substr(0, kFenceBytes); }

bool ParseFences(std::string_view rest, Fences* fences) {
  std::string_view low, high;
  if (!TakeVarint(&rest, &fences->erased) || !TakeBytes(&rest, &low) || !TakeBytes(&rest, &high)) {
    return false;
  }
  fences->low = low;
  fences->high = high;
  return rest.empty();
}

}  // namespace

Fences Fences::Of(const CollectionHeader& header, std::string_view rest) {
  Fences fences;
  CHECK_MSG(!header.unpaged() || ParseFences(rest, &fences), "a sorted set's record is damaged");
  return fences;
}

Ranked::Cursor UnpagedPlaces::StartWalk(uint64_t rank, Direction direction) const {
  if (direction == Direction::kForward) return rank == 0 ? First() : At(rank);
  return rank + 1 == size_ ? Last() : At(rank);
}

void UnpagedPlaces::Visit(std::span<const uint64_t> ranks, const VisitScored& visit) const {
  uint64_t at = ranks.front();
  Cursor cursor = At(at);
  for (uint64_t rank : ranks) {
    if (rank - at > kDrawRows) {
      cursor = At(rank);
      at = rank;
    }
    for (; at < rank; ++at) cursor.Next();
    CHECK_MSG(cursor.Valid(), "a sorted set has fewer members than it counts");
    if (!VisitPlace(cursor, visit)) return;
  }
}

void SortedSet::WalkUnpaged(const Bounds& bounds, Direction direction,
                            const VisitScored& visit) const {
  if (bounds.end && *bounds.end <= bounds.low) return;
  const UnpagedPlaces ranked(*view_, header_, Fences::Of(header_, rest()));
  if (direction == Direction::kForward) {
    for (Ranked::Cursor cursor = ranked.LowerBound(bounds.low); cursor.Valid(); cursor.Next()) {
      if (bounds.end && cursor.key() >= *bounds.end) return;
      if (!VisitPlace(cursor, visit)) return;
    }
    return;
  }
  Ranked::Cursor cursor = bounds.end ? ranked.Before(*bounds.end) : ranked.Last();
  for (; cursor.Valid() && cursor.key() >= bounds.low; cursor.Prev()) {
    if (!VisitPlace(cursor, visit)) return;
  }
}

Status UnpagedPlaces::CheckSet(const engine::View& view, const CollectionHeader& header,
                               std::string_view rest) {
  Fences fences;
  if (!ParseFences(rest, &fences)) {
    return Status::Corruption("a spread sorted set's record that does not decode");
  }
  const Ranked places(view, Family::kIndex, header.id);
  const auto get_place = [&](std::string_view place, std::string* sign) {
    return view.Get(Family::kIndex, places.RowKey(place), sign);
  };
  RETURN_IF_ERROR(CheckMembers(view, header, {}, get_place,
                               [&](uint64_t* count) { return places.Check(count); }));
  if (Fence(places.First().key()) != fences.low || Fence(places.Last().key()) != fences.high) {
    return Status::Corruption("first or last scores that differ from its record");
  }
  return Status::Ok();
}

void WritableUnpagedPlaces::Fill(std::string_view member, double score) {
  const std::string place(PlaceOf(member, score));
  Include(place);
  txn_.Put(Family::kIndex, ranked().RowKey(place), std::string(SignOf(score)));
}

void WritableUnpagedPlaces::Set(std::string_view member, double score, std::optional<double> old) {
  const std::string place(PlaceOf(member, score));
  const std::string old_place = old ? std::string(PlaceOf(member, *old)) : std::string();
  const bool moves = old && txn_.machine_version() >= engine::kMovesScores;
  // In this order, or a script would come to its last step elsewhere: what is read counts, too.
  if (old && !moves) {
    ranked().Erase(old_place);
    ForgetPlace(old_place);
  }
  Include(place);
  if (moves) {
    ranked().Move(old_place, place, SignOf(score));
    ForgetPlace(old_place);
  } else {
    ranked().Insert(place, SignOf(score));
  }
}

void WritableUnpagedPlaces::Include(std::string_view place) {
  const std::string_view fence = Fence(place);
  if (fences_.low.empty() || fence < fences_.low) fences_.low = fence;
  if (fence > fences_.high) fences_.high = fence;
}

void WritableUnpagedPlaces::ForgetPlace(std::string_view place) {
  ++fences_.erased;
  fences_.low_erased |= Fence(place) == fences_.low;
  fences_.high_erased |= Fence(place) == fences_.high;
}

void WritableUnpagedPlaces::Remove(std::string_view member, double score) {
  const ScoredMember one{std::string(member), score};
  EraseRun({&one, 1});
}

ScoredMember WritableUnpagedPlaces::Pop(Direction direction) {
  const auto [place, sign] =
      direction == Direction::kForward ? ranked().FirstRow() : ranked().LastRow();
  ScoredMember one{std::string(MemberOf(place)), ScoreAt(place, sign)};
  EraseRun({&one, 1});
  return one;
}

void WritableUnpagedPlaces::EraseRun(std::span<const ScoredMember> members) {
  std::vector<std::string> run;
  run.reserve(members.size());
  for (const ScoredMember& one : members) {
    WritableRows(txn_, header_).Delete(ElementKey(one.member));
    MemoryBudget::HoldElement(one.member.size());
    run.emplace_back(PlaceOf(one.member, one.score));
  }
  ranked().EraseRun(run);
  for (const std::string& place : run) ForgetPlace(place);
  header_.count -= members.size();
}

std::string WritableUnpagedPlaces::Finish() {
  if (header_.count > 0 && fences_.low_erased) fences_.low = Fence(ranked().FirstRow().key);
  if (header_.count > 0 && fences_.high_erased) fences_.high = Fence(ranked().LastRow().key);
  std::string rest;
  PutVarint(&rest, fences_.erased);
  PutBytes(&rest, fences_.low);
  PutBytes(&rest, fences_.high);
  return rest;
}

void WritableSortedSet::SaveUnpaged() {
  std::vector<ScoredMember> renewed;
  // Renewal is optional, so it must not push a small removal over the budget.
  if (size() > 0 && IsMostlyErased(size(), fences_.erased) &&
      MemoryBudget::Fits(4 * MemoryBudget::RewriteBytes(size(), header().peak_bytes))) {
    renewed = All();
    std::sort(renewed.begin(), renewed.end(), StandsBefore);
    Rewrite(renewed);
  }
  if (!header().unpaged()) return elements_.Save();
  elements_.Save(std::nullopt, WritableUnpagedPlaces(elements_.collection(), fences_).Finish());
}

}  // namespace metastore::types

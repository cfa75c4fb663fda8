// The reading side of sorted sets. What changes them is in writable_sorted_set.cc.
#include "types/sorted_set.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/memory_budget.h"
#include "types/core/sorted_set_rows.h"
#include "types/legacy/unpaged_sorted_set.h"
#include "types/tree/tree.h"

namespace metastore::types {

namespace {

// How many draws are gathered to be answered by one walk.
constexpr uint64_t kDrawsAtOnce = 16384;

class PagedPlaces : public Tree {
 public:
  PagedPlaces(const engine::View& view, uint64_t id) : Tree(view, id, TreeKind::kScores) {}

  TreeCursor StartWalk(uint64_t rank, Direction) const { return At(rank); }
  void Visit(std::span<const uint64_t> ranks, const VisitScored& visit) const {
    TreeCursor cursor(*this);
    for (uint64_t rank : ranks) {
      cursor.MoveTo(rank);
      if (!VisitPlace(cursor, visit)) return;
    }
  }
};

// Scores whose order is first, ..., end - 1.
uint64_t FirstOrder(const ScoreRange& range) {
  return OrderOf(range.min) + (range.min_open ? 1 : 0);
}
uint64_t EndOrder(const ScoreRange& range) { return OrderOf(range.max) + (range.max_open ? 0 : 1); }

bool IsEmpty(const LexRange& range) {
  if (range.min.kind == LexBound::Kind::kHighest || range.max.kind == LexBound::Kind::kLowest) {
    return true;
  }
  if (range.min.kind != LexBound::Kind::kMember || range.max.kind != LexBound::Kind::kMember) {
    return false;
  }
  if (range.min.member == range.max.member) return range.min.open || range.max.open;
  return range.min.member > range.max.member;
}

bool IsAbove(std::string_view member, const LexBound& min) {
  if (min.kind != LexBound::Kind::kMember) return min.kind == LexBound::Kind::kLowest;
  return min.open ? member > min.member : member >= min.member;
}

bool IsBelow(std::string_view member, const LexBound& max) {
  if (max.kind != LexBound::Kind::kMember) return max.kind == LexBound::Kind::kHighest;
  return max.open ? member < max.member : member <= max.member;
}

RankRange PackedRanks(const std::vector<Element>& packed, const RankRange& range) {
  const uint64_t end = std::min<uint64_t>(range.end, packed.size());
  return {std::min(range.first, end), end};
}

RankRange PackedRanks(const std::vector<Element>& packed, const ScoreRange& range) {
  RankRange ranks{0, 0};
  for (const Element& element : packed) {
    const uint64_t order = OrderOf(SortedSet::ScoreOf(element.value));
    if (order < FirstOrder(range)) ++ranks.first;
    if (order < EndOrder(range)) ++ranks.end;
  }
  ranks.end = std::max(ranks.first, ranks.end);
  return ranks;
}

// Where the scores differ this is what Redis's compact form gives: it looks for the end from which
// it walks, and walks to the first member that is beyond the other.
RankRange PackedRanks(const std::vector<Element>& packed, const LexRange& range,
                      Direction direction) {
  constexpr RankRange kNone{0, 0};
  if (packed.empty() || IsEmpty(range) || !IsAbove(packed.back().name, range.min) ||
      !IsBelow(packed.front().name, range.max)) {
    return kNone;
  }
  const auto above = [&](uint64_t i) { return IsAbove(packed[i].name, range.min); };
  const auto below = [&](uint64_t i) { return IsBelow(packed[i].name, range.max); };
  RankRange ranks{0, packed.size()};
  if (direction == Direction::kForward) {
    while (!above(ranks.first)) ++ranks.first;  // the last one is
    for (ranks.end = ranks.first; ranks.end < packed.size() && below(ranks.end);) ++ranks.end;
  } else {
    while (!below(ranks.end - 1)) --ranks.end;  // the first one is
    for (ranks.first = ranks.end; ranks.first > 0 && above(ranks.first - 1);) --ranks.first;
  }
  return ranks;
}

}  // namespace

bool StandsBefore(const ScoredMember& a, const ScoredMember& b) {
  return std::tie(a.score, a.member) < std::tie(b.score, b.member);
}

std::string_view SortedSetEncoding(const CollectionHeader& header, const EncodingLimits& limits) {
  return header.peak_count <= limits.zset_max_listpack_entries &&
                 header.peak_bytes <= limits.zset_max_listpack_value
             ? "listpack"
             : "skiplist";
}

Result<SortedSet> SortedSet::Find(const engine::View& view, int db, std::string_view key) {
  Result<Record> record = FindCollection(view, db, key, Type::kZset);
  if (!record.ok()) return record.status();
  return SortedSet(view, std::move(*record));
}

double SortedSet::ScoreOf(std::string_view value) {
  CHECK_EQ(value.size(), kScoreBytes);
  return std::bit_cast<double>(ReadBig64(value.data()));
}

template <class Read>
auto SortedSet::ReadPlaces(Read read) const {
  if (header_.unpaged()) return read(UnpagedPlaces(*view_, header_, Fences::Of(header_, rest())));
  return read(PagedPlaces(*view_, header_.id));
}

uint64_t SortedSet::RankOf(std::string_view place) const {
  return ReadPlaces([&](const auto& places) { return places.Rank(place); });
}

std::vector<Element> SortedSet::Packed() const {
  std::vector<Element> packed;
  packed.reserve(header_.count);
  elements().ForEach([&](std::string_view name, std::string_view value) {
    packed.push_back({name, value});
    return true;
  });
  return packed;
}

std::optional<double> SortedSet::Score(std::string_view member) const {
  std::string value;
  if (!elements().Get(member, &value)) return std::nullopt;
  return ScoreOf(value);
}

std::optional<uint64_t> SortedSet::Rank(std::string_view member) const {
  if (header_.spread()) {
    const std::optional<double> score = Score(member);
    if (!score) return std::nullopt;
    return RankOf(PlaceOf(member, *score));
  }
  uint64_t rank = 0;
  bool found = false;
  elements().ForEach([&](std::string_view name, std::string_view) {
    found = name == member;
    if (!found) ++rank;
    return !found;
  });
  if (!found) return std::nullopt;
  return rank;
}

SortedSet::Bounds SortedSet::BoundsOf(const SortedSetRange& range) const {
  Bounds bounds;
  if (const auto* scores = std::get_if<ScoreRange>(&range)) {
    PutBig64(&bounds.low, FirstOrder(*scores));
    PutBig64(&bounds.end.emplace(), EndOrder(*scores));
    return bounds;
  }
  const LexRange& lex = std::get<LexRange>(range);
  if (IsEmpty(lex)) {
    bounds.end.emplace();
    return bounds;
  }
  // Where the scores differ, as if all were the first one's.
  const std::string score = ReadPlaces([](const auto& places) {
    const auto first = places.StartWalk(0, Direction::kForward);
    CHECK(first.Valid());
    return std::string(first.key().substr(0, kScoreBytes));
  });
  if (lex.min.kind == LexBound::Kind::kMember) {
    bounds.low.append(score).append(lex.min.member);
    if (lex.min.open) bounds.low.push_back('\0');
  }
  if (lex.max.kind == LexBound::Kind::kMember) {
    bounds.end = score;
    bounds.end->append(lex.max.member);
    if (!lex.max.open) bounds.end->push_back('\0');
  }
  return bounds;
}

RankRange SortedSet::RanksOf(const SortedSetRange& range, Direction direction) const {
  if (!header_.spread()) {
    const std::vector<Element> packed = Packed();
    if (const auto* ranks = std::get_if<RankRange>(&range)) return PackedRanks(packed, *ranks);
    if (const auto* scores = std::get_if<ScoreRange>(&range)) return PackedRanks(packed, *scores);
    return PackedRanks(packed, std::get<LexRange>(range), direction);
  }
  if (const auto* ranks = std::get_if<RankRange>(&range)) {
    const uint64_t end = std::min(ranks->end, header_.count);
    return {std::min(ranks->first, end), end};
  }
  const Bounds bounds = BoundsOf(range);
  if (bounds.end && *bounds.end <= bounds.low) return {0, 0};
  return {RankOf(bounds.low), bounds.end ? RankOf(*bounds.end) : header_.count};
}

uint64_t SortedSet::Count(const SortedSetRange& range) const {
  const RankRange ranks = RanksOf(range, Direction::kForward);
  return ranks.end - ranks.first;
}

void SortedSet::Walk(const SortedSetRange& range, Direction direction, uint64_t skip,
                     const VisitScored& visit) const {
  if (header_.unpaged() && skip == 0 && !std::holds_alternative<RankRange>(range)) {
    return WalkUnpaged(BoundsOf(range), direction, visit);
  }
  RankRange ranks = RanksOf(range, direction);
  if (skip >= ranks.end - ranks.first) return;
  if (direction == Direction::kForward) {
    ranks.first += skip;
  } else {
    ranks.end -= skip;
  }
  WalkRanks(ranks, direction, visit);
}

// The ranks are within the set.
void SortedSet::WalkRanks(const RankRange& ranks, Direction direction,
                          const VisitScored& visit) const {
  const bool forward = direction == Direction::kForward;
  if (ranks.first == ranks.end) return;
  if (!header_.spread()) {
    const std::vector<Element> packed = Packed();
    for (uint64_t i = ranks.first; i < ranks.end; ++i) {
      const Element& element = packed[forward ? i : ranks.end - 1 - (i - ranks.first)];
      if (!visit(element.name, ScoreOf(element.value))) return;
    }
    return;
  }
  ReadPlaces([&](const auto& places) {
    auto cursor = places.StartWalk(forward ? ranks.first : ranks.end - 1, direction);
    for (uint64_t left = ranks.end - ranks.first;; forward ? cursor.Next() : cursor.Prev()) {
      CHECK_MSG(cursor.Valid(), "a sorted set has fewer members than it counts");
      if (!VisitPlace(cursor, visit) || --left == 0) return;
    }
  });
}

uint64_t SortedSet::Scan(uint64_t cursor, const uint64_t& limit, const VisitScored& visit) const {
  return elements().Scan(cursor, limit, [&](std::string_view name, std::string_view value) {
    return visit(name, ScoreOf(value));
  });
}

// Ascending, each within the set.
void SortedSet::VisitRanks(const std::vector<uint64_t>& ranks, const VisitScored& visit) const {
  if (!ranks.empty()) ReadPlaces([&](const auto& places) { places.Visit(ranks, visit); });
}

void SortedSet::PickDistinct(uint64_t count, Random random, const VisitScored& visit) const {
  const uint64_t size = header_.count;
  if (count >= size) return Walk(RankRange(), Direction::kBackward, 0, visit);
  if (header_.spread() && count <= size / kDrawRows) {
    return VisitRanks(RandomSubset(size, count, random), visit);
  }
  // Each is taken as likely as it must be for the rest to come out even (Knuth's Algorithm S).
  uint64_t left = size;
  ForEach([&](std::string_view member, double score) {
    if (count == 0) return false;
    if (random.Uniform(left--) >= count) return true;
    --count;
    return visit(member, score);
  });
}

void SortedSet::PickAny(uint64_t count, Random random, const VisitScored& visit) const {
  const uint64_t size = header_.count;
  if (!header_.spread()) {
    const std::vector<Element> packed = Packed();
    for (; count > 0; --count) {
      const Element& element = packed[random.Uniform(size)];
      if (!visit(element.name, ScoreOf(element.value))) return;
    }
    return;
  }
  bool go_on = true;
  while (go_on && count > 0) {
    const MemoryBudget::Temporaries temporaries;
    std::vector<uint64_t> drawn(std::min(count, kDrawsAtOnce));
    for (uint64_t& rank : drawn) rank = random.Uniform(size);
    count -= drawn.size();
    std::vector<uint64_t> ranks = drawn;
    std::sort(ranks.begin(), ranks.end());
    ranks.erase(std::unique(ranks.begin(), ranks.end()), ranks.end());
    std::vector<ScoredMember> found;
    found.reserve(ranks.size());
    VisitRanks(ranks, [&](std::string_view member, double score) {
      MemoryBudget::HoldElement(member.size());
      found.push_back({std::string(member), score});
      return true;
    });
    for (size_t i = 0; i < drawn.size() && go_on; ++i) {
      const auto at = std::lower_bound(ranks.begin(), ranks.end(), drawn[i]) - ranks.begin();
      const ScoredMember& one = found[static_cast<size_t>(at)];
      go_on = visit(one.member, one.score);
    }
  }
}

Status CheckSortedSet(const engine::View& view, const CollectionHeader& collection,
                      std::string_view rest) {
  if (collection.unpaged()) return UnpagedPlaces::CheckSet(view, collection, rest);
  const PagedPlaces places(view, collection.id);
  return CheckMembers(
      view, collection, rest,
      [&](std::string_view place, std::string* sign) { return places.Get(place, sign); },
      [&](uint64_t* count) {
        *count = places.size();
        return Status::Ok();
      });
}

Status CheckMembers(const engine::View& view, const CollectionHeader& collection,
                    std::string_view rest,
                    const std::function<bool(std::string_view place, std::string* sign)>& get_place,
                    const std::function<Status(uint64_t* places)>& count_places) {
  std::optional<ScoredMember> last;
  const auto check = [&](std::string_view member, std::string_view value) -> Status {
    if (value.size() != kScoreBytes) return Status::Corruption("a score that does not decode");
    const ScoredMember one{std::string(member), SortedSet::ScoreOf(value)};
    if (std::isnan(one.score)) return Status::Corruption("a score that is not a number");
    if (collection.spread()) {
      std::string sign;
      if (!get_place(PlaceOf(member, one.score), &sign)) {
        return Status::Corruption("a member without its place");
      }
      if (sign != SignOf(one.score)) return Status::Corruption("a place with another score's sign");
      return Status::Ok();
    }
    if (last && !StandsBefore(*last, one)) return Status::Corruption("members out of their order");
    last = one;
    return Status::Ok();
  };
  RETURN_IF_ERROR(CheckElements(view, collection, rest, check));
  if (!collection.spread()) return Status::Ok();
  // Each member has its place, so there are others only if there are more.
  uint64_t rows = 0;
  RETURN_IF_ERROR(count_places(&rows));
  if (rows == collection.count) return Status::Ok();
  return Status::Corruption(std::to_string(rows) + " places for " +
                            std::to_string(collection.count) + " members");
}

}  // namespace metastore::types

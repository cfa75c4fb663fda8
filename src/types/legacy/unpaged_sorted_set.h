// The places of an unpaged sorted set (types/sorted_set.h) are the rows of a Ranked in
// Family::kIndex.
//
//   rest      := erased:varint low:bytes high:bytes
//   erased    := places that were erased since those that are there were written
//   low, high := the first and the last place, at most 128 bytes of each
//
// The classes have the methods of PagedPlaces and WritablePagedPlaces, so that SortedSet and
// WritableSortedSet can use either.
#pragma once

#include "types/legacy/ranked.h"
#include "types/sorted_set.h"

namespace metastore::types {

class UnpagedPlaces : public Ranked {
 public:
  UnpagedPlaces(const engine::View& view, const CollectionHeader& header, const Fences& fences)
      : Ranked(view, engine::Family::kIndex, header.id, fences.low, fences.high),
        size_(header.count) {}

  Cursor StartWalk(uint64_t rank, Direction direction) const;
  void Visit(std::span<const uint64_t> ranks, const VisitScored& visit) const;
  static Status CheckSet(const engine::View& view, const CollectionHeader& header,
                         std::string_view rest);

 private:
  const uint64_t size_;
};

class WritableUnpagedPlaces {
 public:
  WritableUnpagedPlaces(WritableCollection& collection, Fences& fences)
      : txn_(collection.txn()), header_(collection.header()), fences_(fences) {}

  void Fill(std::string_view member, double score);
  void EndFill() { ranked().CountAll(); }
  void Set(std::string_view member, double score, std::optional<double> old);
  void Remove(std::string_view member, double score);
  ScoredMember Pop(Direction direction);
  // Removes members that are neighbours, given in their order.
  void EraseRun(std::span<const ScoredMember> members);
  // Narrows the fences and returns the rest of the record.
  std::string Finish();

 private:
  WritableRanked ranked() const {
    return {txn_, engine::Family::kIndex, header_.id, fences_.low, fences_.high};
  }
  void Include(std::string_view place);
  void ForgetPlace(std::string_view place);

  engine::Txn& txn_;
  CollectionHeader& header_;
  Fences& fences_;
};

}  // namespace metastore::types

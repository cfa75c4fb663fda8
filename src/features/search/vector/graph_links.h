// Graph::Links: hnswlib's arrays, as the files of Graph use them. The library's id of an element is
// its row, and its count of elements covers all rows, whether or not they are in the graph.
#pragma once

// The library's own distance functions are not used.
#define NO_MANUAL_VECTORIZATION
#include <hnswlib/hnswlib.h>
#include <xxhash.h>

#include <mutex>
#include <shared_mutex>
#include <span>
#include <unordered_map>
#include <vector>

#include "features/search/vector/graph.h"

namespace metastore::search {

class Graph::Links final : public hnswlib::SpaceInterface<double> {
 public:
  // What hnswlib stores as an element's data. Copies of a vector would link only to each other and
  // trap a search, so the library gets the first, and the others hang from it in a chain.
  struct Node {
    uint32_t row = kNoRow;  // if it is in the graph
    uint32_t next_copy = kNoRow;
  };
  struct Chain {
    uint32_t first;
    uint32_t last;
  };

  Links(const VectorSpec& spec, size_t capacity)
      : index(this, capacity, spec.m, spec.ef_construction) {}

  size_t get_data_size() override { return sizeof(Node); }
  hnswlib::DISTFUNC<double> get_dist_func() override { return Estimate; }
  void* get_dist_func_param() override { return this; }

  static uint64_t HashOf(const Codes& codes, size_t row) {
    return XXH3_64bits(codes[row], codes.width());
  }

  // Any thread. It copies, so that no lock is held while a query pauses.
  void Read(uint32_t row, int level, std::vector<uint32_t>* rows) {
    const std::shared_lock not_moving(moving);
    const std::scoped_lock lock(index.link_list_locks_[row]);
    rows->assign(list(row, level).begin(), list(row, level).end());
    if (level == 0) rows->push_back(node(row).next_copy);
  }
  void Write(uint32_t row, int level, std::span<const uint32_t> rows) {
    const std::scoped_lock lock(index.link_list_locks_[row]);
    hnswlib::linklistsizeint* const stored = index.get_linklist_at_level(row, level);
    index.setListCount(stored, static_cast<uint16_t>(rows.size()));
    std::ranges::copy(rows, stored + 1);
  }
  void SetNextCopy(uint32_t row, uint32_t next) {
    const std::scoped_lock lock(index.link_list_locks_[row]);
    node(row).next_copy = next;
  }
  // No search may reach the row.
  void Clear(uint32_t row) {
    if (std::exchange(index.element_levels_[row], 0) > 0) std::free(index.linkLists_[row]);
    std::fill_n(lowest_level(row), index.size_data_per_element_, 0);
    node(row) = {};
  }

  // The count is atomic in hnswlib 0.8, but not in 0.6.
  size_t rows() const { return index.cur_element_count; }
  std::span<const uint32_t> list(uint32_t row, int level) const {
    hnswlib::linklistsizeint* const stored = index.get_linklist_at_level(row, level);
    return {stored + 1, index.getListCount(stored)};
  }
  Node& node(uint32_t row) const {
    return *reinterpret_cast<Node*>(index.getDataByInternalId(row));
  }
  char* lowest_level(size_t row) const {
    return index.data_level0_memory_ + row * index.size_data_per_element_;
  }
  size_t upper_bytes(size_t row) const {
    return index.element_levels_[row] * index.size_links_per_element_;
  }

  const Codes* codes = nullptr;  // while a row is linked
  std::shared_mutex moving;      // held exclusively while the arrays grow
  hnswlib::HierarchicalNSW<double> index;
  std::unordered_map<uint64_t, Chain> chains;  // by HashOf

 private:
  static double Estimate(const void* a, const void* b, const void* links) {
    const Codes& codes = *static_cast<const Links*>(links)->codes;
    const uint32_t other = static_cast<const Node*>(b)->row;
    codes.Prefetch(other);
    return codes.LinkLength(static_cast<const Node*>(a)->row, other);
  }
};

}  // namespace metastore::search

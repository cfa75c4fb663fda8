#include "features/search/vector/graph.h"

// The library's own distance functions are not used.
#define NO_MANUAL_VECTORIZATION
#include <hnswlib/hnswlib.h>
#include <xxhash.h>

#include <algorithm>
#include <mutex>
#include <queue>
#include <shared_mutex>
#include <unordered_map>
#include <utility>

#include "base/memory_budget.h"

namespace metastore::search {
namespace {

constexpr uint32_t kNoRow = UINT32_MAX;

// What hnswlib stores as an element's data. Copies of a vector would link only to each other and
// trap a search, so the library gets the first, and the others hang from it in a chain.
struct Node {
  uint32_t row;  // also its internal id; kNoRow if it was dead when its turn came
  uint32_t next_copy = kNoRow;
};

uint64_t HashOf(const Codes& codes, size_t row) { return XXH3_64bits(codes[row], codes.width()); }

size_t CapacityFor(size_t rows) { return rows + rows / 4; }

}  // namespace

class Graph::Links final : public hnswlib::SpaceInterface<double> {
 public:
  Links(const VectorSpec& spec, size_t capacity)
      : index(this, capacity, spec.m, spec.ef_construction) {}

  size_t get_data_size() override { return sizeof(Node); }
  hnswlib::DISTFUNC<double> get_dist_func() override { return Estimate; }
  void* get_dist_func_param() override { return this; }

  // Any thread. It copies, so that no lock is held while a query pauses.
  void Read(uint32_t row, int level, std::vector<uint32_t>* rows) {
    const std::shared_lock not_moving(moving);
    const std::scoped_lock lock(index.link_list_locks_[row]);
    hnswlib::linklistsizeint* const list = index.get_linklist_at_level(row, level);
    rows->assign(list + 1, list + 1 + index.getListCount(list));
    if (level == 0) rows->push_back(node(row).next_copy);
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
  std::unordered_map<uint64_t, uint32_t> last_copies;  // by HashOf

 private:
  static double Estimate(const void* a, const void* b, const void* links) {
    const Codes& codes = *static_cast<const Links*>(links)->codes;
    const uint32_t other = static_cast<const Node*>(b)->row;
    codes.Prefetch(other);
    return codes.Between(codes[static_cast<const Node*>(a)->row], codes[other]).estimate;
  }
};

void Graph::Reserve(const VectorSpec& spec, size_t rows) {
  const size_t capacity = CapacityFor(rows);
  if (links_ == nullptr) links_ = std::make_shared<Links>(spec, capacity);
  if (rows <= links_->index.max_elements_) return;
  const std::unique_lock lock(links_->moving);
  links_->index.resizeIndex(capacity);
}

void Graph::NoteState() {
  const auto& index = links_->index;
  linked_ = index.cur_element_count;
  entry_ = index.enterpoint_node_;
  top_level_ = index.maxlevel_;
}

size_t Graph::BytesFor(const Codes& codes) {
  if (!codes.spec().is_hnsw) return 0;
  // Beside its links, a row has a label, a hash, a lock, a level, a mark for visits, and on average
  // less than one upper list. The first rows pay for the library's fixed table of locks.
  const size_t row_bytes = 2 * codes.spec().m * sizeof(uint32_t) + sizeof(std::mutex) + 88;
  const size_t table_bytes =
      hnswlib::HierarchicalNSW<double>::max_update_element_locks * sizeof(std::mutex);
  return CapacityFor(codes.size()) * row_bytes +
         table_bytes / kMinRows * std::min(codes.size(), kMinRows);
}

void Graph::LinkNext(const Codes& codes, bool is_live) {
  if (links_ == nullptr || linked_ == links_->index.max_elements_)
    Reserve(codes.spec(), codes.size());
  auto& index = links_->index;
  const auto row = static_cast<uint32_t>(linked_);
  const Node added = {is_live ? row : kNoRow};
  const uint32_t previous =
      is_live ? std::exchange(
                    links_->last_copies.try_emplace(HashOf(codes, row), kNoRow).first->second, row)
              : kNoRow;
  if (is_live && previous == kNoRow) {
    links_->codes = &codes;
    index.addPoint(&added, row);
    index.label_lookup_.erase(row);
  } else {
    std::fill_n(links_->lowest_level(row), index.size_data_per_element_, 0);
    links_->node(row) = added;
    ++index.cur_element_count;
  }
  if (previous != kNoRow) {
    const std::scoped_lock lock(index.link_list_locks_[previous]);
    links_->node(previous).next_copy = row;
  }
  NoteState();
}

std::vector<uint32_t> Graph::Search(const Codes& codes, const char* query, const Bitmap& allowed,
                                    size_t count, const Pace& pace) const {
  if (top_level_ < 0) return {};
  using Place = std::pair<double, uint32_t>;  // the estimated distance of a row
  const auto place_of = [&](uint32_t row) {
    return Place(codes.Between(query, codes[row]).estimate, row);
  };
  const MemoryBudget::Temporaries temporaries;
  Bitmap visited(linked_);
  MemoryBudget::Hold(visited.bytes());
  std::vector<uint32_t> next;
  const auto expand = [&](uint32_t row, int level) {
    links_->Read(row, level, &next);
    std::erase_if(next, [&](uint32_t to) { return to >= linked_ || visited.TestAndSet(to); });
    pace((1 + next.size()) * StepsPerCode(codes));
    for (const uint32_t to : next) codes.Prefetch(to);
  };

  Place start = place_of(entry_);
  for (int level = top_level_; level > 0;) {
    const uint32_t from = start.second;
    expand(from, level);
    for (const uint32_t to : next) start = std::min(start, place_of(to));
    if (start.second == from) --level;
  }

  visited = visited.None();
  visited.Set(start.second);
  std::priority_queue<Place, std::vector<Place>, std::greater<>> open;
  std::priority_queue<Place> best;
  const auto is_too_far = [&](const Place& place) {
    return best.size() == count && place.first > best.top().first;
  };
  const auto reach = [&](const Place& place) {
    if (is_too_far(place)) return;
    MemoryBudget::Hold(2 * sizeof(Place));
    open.push(place);
    if (!allowed[codes.SlotOf(place.second)]) return;
    best.push(place);
    if (best.size() > count) best.pop();
  };
  for (reach(start); !open.empty() && !is_too_far(open.top());) {
    expand(open.top().second, 0);
    open.pop();
    for (const uint32_t to : next) reach(place_of(to));
  }
  for (next.clear(); !best.empty(); best.pop()) next.push_back(best.top().second);
  return next;
}

void Graph::Save(const Output& out) const {
  SaveNumber(linked_, out);
  if (linked_ == 0) return;
  const auto& index = links_->index;
  SaveNumber(entry_, out);
  SaveNumber(top_level_ + 1, out);
  out({links_->lowest_level(0), linked_ * index.size_data_per_element_});
  out({reinterpret_cast<const char*>(index.element_levels_.data()), linked_ * sizeof(int)});
  for (size_t row = 0; row < linked_; ++row) {
    if (links_->upper_bytes(row) > 0) out({index.linkLists_[row], links_->upper_bytes(row)});
  }
}

void Graph::Load(const Codes& codes, std::string_view* in) {
  const size_t rows = LoadNumber(in);
  if (rows == 0) return;
  Reserve(codes.spec(), rows);
  auto& index = links_->index;
  const auto load = [in](void* to, size_t size) {
    std::memcpy(to, LoadBytes(in, size).data(), size);
  };
  index.enterpoint_node_ = static_cast<uint32_t>(LoadNumber(in));
  index.maxlevel_ = static_cast<int>(LoadNumber(in)) - 1;
  load(links_->lowest_level(0), rows * index.size_data_per_element_);
  load(index.element_levels_.data(), rows * sizeof(int));
  for (size_t row = 0; row < rows; ++row) {
    if (links_->node(row).row != kNoRow) links_->last_copies[HashOf(codes, row)] = row;
    if (links_->upper_bytes(row) == 0) continue;
    // The library frees it.
    index.linkLists_[row] = static_cast<char*>(std::malloc(links_->upper_bytes(row)));
    CHECK(index.linkLists_[row] != nullptr);
    load(index.linkLists_[row], links_->upper_bytes(row));
  }
  index.cur_element_count = rows;
  index.level_generator_.seed(rows);
  NoteState();
}

}  // namespace metastore::search

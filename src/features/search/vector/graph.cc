#include "features/search/vector/graph.h"

#include <algorithm>
#include <queue>
#include <utility>

#include "base/memory_budget.h"
#include "features/search/vector/graph_links.h"

namespace metastore::search {
namespace {

// The candidates that a search keeps above the lowest level. With one, as HNSW has it, a query
// between tight clusters often descends into the wrong one.
constexpr size_t kUpperCandidates = 24;
// The library allocates this many locks for each graph. Its versions name the constant differently.
constexpr size_t kLibraryLocks = 65536;

size_t CapacityFor(size_t rows) { return rows + rows / 4; }

}  // namespace

void Graph::Reserve(const VectorSpec& spec, size_t rows) {
  if (links_ == nullptr) links_ = std::make_shared<Links>(spec, CapacityFor(rows));
  auto& index = links_->index;
  if (rows > index.max_elements_) {
    const std::unique_lock lock(links_->moving);
    index.resizeIndex(CapacityFor(rows));
  }
  while (index.cur_element_count < rows) links_->Clear(index.cur_element_count++);
}

void Graph::NoteEntry() {
  entry_ = links_->index.enterpoint_node_;
  top_level_ = links_->index.maxlevel_;
}

size_t Graph::BytesFor(const Codes& codes) {
  if (!codes.spec().is_hnsw) return 0;
  // Beside its links, a row has a label, a hash, a lock, a level, a mark for visits, and on average
  // less than one upper list. The first rows pay for the library's fixed table of locks.
  const size_t row_bytes = 2 * codes.spec().m * sizeof(uint32_t) + sizeof(std::mutex) + 88;
  const size_t table_bytes = kLibraryLocks * sizeof(std::mutex);
  return CapacityFor(codes.size()) * row_bytes +
         table_bytes / kMinRows * std::min(codes.size(), kMinRows);
}

void Graph::LinkNext(const Codes& codes, bool is_live) {
  const uint32_t row = codes.RowOf(linked_++);
  if (row == kNoRow) return;
  Reserve(codes.spec(), codes.size());
  links_->Clear(row);
  if (!is_live) return;
  const Links::Node added = {row};
  const auto [chain, is_new] =
      links_->chains.try_emplace(Links::HashOf(codes, row), Links::Chain{row, row});
  if (!is_new) {
    links_->node(row) = added;
    return links_->SetNextCopy(std::exchange(chain->second.last, row), row);
  }
  // The library gives an element the id that follows the last one.
  auto& index = links_->index;
  const size_t rows = links_->rows();
  index.cur_element_count = row;
  links_->codes = &codes;
  index.addPoint(&added, row);
  index.label_lookup_.erase(row);
  index.cur_element_count = rows;
  NoteEntry();
}

// On each level from the top, it expands the nearest open row until that is farther than all of the
// best ones. These are where the search of the next level begins.
std::optional<std::vector<uint32_t>> Graph::Search(const Codes& codes, const Codes::Query& query,
                                                   const Bitmap& allowed, size_t count,
                                                   int64_t* visits_left, const Pace& pace) const {
  if (top_level_ < 0) return std::vector<uint32_t>();
  using Place = std::pair<double, uint32_t>;  // the estimated distance of a row
  const MemoryBudget::Temporaries temporaries;
  MemoryBudget::Hold(2 * Bitmap(codes.size()).bytes());
  std::vector<Place> best = {{codes.Between(query, entry_).estimate, entry_}};  // a heap
  std::vector<uint32_t> next;
  for (int level = top_level_; level >= 0; --level) {
    Bitmap visited(codes.size());
    std::priority_queue<Place, std::vector<Place>, std::greater<>> open;
    const size_t wanted = level > 0 ? kUpperCandidates : count;
    const auto is_too_far = [&](const Place& place) {
      return best.size() == wanted && place.first > best.front().first;
    };
    const auto reach = [&](const Place& place) {
      if (is_too_far(place)) return;
      MemoryBudget::Hold(2 * sizeof(Place));
      open.push(place);
      if (level == 0 && !allowed[codes.SlotOf(place.second)]) return;
      best.push_back(place);
      std::ranges::push_heap(best);
      if (best.size() <= wanted) return;
      std::ranges::pop_heap(best);
      best.pop_back();
    };
    for (const Place& start : std::exchange(best, {})) {
      visited.Set(start.second);
      reach(start);
    }
    while (!open.empty() && !is_too_far(open.top())) {
      links_->Read(open.top().second, level, &next);
      open.pop();
      std::erase_if(next, [&](uint32_t to) {
        return to >= codes.size() || visited.TestAndSet(to) || codes.SlotOf(to) >= linked_;
      });
      pace((1 + next.size()) * StepsPerCode(codes));
      if ((*visits_left -= 1 + std::ssize(next)) < 0) return std::nullopt;
      for (const uint32_t to : next) codes.Prefetch(to);
      for (const uint32_t to : next) reach({codes.Between(query, to).estimate, to});
    }
  }
  next.clear();
  for (const Place& place : best) next.push_back(place.second);
  return next;
}

void Graph::Save(const Output& out) const {
  SaveNumber(linked_, out);
  const size_t rows = links_ == nullptr ? 0 : links_->rows();
  SaveNumber(rows, out);
  if (rows == 0) return;
  const auto& index = links_->index;
  SaveNumber(entry_, out);
  SaveNumber(top_level_ + 1, out);
  out({links_->lowest_level(0), rows * index.size_data_per_element_});
  out({reinterpret_cast<const char*>(index.element_levels_.data()), rows * sizeof(int)});
  for (size_t row = 0; row < rows; ++row) {
    if (links_->upper_bytes(row) > 0) out({index.linkLists_[row], links_->upper_bytes(row)});
  }
}

void Graph::Load(const Codes& codes, std::string_view* in) {
  linked_ = LoadNumber(in);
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
  Bitmap is_copy(rows);
  for (uint32_t row = 0; row < rows; ++row) {
    const Links::Node node = links_->node(row);
    if (node.row != kNoRow && node.next_copy != kNoRow) is_copy.Set(node.next_copy);
    if (links_->upper_bytes(row) == 0) continue;
    // The library frees it.
    index.linkLists_[row] = static_cast<char*>(std::malloc(links_->upper_bytes(row)));
    CHECK(index.linkLists_[row] != nullptr);
    load(index.linkLists_[row], links_->upper_bytes(row));
  }
  for (uint32_t row = 0; row < rows; ++row) {
    if (links_->node(row).row == kNoRow) continue;
    Links::Chain& chain = links_->chains[Links::HashOf(codes, row)];
    if (!is_copy[row]) chain.first = row;
    if (links_->node(row).next_copy == kNoRow) chain.last = row;
  }
  index.level_generator_.seed(rows);
  NoteEntry();
}

}  // namespace metastore::search

// Takes rows out of a Graph, so that other vectors can use them. A row that links to a dead one
// gets links to that one's neighbours instead. The dead rows keep their own links, because older
// copies of the graph still search through them.
#include <algorithm>
#include <unordered_set>
#include <utility>

#include "features/search/vector/graph_links.h"

namespace metastore::search {
namespace {

// For each lost link: the dead rows that are searched for live neighbours, and the nearest of those
// that are considered.
constexpr size_t kSearchedPerLink = 8;
constexpr size_t kConsideredPerLink = 8;

}  // namespace

Bitmap Graph::BeginRemoval(const Bitmap& dead_slots, Codes* codes) {
  std::unordered_set<uint64_t> hashes;
  const auto note = [&](size_t slot) {
    const uint32_t row = codes->RowOf(slot);
    if (row != kNoRow && links_->node(row).row != kNoRow) hashes.insert(Links::HashOf(*codes, row));
  };
  dead_slots.ForEach(note, 0, linked_);
  const auto is_dead = [&](uint32_t row) { return dead_slots[codes->SlotOf(row)]; };
  // The first row of a chain has the links, so it takes over the slot of a live copy.
  for (const uint64_t hash : hashes) {
    Links::Chain& chain = links_->chains.at(hash);
    chain.last = chain.first;
    for (uint32_t row = chain.first; (row = links_->node(row).next_copy) != kNoRow;) {
      if (!is_dead(row) && is_dead(chain.first)) codes->Swap(row, chain.first);
      // A checkpoint may be saved before EndRemoval, and must not take the row for a first one.
      if (is_dead(row)) {
        links_->node(row).row = kNoRow;
      } else {
        links_->SetNextCopy(std::exchange(chain.last, row), row);
      }
    }
    links_->SetNextCopy(chain.last, kNoRow);
    if (is_dead(chain.first)) links_->chains.erase(hash);
  }
  Bitmap rows(codes->size());
  dead_slots.ForEach([&](size_t slot) {
    if (codes->RowOf(slot) != kNoRow) rows.Set(codes->RowOf(slot));
  });
  return rows;
}

bool Graph::Bypass(const Codes& codes, const Bitmap& dead_rows, uint32_t row) {
  if (links_ == nullptr || row >= links_->index.cur_element_count || dead_rows[row] ||
      links_->node(row).row == kNoRow) {
    return false;
  }
  const auto is_dead = [&](uint32_t to) { return dead_rows[to]; };
  bool has_changed = false;
  for (int level = 0; level <= links_->index.element_levels_[row]; ++level) {
    if (std::ranges::none_of(links_->list(row, level), is_dead)) continue;
    has_changed = true;
    std::vector<uint32_t> kept, dead;
    for (const uint32_t to : links_->list(row, level)) (is_dead(to) ? dead : kept).push_back(to);
    std::unordered_set<uint32_t> seen(dead.begin(), dead.end());
    seen.insert(kept.begin(), kept.end());
    seen.insert(row);
    const size_t lost = dead.size(), most = level == 0 ? links_->index.maxM0_ : links_->index.maxM_;
    std::vector<std::pair<double, uint32_t>> candidates;
    for (size_t i = 0; i < dead.size() && i < lost * kSearchedPerLink; ++i) {
      if (i >= lost && candidates.size() >= lost * kConsideredPerLink) break;
      for (const uint32_t to : links_->list(dead[i], level)) {
        if (!seen.insert(to).second) continue;
        if (is_dead(to)) {
          dead.push_back(to);
        } else {
          candidates.push_back({codes.LinkLength(row, to), to});
        }
      }
    }
    std::ranges::sort(candidates);
    candidates.resize(std::min(candidates.size(), lost * kConsideredPerLink));
    const size_t wanted = kept.size() + lost;
    for (const auto& [length, to] : candidates) {
      if (kept.size() == wanted) break;
      // HNSW's rule: a link is needless if a neighbour is nearer to its end.
      const auto is_nearer = [&, length = length, to = to](uint32_t neighbour) {
        return codes.LinkLength(neighbour, to) < length;
      };
      if (std::ranges::any_of(kept, is_nearer)) continue;
      kept.push_back(to);
      // The way back replaces the links that led from the dead rows to this one.
      std::vector<uint32_t> back(links_->list(to, level).begin(), links_->list(to, level).end());
      if (back.size() == most || std::ranges::count(back, row) > 0) continue;
      back.push_back(row);
      links_->Write(to, level, back);
    }
    links_->Write(row, level, kept);
  }
  return has_changed;
}

void Graph::EndRemoval(const Bitmap& dead_rows) {
  if (top_level_ < 0) return;
  auto& index = links_->index;
  dead_rows.ForEach([this](size_t row) { links_->node(row).row = kNoRow; }, 0,
                    index.cur_element_count);
  if (links_->node(entry_).row != kNoRow) return;
  index.enterpoint_node_ = kNoRow;
  index.maxlevel_ = -1;
  for (const auto& [hash, chain] : links_->chains) {
    if (index.element_levels_[chain.first] <= index.maxlevel_) continue;
    index.enterpoint_node_ = chain.first;
    index.maxlevel_ = index.element_levels_[chain.first];
  }
  NoteEntry();
}

}  // namespace metastore::search

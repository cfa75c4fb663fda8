#include "features/search/posting_table.h"

#include <algorithm>
#include <array>
#include <span>

#include "base/memory_budget.h"

namespace metastore::search {
namespace {

// Constants of the state machine.
constexpr size_t kMaxOperands = 31;
constexpr uint32_t kGoneBit = uint32_t{1} << kMaxOperands;
constexpr uint64_t kMinCells = 4096;
constexpr uint64_t kMaxCells = 2 << 20;
constexpr uint64_t kMaxWithSeveral = 64;
constexpr size_t kBatchKeys = 32;
constexpr size_t kVerdicts = 509;

}  // namespace

// Gathers keys, so that the memory of their cells is fetched at once.
class PostingTable::Batch {
 public:
  Batch(PostingTable* table, uint64_t pass) : table_(table), pass_(pass) {}

  uint64_t pass() const { return pass_; }
  uint64_t keys() const { return keys_; }
  bool has_overflowed() const { return keys_ + 1 >= table_->cells_.size(); }
  void Begin(uint32_t bit, bool adds_keys) {
    Flush();
    bit_ = bit;
    adds_keys_ = adds_keys;
  }
  void Add(std::string_view key) {
    const KeyDigest digest = KeyDigest::Of(key);
    const Cell cell = {digest.high, digest.low};
    if (table_->passes_ > 1 && cell.low % table_->passes_ != pass_) return;
    __builtin_prefetch(&table_->cells_[(cell.high >> 32) * table_->cells_.size() >> 32]);
    waiting_[size_++] = cell;
    if (size_ == kBatchKeys) Flush();
  }
  void Flush() {
    for (const Cell& waiting : std::span(waiting_).first(std::exchange(size_, 0))) {
      Cell& cell = table_->cells_[table_->Find(waiting)];
      if (cell.operands == 0) {
        if (!adds_keys_ || has_overflowed()) continue;
        cell = waiting;
        ++keys_;
      }
      cell.operands |= bit_;
    }
  }

 private:
  PostingTable* const table_;
  const uint64_t pass_;
  uint32_t bit_ = 0;
  bool adds_keys_ = false;
  uint64_t keys_ = 0;
  std::array<Cell, kBatchKeys> waiting_;
  size_t size_ = 0;
};

PostingTable::PostingTable(const engine::View& view, const IndexTrees& trees, const Plan& plan,
                           uint64_t due)
    : view_(view), trees_(trees), plan_(plan), due_(due), cost_(due) {
  plan.condition().ForEachLeaf([this](const Condition& leaf) {
    if (leaf.has_terms()) operands_.push_back({&leaf, {}});
  });
  if (operands_.size() > kMaxOperands) {
    cost_ = UINT64_MAX;
    return;
  }
  const uint64_t documents = trees.documents().size();
  uint64_t all_keys = due;
  for (Operand& operand : operands_) {
    const Condition& leaf = *operand.condition;
    const types::Tree postings = trees.postings(leaf.field);
    operand.ranges = RanksOf(postings, leaf.terms);
    operand.is_inverted = !leaf.test && 2 * CountRows(operand.ranges) > documents &&
                          CanInvert(postings.size(), &operand);
    if (operand.is_inverted) operand.ranges = RanksOf(postings, leaf.terms.Complement());
    all_keys += CountRows(operand.ranges);
    cost_ += CountRows(operand.ranges) * (1 + leaf.steps_per_test / 2);
  }
  most_keys_ = std::min(all_keys, documents);
  // Every match is among the plan's candidates, so only their operands need to add keys.
  const Candidates& candidates = plan.candidates();
  const auto leads = [&](const Operand& operand) {
    return std::ranges::count(candidates.postings, operand.condition, &Postings::condition) > 0;
  };
  adds_all_ = candidates.all_documents || std::ranges::any_of(operands_, [&](auto& each) {
                return each.is_inverted && leads(each);
              });
  if (adds_all_) return;
  const auto others = std::stable_partition(operands_.begin(), operands_.end(), leads);
  for (Operand& other : std::span(others, operands_.end())) other.adds_keys = false;
  most_keys_ = std::min(candidates.rows, documents);
}

// Every document must have a term in the field. The few that have several are read to find that
// out.
bool PostingTable::CanInvert(uint64_t postings, Operand* operand) const {
  const Condition& leaf = *operand->condition;
  const RankRange several = trees_.WithSeveral(leaf.field);
  if (several.size() > kMaxWithSeveral) return false;
  for (uint64_t rank = several.first; rank < several.end; ++rank) {
    std::string key = trees_.KeyWithSeveralAt(rank);
    const Document document = trees_.Find(key).value();
    view_.CountSteps(document.bytes().size() / 8);
    std::string_view rest = document.terms(leaf.field);
    for (TakePart(&rest); !rest.empty(); TakePart(&rest)) --postings;
    if (!leaf.Matches(document)) continue;
    MemoryBudget::HoldElement(key.size());
    operand->spared.insert(std::move(key));
  }
  if (postings != trees_.documents().size()) operand->spared.clear();
  return postings == trees_.documents().size();
}

size_t PostingTable::Find(const Cell& wanted) const {
  for (size_t at = (wanted.high >> 32) * cells_.size() >> 32;;
       at = at + 1 < cells_.size() ? at + 1 : 0) {
    const Cell& cell = cells_[at];
    if (cell.operands == 0 || (cell.high == wanted.high && cell.low == wanted.low)) return at;
  }
}

bool PostingTable::Holds(uint32_t operands) const {
  if ((operands & kGoneBit) != 0 || (operands == 0 && !adds_all_)) return false;
  uint64_t& verdict = verdicts_[operands % kVerdicts];
  if (verdict >> 1 != operands) {
    const bool holds = plan_.condition().Evaluate([&](const Condition& leaf, bool is_positive) {
      if (!leaf.has_terms()) return is_positive;
      const auto operand = std::ranges::find(operands_, &leaf, &Operand::condition);
      return (operands >> (operand - operands_.begin()) & 1) != (operand->is_inverted ? 1 : 0);
    });
    view_.CountSteps(operands_.size());
    verdict = uint64_t{operands} << 1 | (holds ? 1 : 0);
  }
  return (verdict & 1) != 0;
}

bool PostingTable::Note(const Operand& operand, Batch* batch,
                        const std::function<bool()>& step) const {
  const Condition& leaf = *operand.condition;
  const FieldType type = trees_.definition().fields[leaf.field].type;
  types::TreeCursor row(trees_.postings(leaf.field));
  std::string tested;
  bool is_accepted = false;
  for (const RankRange& range : operand.ranges) {
    for (uint64_t rank = range.first; rank < range.end; ++rank) {
      if (rank % kBatchKeys == 0 && !step()) return false;
      row.MoveTo(rank);
      const std::string_view posting = row.key();
      // No term begins another.
      if (tested.empty() || !posting.starts_with(tested)) {
        tested = LeadingTerm(type, posting);
        is_accepted = leaf.test ? leaf.Accepts(tested) : !IsSortTerm(tested);
        if (leaf.test) view_.CountSteps(leaf.steps_per_test);
      }
      const std::string_view key = posting.substr(tested.size());
      if (is_accepted && !operand.spared.contains(key)) batch->Add(key);
    }
  }
  return true;
}

void PostingTable::Allocate() {
  const uint64_t wanted = most_keys_ + most_keys_ / 2 + kBatchKeys;
  uint64_t cells = std::min(wanted, kMaxCells);
  const auto fits = [this](uint64_t bytes) {
    return view_.in_apply() ? MemoryBudget::Fits(2 * bytes)
                            : 4 * bytes <= MemoryBudget::ReadPoolBytes();
  };
  while (cells > kMinCells && !fits(cells * sizeof(Cell))) cells /= 2;
  MemoryBudget::Hold(cells * sizeof(Cell));
  passes_ = (wanted + cells - 1) / cells;
  verdicts_.assign(kVerdicts, UINT64_MAX);
  cells_.resize(cells);
}

bool PostingTable::NoteAll(Batch* batch, const std::function<bool()>& step) {
  if (batch->pass() > 0) std::ranges::fill(cells_, Cell());
  view_.CountSteps(cells_.size() / 4);
  for (size_t i = 0; i < operands_.size(); ++i) {
    batch->Begin(uint32_t{1} << i, operands_[i].adds_keys);
    if (!Note(operands_[i], batch, step)) return false;
  }
  batch->Flush();
  return true;
}

bool PostingTable::Sift(const Rows& keys, const std::function<bool()>& step, Bitmap* slots) {
  Allocate();
  bool goes_on = true;
  for (uint64_t pass = 0, tested = 0; pass < passes_ && goes_on; ++pass) {
    Batch batch(this, pass);
    if (!NoteAll(&batch, step)) return false;
    if (batch.has_overflowed()) continue;
    slots->ForEach([&](size_t slot) {
      goes_on = goes_on && (++tested % 256 != 0 || step());
      const auto key = keys.As<KeyDigest>(slot);
      if (passes_ > 1 && key.low % passes_ != pass) return;
      if (!Holds(OperandsOf(key))) slots->Clear(slot);
    });
  }
  return goes_on;
}

std::optional<uint64_t> PostingTable::Count(const std::function<bool()>& step,
                                            const std::function<bool(std::string_view)>& on_due) {
  Allocate();
  const size_t cells = cells_.size();
  uint64_t matches = 0, keys = 0;
  for (uint64_t pass = 0; pass < passes_; ++pass) {
    Batch batch(this, pass);
    if (!NoteAll(&batch, step)) return std::nullopt;
    batch.Begin(kGoneBit, adds_all_);
    uint64_t notes = 0;
    const bool has_ended = trees_.ForEachDue(due_, [&](std::string_view key, bool is_gone) {
      if (is_gone) batch.Add(key);
      return (++notes % kBatchKeys != 0 || step()) && (is_gone || pass > 0 || on_due(key));
    });
    batch.Flush();
    if (!has_ended || batch.has_overflowed()) return std::nullopt;
    keys += batch.keys();
    for (size_t i = 0; i < cells; ++i) {
      if (i % 256 == 0 && !step()) return std::nullopt;
      if (cells_[i].operands != 0 && Holds(cells_[i].operands)) ++matches;
    }
  }
  return matches + (Holds(0) ? trees_.documents().size() - keys : 0);
}

}  // namespace metastore::search

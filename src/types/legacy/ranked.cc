#include "types/legacy/ranked.h"

#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/memory_budget.h"
#include "engine/core/system_keys.h"
#include "types/core/keyspace.h"
#include "types/legacy/conversion.h"

namespace metastore::types {
namespace {

// A run that outgrows the most is split in two halves; one that falls below the least joins the
// next, when they come to no more than half of the most together.
constexpr uint64_t kMaxBlock = 256;
constexpr uint64_t kMaxGroup = kMaxBlock * 24;
constexpr uint64_t kMaxSection = kMaxGroup * 24;

// By level.
constexpr uint64_t kMost[] = {0, kMaxBlock, kMaxGroup, kMaxSection};
constexpr uint64_t Least(int level) { return kMost[level] / 8; }

constexpr char kEndsWithKey = 0;
constexpr char kEndsBeyondAll = 1;

}  // namespace

Ranked::Ranked(const engine::View& view, engine::Family family, uint64_t collection_id,
               std::string_view first_row, std::string_view last_row)
    : view_(view),
      family_(family),
      prefix_(ElementPrefix(family, collection_id)),
      first_row_(first_row),
      last_row_(last_row) {}

std::string Ranked::LevelKey(Level level) const {
  std::string row;
  row.reserve(prefix_.size() + 64);
  row.append(prefix_).push_back(level);
  return row;
}

std::string Ranked::RowKey(std::string_view key) const {
  std::string row = LevelKey(kRow);
  row.append(key);
  return row;
}

std::string Ranked::RunKey(Level level, std::optional<std::string_view> last_key) const {
  std::string key = LevelKey(level);
  key.push_back(last_key ? kEndsWithKey : kEndsBeyondAll);
  if (last_key) key.append(*last_key);
  return key;
}

std::string Ranked::BeyondKey(Level level, const std::optional<std::string>& from) const {
  if (!from) return LevelKey(level);
  std::string key = level == kRow ? RowKey(*from) : RunKey(level, from);
  key.push_back('\0');
  return key;
}

std::optional<Ranked::Run> Ranked::ParseRun(std::string_view key, std::string_view value) const {
  std::string_view end = key.substr(prefix_.size() + 1);
  Run run;
  uint8_t kind = 0;
  if (!TakeByte(&end, &kind) || !TakeVarint(&value, &run.rows) || !value.empty()) {
    return std::nullopt;
  }
  if (kind == kEndsWithKey) {
    run.last_key = end;
  } else if (kind != kEndsBeyondAll || !end.empty()) {
    return std::nullopt;
  }
  return run;
}

Ranked::Run Ranked::TakeRun(std::string_view key, std::string_view value) const {
  std::optional<Run> run = ParseRun(key, value);
  CHECK_MSG(run.has_value(), "a count of rows is damaged");
  return std::move(*run);
}

std::unique_ptr<engine::Iterator> Ranked::NewIterator(Level level) const {
  const std::string begin = level == kRow ? RowKey(first_row_) : LevelKey(level);
  const std::string last = level == kRow ? RowKey(last_row_) : LevelKey(level);
  return view_.NewIterator(family_, begin, engine::PrefixEnd(last));
}

uint64_t Ranked::Rank(std::string_view key) const {
  uint64_t rank = 0;
  std::optional<std::string> from;  // where the runs end that are wholly below the key
  for (Level level : kCountsDownwards) {
    auto it = NewIterator(level);
    for (it->Seek(BeyondKey(level, from)); it->Valid(); it->Next()) {
      Run run = RunAt(*it);
      if (!run.last_key || *run.last_key >= key) break;
      rank += run.rows;
      from = std::move(run.last_key);
    }
  }
  auto it = NewIterator(kRow);
  const std::string end = RowKey(key);
  for (it->Seek(BeyondKey(kRow, from)); it->Valid() && it->key() < end; it->Next()) ++rank;
  return rank;
}

Ranked::Cursor Ranked::At(uint64_t rank) const {
  Cursor cursor(NewIterator(kRow), prefix_.size() + 1);
  std::optional<std::string> from;
  for (Level level : kCountsDownwards) {
    auto it = NewIterator(level);
    for (it->Seek(BeyondKey(level, from)); it->Valid(); it->Next()) {
      Run run = RunAt(*it);
      if (rank < run.rows) break;
      rank -= run.rows;
      from = std::move(run.last_key);
    }
    if (!it->Valid()) return cursor;
  }
  cursor.iterator_->Seek(BeyondKey(kRow, from));
  for (; rank > 0; --rank) cursor.Next();
  return cursor;
}

Ranked::Cursor Ranked::LowerBound(std::string_view key) const {
  Cursor cursor(NewIterator(kRow), prefix_.size() + 1);
  cursor.iterator_->Seek(RowKey(key));
  return cursor;
}

Ranked::Cursor Ranked::Before(std::string_view key) const {
  Cursor cursor(NewIterator(kRow), prefix_.size() + 1);
  const std::string row = RowKey(key);
  cursor.iterator_->SeekForPrev(row);
  if (cursor.Valid() && cursor.iterator_->key() == row) cursor.Prev();
  return cursor;
}

Ranked::Cursor Ranked::Last() const {
  Cursor cursor(NewIterator(kRow), prefix_.size() + 1);
  cursor.iterator_->SeekForPrev(LevelKey(kBlock));
  return cursor;
}

std::optional<std::vector<Ranked::Run>> Ranked::ParseRuns(Level level) const {
  std::vector<Run> runs;
  auto it = NewIterator(level);
  for (it->Seek({}); it->Valid(); it->Next()) {
    std::optional<Run> run = ParseRun(it->key(), it->value());
    if (!run) return std::nullopt;
    runs.push_back(std::move(*run));
  }
  if (runs.empty() || runs.back().last_key) return std::nullopt;
  return runs;
}

Status Ranked::Check(uint64_t* rows) const {
  struct Counts {
    std::vector<Run> runs;
    size_t next = 0;
    uint64_t rows = 0;  // of the runs below since the last one of these ended
  };
  std::array<Counts, std::size(kCountsUpwards)> counts;
  for (size_t i = 0; i < counts.size(); ++i) {
    std::optional<std::vector<Run>> runs = ParseRuns(kCountsUpwards[i]);
    if (!runs) return Status::Corruption("counts of rows that do not decode");
    counts[i].runs = std::move(*runs);
  }
  *rows = 0;
  auto it = NewIterator(kRow);
  it->Seek({});
  for (const Run& block : counts[0].runs) {
    const std::string end = block.last_key ? RowKey(*block.last_key) : LevelKey(kBlock);
    uint64_t found = 0;
    for (; it->Valid() && it->key() <= end; it->Next()) ++found;
    *rows += found;
    for (Counts& level : counts) level.rows += found;
    for (Counts& level : counts) {
      const Run& run = level.runs[level.next];
      if (run.last_key != block.last_key) break;
      if (run.rows != level.rows) {
        return Status::Corruption("a count of " + std::to_string(run.rows) + " rows where " +
                                  std::to_string(level.rows) + " are");
      }
      ++level.next;
      level.rows = 0;
    }
  }
  for (const Counts& level : counts) {
    if (level.next != level.runs.size()) {
      return Status::Corruption("counts of rows that end where none below them does");
    }
  }
  return Status::Ok();
}

std::optional<WritableRanked::Run> WritableRanked::Seek(std::string_view key) const {
  std::string found, value;
  if (!txn_.SeekFirst(family_, key, {}, prefix_.size() + 1, &found, &value)) return std::nullopt;
  return TakeRun(found, value);
}

WritableRanked::Row WritableRanked::FirstRow() const {
  const size_t head = prefix_.size() + 1;
  Row row;
  CHECK(txn_.SeekFirst(family_, LevelKey(kRow), RowKey(first_row_), head, &row.key, &row.value));
  row.key.erase(0, head);
  return row;
}

WritableRanked::Row WritableRanked::LastRow() const {
  CHECK(Seek(LevelKey(kBlock)));  // old entries are charged for this search
  const std::string end = engine::PrefixEnd(RowKey(last_row_));
  Row row;
  CHECK(txn_.SeekLast(family_, LevelKey(kRow), end, &row.key, &row.value));
  row.key.erase(0, prefix_.size() + 1);
  return row;
}

std::optional<std::string> WritableRanked::Behind(std::string_view key) const {
  const size_t head = prefix_.size() + 1;
  const std::string from = RowKey(key).append(1, '\0');
  std::string found, value;
  if (!txn_.SeekFirst(family_, from, {}, head, &found, &value)) return std::nullopt;
  return found.substr(head);
}

WritableRanked::Run WritableRanked::Find(Level level, std::string_view key) const {
  return Seek(RunKey(level, key)).value_or(Run());
}

std::optional<WritableRanked::Run> WritableRanked::After(Level level, const Run& run) const {
  if (!run.last_key) return std::nullopt;
  std::optional<Run> next = Seek(BeyondKey(level, run.last_key));
  CHECK(next);
  return next;
}

std::unique_ptr<engine::Iterator> WritableRanked::Start(Level level, const Run& run) const {
  std::optional<std::string> from;
  {
    auto it = NewIterator(level);
    it->SeekForPrev(RunKey(level, run.last_key));
    CHECK(it->Valid());
    it->Prev();
    if (it->Valid()) from = RunAt(*it).last_key;
  }
  const Level below = static_cast<Level>(level - 1);
  auto it = NewIterator(below);
  it->Seek(BeyondKey(below, from));
  CHECK(it->Valid());
  return it;
}

void WritableRanked::Put(Level level, const Run& run) {
  std::string value;
  PutVarint(&value, run.rows);
  txn_.Put(family_, RunKey(level, run.last_key), std::move(value));
}

void WritableRanked::Remove(Level level, const Run& run) {
  txn_.Delete(family_, RunKey(level, run.last_key));
}

bool WritableRanked::EndsAnother(Level level, const Run& run) const {
  if (!run.last_key) return true;
  std::string value;
  return level != kSection &&
         txn_.Get(family_, RunKey(static_cast<Level>(level + 1), run.last_key), &value);
}

WritableRanked::Runs WritableRanked::FindAll(std::string_view key) const {
  Runs runs;
  for (Level level : kCountsUpwards) runs[level - kBlock] = Find(level, key);
  return runs;
}

void WritableRanked::PutAll(const Runs& runs) {
  for (Level level : kCountsUpwards) Put(level, runs[level - kBlock]);
}

void WritableRanked::Insert(std::string_view key, std::string_view value) {
  PutUnpaged(txn_, family_, RowKey(key), std::string(value));
  Runs runs = FindAll(key);
  for (Run& run : runs) ++run.rows;
  PutAll(runs);
  for (Level level : kCountsUpwards) {
    if (runs[level - kBlock].rows > kMost[level]) Split(level, std::move(runs[level - kBlock]));
  }
}

void WritableRanked::Replace(std::string_view key, std::string_view value) {
  PutUnpaged(txn_, family_, RowKey(key), std::string(value));
}

void WritableRanked::Erase(std::string_view key) {
  Runs runs = FindAll(key);
  const Run& block = runs[0];
  const bool at_end = block.rows <= Least(kBlock) && IsAtEnd(block, key);
  DeleteUnpaged(txn_, family_, RowKey(key));
  for (Run& run : runs) {
    CHECK_GT(run.rows, 0u);
    --run.rows;
  }
  PutAll(runs);
  RemoveEmpty(runs);
  for (Level level : kCountsUpwards) {
    if (level != kBlock || !at_end) JoinSmall(level, runs[level - kBlock]);
  }
}

void WritableRanked::Move(std::string_view from, std::string_view to, std::string_view value) {
  Runs left, entered;
  int changed = 0;
  for (Level level : kCountsUpwards) {
    Run& old_run = left[changed] = Find(level, from);
    Run& new_run = entered[changed] = Find(level, to);
    if (old_run.last_key == new_run.last_key) break;  // and so it is above
    if (old_run.rows <= Least(level) || new_run.rows >= kMost[level]) {
      Erase(from);
      return Insert(to, value);
    }
    --old_run.rows;
    ++new_run.rows;
    ++changed;
  }
  DeleteUnpaged(txn_, family_, RowKey(from));
  PutUnpaged(txn_, family_, RowKey(to), std::string(value));
  for (int i = 0; i < changed; ++i) {
    Put(kCountsUpwards[i], left[i]);
    Put(kCountsUpwards[i], entered[i]);
  }
}

// A run of no rows stays only where one that has some ends with it. Those below it that end with
// it stayed for its sake.
void WritableRanked::RemoveEmpty(const Runs& runs) {
  for (Level level : kCountsDownwards) {
    const Run& run = runs[level - kBlock];
    if (run.rows > 0 || EndsAnother(level, run)) continue;
    for (int below = level; below >= kBlock; --below) Remove(static_cast<Level>(below), run);
  }
}

void WritableRanked::JoinSmall(Level level, const Run& run) {
  if (run.rows == 0 || run.rows >= Least(level) || EndsAnother(level, run)) return;
  const std::optional<Run> next = After(level, run);
  if (run.rows + next->rows > kMost[level] / 2) return;
  Remove(level, run);
  Put(level, {next->last_key, run.rows + next->rows});
  for (int below = level - 1; below >= kBlock; --below) {
    if (Find(static_cast<Level>(below), *run.last_key).rows > 0) return;
    Remove(static_cast<Level>(below), run);
  }
}

// By what is behind the row alone: what is before it may be far, beyond all that was erased.
bool WritableRanked::IsAtEnd(const Run& block, std::string_view key) const {
  uint64_t behind = 0;
  for (std::optional<std::string> next = Behind(key);
       next && (!block.last_key || *next <= *block.last_key); next = Behind(*next)) {
    ++behind;
  }
  return behind == 0 || behind + 1 == block.rows;
}

// The ends row by row, as others are erased; what fills a block goes with it, without counting.
void WritableRanked::EraseRun(std::span<const std::string> keys) {
  while (!keys.empty()) {
    const Run block = Find(kBlock, keys.front());
    CHECK_GT(block.rows, 0u);
    const bool whole =
        block.rows <= keys.size() && (!block.last_key || keys[block.rows - 1] <= *block.last_key);
    if (whole) {
      EraseWhole(keys.first(block.rows));
      keys = keys.subspan(block.rows);
    } else {
      Erase(keys.front());
      keys = keys.subspan(1);
    }
  }
}

void WritableRanked::EraseWhole(std::span<const std::string> keys) {
  Runs runs = FindAll(keys.front());
  for (const std::string& key : keys) DeleteUnpaged(txn_, family_, RowKey(key));
  for (Run& run : runs) {
    CHECK_GE(run.rows, keys.size());
    run.rows -= keys.size();
  }
  PutAll(runs);
  RemoveEmpty(runs);
}

void WritableRanked::Split(Level level, Run run) {
  Run first;
  {
    auto it = Start(level, run);
    for (; first.rows < run.rows / 2; it->Next()) {
      if (level == kBlock) {
        first.last_key = it->key().substr(prefix_.size() + 1);
        ++first.rows;
      } else {
        Run below = RunAt(*it);
        first.last_key = std::move(below.last_key);
        first.rows += below.rows;
      }
    }
  }
  CHECK(first.last_key != run.last_key);  // a run is small beside half of one above it
  run.rows -= first.rows;
  Put(level, first);
  Put(level, run);
}

void WritableRanked::CountAll() {
  std::vector<std::string> old;
  for (Level level : kCountsUpwards) {
    auto it = NewIterator(level);
    for (it->Seek({}); it->Valid(); it->Next()) {
      MemoryBudget::HoldElement(it->key().size());
      old.emplace_back(it->key());
    }
  }
  for (const std::string& key : old) txn_.Delete(family_, key);
  std::vector<Run> blocks(1);
  {
    std::string last;
    auto it = NewIterator(kRow);
    for (it->Seek({}); it->Valid(); it->Next()) {
      if (blocks.back().rows == kMaxBlock / 2) {
        MemoryBudget::HoldElement(last.size());
        blocks.back().last_key = std::move(last);
        blocks.emplace_back();
      }
      ++blocks.back().rows;
      last = it->key().substr(prefix_.size() + 1);
    }
  }
  Runs runs;
  for (const Run& block : blocks) {
    for (Run& run : runs) run.rows += block.rows;
    // A run may end where the one below does.
    for (Level level : kCountsUpwards) {
      Run& run = runs[level - kBlock];
      if (level != kBlock && block.last_key && run.rows < kMost[level] / 2) break;
      Put(level, {block.last_key, run.rows});
      run.rows = 0;
    }
  }
}

}  // namespace metastore::types

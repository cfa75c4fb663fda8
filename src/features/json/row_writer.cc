#include "features/json/row_writer.h"

#include <algorithm>
#include <span>
#include <vector>

#include "base/memory_budget.h"

namespace metastore::json {
namespace {

bool AtEndOfContainer(std::string_view text) {
  return text.empty() || text[0] == ']' || text[0] == '}';
}

struct MemberRow {
  std::string_view name;
  uint32_t begin, end;  // of its value, in a buffer
  uint64_t lead = 0;    // the first bytes of the name after those that all names share
};

// Most comparisons need only the leads, and so do not touch the scattered names.
void SortByName(std::span<MemberRow> rows) {
  if (rows.empty()) return;
  std::string_view shared = rows[0].name;
  for (const MemberRow& row : rows) {
    shared = {shared.begin(), std::ranges::mismatch(shared, row.name).in1};
  }
  for (MemberRow& row : rows) {
    char lead[sizeof row.lead] = {};
    row.name.copy(lead, sizeof lead, shared.size());
    row.lead = ReadBig64(lead);
  }
  std::ranges::sort(rows, [](const MemberRow& a, const MemberRow& b) {
    return a.lead != b.lead ? a.lead < b.lead : a.name < b.name;
  });
}

}  // namespace

// Inserts consecutive rows in batches, which costs one edit per leaf.
class RowWriter::Run {
 public:
  // The rows are children of the value at `prefix`. Until Flush, no row may be inserted before the
  // one at `last_rank`.
  Run(RowWriter* writer, std::string_view prefix, uint64_t last_rank)
      : writer_(writer), key_(ChildKey(prefix)), last_rank_(last_rank) {}

  // Only a member has a name.
  void Add(std::string_view value, std::string_view name = {}) {
    const bool is_external = value.size() > types::kMaxInlineValueBytes;
    // Every row repeats the prefix, whose bytes no parser has charged.
    writer_->work_->Charge(
        (is_external ? Work::kRowWriteSteps : Work::kBatchedRowSteps) + key_.size() / 2,
        name.size() + value.size());
    bytes_.append(key_);
    if (!name.empty()) bytes_.append(name);
    bytes_.append(value);
    sizes_.emplace_back(key_.size() + name.size(), value.size());
    if (bytes_.size() >= kBatchBytes) Flush();
  }

  void Flush() {
    std::vector<engine::Page::Entry> rows;
    rows.reserve(sizes_.size());
    std::string_view rest = bytes_;
    for (const auto& [key_bytes, value_bytes] : sizes_) {
      rows.push_back({rest.substr(0, key_bytes), rest.substr(key_bytes, value_bytes)});
      rest.remove_prefix(key_bytes + value_bytes);
    }
    writer_->work_->Charge(Work::kRowWriteSteps);
    writer_->tree_.InsertAfter(last_rank_, rows);
    last_rank_ += rows.size();
    bytes_.clear();
    sizes_.clear();
  }

 private:
  static constexpr size_t kBatchBytes = 16 << 10;

  RowWriter* const writer_;
  const std::string key_;
  uint64_t last_rank_;
  std::string bytes_;
  std::vector<std::pair<size_t, size_t>> sizes_;
};

// Split and MakeSlot descend through the text together, and consume it from the front. The head is
// written twice: first so that the children have a row to follow, and again when its sizes are
// known. The rows of a split child sort after all of its container's own rows, so writing them does
// not move the rank at which the container's Run inserts.
void RowWriter::Split(const std::string& prefix, std::string_view* text) {
  const size_t bytes_before = text->size();
  Head head;
  PutHead(prefix, head);
  if (text->front() == '"') {
    const std::string_view escaped = Inside(text->substr(0, ValueBytes(*text)));
    InsertPieces(prefix, Rank(prefix), escaped);
    head.size = UnescapedBytes(escaped);
    text->remove_prefix(escaped.size() + 2);
  } else {
    const bool is_array = text->front() == '[';
    text->remove_prefix(1);
    if (is_array) {
      InsertElements(prefix, 0, text, &head);
    } else {
      InsertMembers(prefix, text, &head);
    }
    text->remove_prefix(1);
  }
  if (!prefix.empty()) head.text_bytes = bytes_before - text->size();
  PutHead(prefix, head);
}

std::string RowWriter::MakeSlot(const std::string& prefix, std::string_view* text, uint64_t* next) {
  // Looking no further keeps a deep document from being scanned once for each level.
  const size_t bytes = ValueBytes(text->substr(0, kMaxInlineBytes));
  work_->Charge(0, std::min(bytes, kMaxInlineBytes));
  if (bytes != text->npos) {
    std::string slot(text->substr(0, bytes));
    text->remove_prefix(bytes);
    return slot;
  }
  const char tag = TagOf(KindOf(*text));
  const std::string id = EncodeId((*next)++);
  Split(prefix + id, text);
  return tag + id;
}

void RowWriter::InsertElements(const std::string& prefix, uint64_t index,
                               std::string_view* elements, Head* head) {
  Run run(this, prefix, Rank(prefix) + index);
  for (; !AtEndOfContainer(*elements); ++head->size) {
    run.Add(MakeSlot(prefix, elements, &head->next));
    if (elements->starts_with(',')) elements->remove_prefix(1);
  }
  run.Flush();
}

void RowWriter::InsertMembers(const std::string& prefix, std::string_view* members, Head* head) {
  std::vector<MemberRow> rows;
  std::string values;
  for (; !AtEndOfContainer(*members); ++head->size) {
    const std::string_view name = Inside(members->substr(0, ValueBytes(*members)));
    members->remove_prefix(name.size() + 3);
    const auto begin = static_cast<uint32_t>(values.size());
    PutVarint(&values, head->next++);
    values.append(MakeSlot(prefix, members, &head->next));
    rows.push_back({name, begin, static_cast<uint32_t>(values.size())});
    if (members->starts_with(',')) members->remove_prefix(1);
    work_->Charge(Work::kSortSteps);
    MemoryBudget::Require(values.size() + rows.size() * sizeof(MemberRow));
  }
  SortByName(rows);
  Run run(this, prefix, Rank(prefix));
  for (const MemberRow& row : rows) {
    run.Add(std::string_view(values).substr(row.begin, row.end - row.begin), row.name);
  }
  run.Flush();
}

void RowWriter::InsertPieces(const std::string& prefix, uint64_t last_rank,
                             std::string_view escaped) {
  Run run(this, prefix, last_rank);
  for (size_t at = 0; at < escaped.size(); at += kMaxPieceBytes) {
    run.Add(escaped.substr(at, kMaxPieceBytes));
  }
  run.Flush();
}

// A short last piece is extended, so that small appends do not leave a row each.
void RowWriter::AppendToString(const std::string& prefix, std::string_view escaped) {
  const uint64_t last_rank = Rank(DescendantsBegin(prefix)) - 1;
  const types::TreeCursor last = tree_.At(last_rank);
  if (last.value_size() + escaped.size() > kMaxInlineBytes) {
    return InsertPieces(prefix, last_rank, escaped);
  }
  SetElement(last_rank, std::string(last.value()).append(escaped));
}

void RowWriter::PutMember(const std::string& prefix, std::string_view name, uint64_t order,
                          std::string_view slot) {
  work_->Charge(Work::kRowWriteSteps, name.size() + slot.size());
  std::string row;
  PutVarint(&row, order);
  tree_.Put(ChildKey(prefix, name), row.append(slot));
}

void RowWriter::SetElement(uint64_t rank, std::string_view slot) {
  work_->Charge(Work::kRowWriteSteps, slot.size());
  tree_.SetAt(rank, slot);
}

Head RowWriter::GetHead(const std::string& prefix) {
  work_->Charge(Work::kRowReadSteps);
  engine::Page::Entry entry;
  const engine::PageRef leaf = tree_.FindEntry(prefix, &entry);
  CHECK_MSG(leaf != nullptr, "a value of a JSON document is missing");
  return Head::Decode(entry.value);
}

void RowWriter::PutHead(const std::string& prefix, const Head& head) {
  work_->Charge(Work::kRowWriteSteps);
  tree_.Put(prefix, head.Encode());
}

uint64_t RowWriter::Rank(std::string_view key) {
  work_->Charge(Work::kRowReadSteps);
  return tree_.Rank(key);
}

void RowWriter::EraseRanks(uint64_t first, uint64_t end) {
  work_->Charge(Work::kRowWriteSteps + std::min(end - first, types::kMaxErasedAtOnce));
  tree_.EraseRanks(first, end);
}

void RowWriter::EraseKeys(std::string_view first, std::string_view end) {
  const uint64_t first_rank = Rank(first);
  EraseRanks(first_rank, Rank(end));
}

void RowWriter::EraseMember(const std::string& prefix, std::string_view name) {
  work_->Charge(Work::kRowWriteSteps, name.size());
  CHECK(tree_.Erase(ChildKey(prefix, name)));
}

}  // namespace metastore::json

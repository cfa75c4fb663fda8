#include "features/search/index_trees.h"

#include <algorithm>
#include <vector>

#include "base/coding.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "features/search/arguments.h"
#include "types/core/keyspace_rows.h"
#include "types/tree/writable_tree.h"

namespace metastore::search {
namespace {

constexpr std::string_view kDueNote = "d";  // sorts first
constexpr std::string_view kFailureNote = "f";
constexpr std::string_view kSeveralNote = "m";
constexpr std::string_view kOversizeNote = "o";

std::string DueNote(int64_t due_ms, std::string_view key) {
  std::string note(kDueNote);
  PutBig64(&note, static_cast<uint64_t>(due_ms));
  return note.append(key);
}

std::string_view DueValue(const Document& document, const Definition& definition) {
  return document.Has(Document::kHasFieldExpiry, definition) ? "f" : "";
}

std::string SequenceValue(const Document& document, std::string_view key) {
  std::string value;
  PutBig64(&value, document.hash());
  return value.append(key);
}

std::string FailureNote(std::string_view key, std::string_view kind = kFailureNote) {
  std::string note = std::string(kind).append(key.substr(0, kMaxKeyBytes));
  if (key.size() > kMaxKeyBytes) PutBig64(&note, types::KeyHash(key));
  return note;
}

std::string SeveralNote(size_t field, std::string_view key) {
  return std::string(kSeveralNote).append(1, static_cast<char>(field)).append(key);
}

bool HasSeveral(std::string_view terms) {
  if (!terms.empty()) TakePart(&terms);
  return !terms.empty();
}

std::vector<std::string_view> SortedTerms(std::string_view terms) {
  std::vector<std::string_view> sorted;
  while (!terms.empty()) sorted.push_back(TakePart(&terms));
  std::ranges::sort(sorted);
  return sorted;
}

types::WritableTree Writable(engine::Txn& txn, uint64_t id) {
  return {txn, id, types::TreeKind::kElements};
}

// Replaces the postings and notes of one key. Either document may be null.
class RowChange {
 public:
  RowChange(engine::Txn& txn, const Index& index, std::string_view key)
      : txn_(txn), index_(index), key_(key), notes_(Writable(txn, index.notes_id())) {}

  void Apply(const Document* before, const Document* after) {
    ChangeDue(before, after);
    std::string_view old_fields = before ? before->fields() : "";
    std::string_view new_fields = after ? after->fields() : "";
    for (size_t field = 0; field < index_.definition.fields.size(); ++field) {
      const std::string_view old_terms = before ? TakePart(&old_fields) : "";
      const std::string_view new_terms = after ? TakePart(&new_fields) : "";
      if (old_terms != new_terms && index_.definition.fields[field].has_postings()) {
        ChangeTerms(field, old_terms, new_terms);
      }
    }
  }

 private:
  void ChangeDue(const Document* before, const Document* after) {
    const bool was_due = before != nullptr && before->due_ms();
    const bool is_due = after != nullptr && after->due_ms();
    const bool stays = was_due && is_due && *before->due_ms() == *after->due_ms();
    if (was_due && !stays) notes_.Erase(DueNote(*before->due_ms(), key_));
    if (!is_due) return;
    const std::string_view value = DueValue(*after, index_.definition);
    if (!stays || value != DueValue(*before, index_.definition)) {
      notes_.Put(DueNote(*after->due_ms(), key_), value);
    }
  }

  void ChangeTerms(size_t field, std::string_view old_terms, std::string_view new_terms) {
    types::WritableTree postings = Writable(txn_, index_.postings_id(field));
    const bool had_several = HasSeveral(old_terms), has_several = HasSeveral(new_terms);
    if (!had_several && !has_several) {
      if (!old_terms.empty()) postings.Erase(Posting(TakePart(&old_terms)));
      if (!new_terms.empty()) postings.Put(Posting(TakePart(&new_terms)), {});
      return;
    }
    if (!has_several) notes_.Erase(SeveralNote(field, key_));
    if (!had_several) notes_.Put(SeveralNote(field, key_), {});
    const std::vector<std::string_view> from = SortedTerms(old_terms), to = SortedTerms(new_terms);
    for (const std::string_view term : from) {
      if (!std::ranges::binary_search(to, term)) postings.Erase(Posting(term));
    }
    for (const std::string_view term : to) {
      if (!std::ranges::binary_search(from, term)) postings.Put(Posting(term), {});
    }
  }

  std::string_view Posting(std::string_view term) { return posting_.assign(term).append(key_); }

  engine::Txn& txn_;
  const Index& index_;
  const std::string_view key_;
  types::WritableTree notes_;
  std::string posting_;
};

void ChangeSequence(engine::Txn& txn, const Index& index, std::string_view key,
                    const Document* before, Document* after) {
  if (before != nullptr && after != nullptr && before->hash() == after->hash()) {
    return after->SetSequence(before->sequence());
  }
  types::WritableTree rows = Writable(txn, index.sequence_id());
  if (before != nullptr) rows.Erase(SequenceKey(before->sequence()));
  if (after == nullptr) return;
  after->SetSequence(txn.NewVersion());
  rows.Put(SequenceKey(after->sequence()), SequenceValue(*after, key));
}

}  // namespace

std::optional<Document> IndexTrees::Find(std::string_view key) const {
  std::string bytes;
  if (!documents().Get(key, &bytes)) return std::nullopt;
  return Document(std::move(bytes));
}

bool IndexTrees::IsSingleValued(size_t field) const {
  const std::string prefix = SeveralNote(field, {});
  const types::TreeCursor first = notes().LowerBound(prefix);
  return !first.Valid() || !first.key().starts_with(prefix);
}

RankRange IndexTrees::WithSeveral(size_t field) const {
  return {notes().Rank(SeveralNote(field, {})), notes().Rank(SeveralNote(field + 1, {}))};
}

std::string IndexTrees::KeyWithSeveralAt(uint64_t rank) const {
  return std::string(notes().At(rank).key().substr(kSeveralNote.size() + 1));
}

bool IndexTrees::ForEachDue(uint64_t count,
                            const std::function<bool(std::string_view, bool)>& visit) const {
  const bool is_marked = definition().rules().marks_field_expiry;
  types::TreeCursor row(notes());
  for (uint64_t rank = 0; rank < count; ++rank) {
    row.MoveTo(rank);
    const std::string_view note = row.key().substr(kDueNote.size());
    if (!view_.Expired(static_cast<int64_t>(ReadBig64(note.data())))) break;
    if (!visit(note.substr(sizeof(uint64_t)), is_marked && row.value().empty())) return false;
  }
  return true;
}

uint64_t IndexTrees::CountDue(int64_t now_ms) const {
  return notes().Rank(DueNote(now_ms + 1, {}));
}

std::string IndexTrees::DueKeyAt(uint64_t rank) const {
  return std::string(notes().At(rank).key().substr(kDueNote.size() + sizeof(uint64_t)));
}

uint64_t IndexTrees::CountFailures() const {
  return notes().Rank(engine::PrefixEnd(kFailureNote)) - notes().Rank(kFailureNote);
}

std::optional<Failure> IndexTrees::FirstFailure() const {
  const types::TreeCursor first = notes().LowerBound(kFailureNote);
  if (!first.Valid() || !first.key().starts_with(kFailureNote)) return std::nullopt;
  return Failure{std::string(first.key().substr(kFailureNote.size(), kMaxKeyBytes)),
                 std::string(first.value())};
}

bool IndexTrees::IsOversized(std::string_view key) const {
  return notes().Get(FailureNote(key, kOversizeNote), nullptr);
}

// Until an older index has been rebuilt, its partial documents are those with a failure note.
Status IndexTrees::CheckWhole() const {
  if (view_.machine_version() < engine::kWholeValues) return Status::Ok();
  if (!definition().rules().indexes_in_part) return Status::Ok();
  const std::string_view kind = definition().is_strict ? kOversizeNote : kFailureNote;
  for (auto row = notes().LowerBound(kind); row.Valid() && row.key().starts_with(kind);
       row.Next()) {
    const std::string key(row.key().substr(kind.size()));
    if (!definition().is_strict && !documents().Get(key, nullptr)) continue;
    std::string reason;
    notes().Get(std::string(kFailureNote) + key, &reason);
    return NotWhole(index_, key, reason);
  }
  return Status::Ok();
}

bool ExceedsLimit(const Definition& definition, const Result<Document>& content) {
  return content.ok() ? !content->omission().empty()
                      : definition.is_strict && content.code() == Code::kLimit;
}

Status NotWhole(const Index& index, std::string_view key, std::string_view reason) {
  return OverLimit("ERR the index {} cannot hold the key {} ({}). {}", Quoted(index.name),
                   Quoted(key), reason,
                   index.definition.is_strict
                       ? "Split that document, or index fewer of its fields"
                       : "It is rebuilt with higher limits once all members are upgraded");
}

std::optional<uint64_t> IndexTrees::CountRowsOf(std::string_view key,
                                                Result<Document> content) const {
  uint64_t rows = 0;
  bool complete = true;
  const auto expect = [&](const types::Tree& tree, std::string_view row, std::string_view value) {
    std::string stored;
    complete = complete && tree.Get(row, &stored) && stored == value;
    ++rows;
  };
  if (content.ok()) {
    if (const auto stored = definition().has_content() ? Find(key) : std::nullopt) {
      if (stored->bytes().size() == content->bytes().size())
        content->SetSequence(stored->sequence());
      expect(sequence(), SequenceKey(content->sequence()), SequenceValue(*content, key));
    }
    expect(documents(), key, content->bytes());
    if (!content->omission().empty()) expect(notes(), FailureNote(key), content->omission());
    if (const auto due_ms = content->due_ms()) {
      expect(notes(), DueNote(*due_ms, key), DueValue(*content, definition()));
    }
    for (size_t field = 0; field < definition().fields.size(); ++field) {
      if (!definition().fields[field].has_postings()) continue;
      std::string_view terms = content->terms(field);
      if (HasSeveral(terms)) expect(notes(), SeveralNote(field, key), {});
      while (!terms.empty()) expect(postings(field), std::string(TakePart(&terms)).append(key), {});
    }
  } else if (content.code() != Code::kNotFound) {
    expect(notes(), FailureNote(key), content.status().message());
    if (ExceedsLimit(definition(), content)) expect(notes(), FailureNote(key, kOversizeNote), {});
  }
  return complete ? std::optional(rows) : std::nullopt;
}

void CreateTrees(engine::Txn& txn, Index* index) {
  index->first_id = txn.NewVersion();
  for (uint64_t id = index->first_id + 1; id < index->end_id(); ++id) {
    const uint64_t reserved = txn.NewVersion();
    CHECK_EQ(reserved, id);
  }
  // Most writes search these two. An empty root is cached, which a missing one is not.
  for (const uint64_t id : {index->documents_id(), index->notes_id()}) {
    txn.EditPage(types::RootOf(id, types::TreeKind::kElements), {engine::PageEdit::kCreate});
  }
}

void BuryTrees(engine::Txn& txn, uint64_t first_id, uint64_t end_id) {
  // Like a set, each collection has only the tree of its elements.
  for (uint64_t id = first_id; id < end_id; ++id) {
    types::Bury(txn, id, types::Type::kSet, types::kPaged);
  }
}

void UpdateRows(engine::Txn& txn, const Index& index, std::string_view key,
                Result<Document> content) {
  const std::optional<Document> before = IndexTrees(txn, index).Find(key);
  bool may_have_failed = false;
  if (!content.ok() && content.code() != Code::kNotFound) {
    Writable(txn, index.notes_id()).Put(FailureNote(key), content.status().message());
    may_have_failed = !before;
  } else if (content.ok() && !content->omission().empty()) {
    Writable(txn, index.notes_id()).Put(FailureNote(key), content->omission());
  } else if (!before || before->Has(Document::kHasOmission, index.definition)) {
    may_have_failed = Writable(txn, index.notes_id()).Erase(FailureNote(key));
  }
  if (!content.ok() && ExceedsLimit(index.definition, content)) {
    Writable(txn, index.notes_id()).Put(FailureNote(key, kOversizeNote), {});
  } else if (may_have_failed && index.definition.is_strict) {
    Writable(txn, index.notes_id()).Erase(FailureNote(key, kOversizeNote));
  }
  if (index.definition.has_content()) {
    ChangeSequence(txn, index, key, before ? &*before : nullptr,
                   content.ok() ? &*content : nullptr);
  }
  if (content.ok() ? before && before->bytes() == content->bytes() : !before) return;
  RowChange(txn, index, key).Apply(before ? &*before : nullptr, content.ok() ? &*content : nullptr);
  types::WritableTree documents = Writable(txn, index.documents_id());
  if (content.ok()) {
    documents.Put(key, content->bytes());
  } else {
    documents.Erase(key);
  }
}

}  // namespace metastore::search

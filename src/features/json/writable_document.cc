#include "features/json/writable_document.h"

#include <algorithm>

#include "base/memory_budget.h"
#include "features/json/document.h"

namespace metastore::json {
namespace {

constexpr uint64_t kEmptyContainerBytes = 2;

std::string_view Between(const char* begin, const char* end) { return {begin, end}; }

// The empty text before the closing quote or bracket.
std::string_view AtEnd(std::string_view text) { return text.substr(text.size() - 1, 0); }

std::string_view ElementAt(const Value& inline_array, uint64_t index) {
  Children child(inline_array);
  return child.MoveTo(static_cast<int64_t>(index)) ? child.entry() : std::string_view();
}

}  // namespace

WritableDocument::WritableDocument(engine::Txn& txn, int db, std::string_view key, Work* work)
    : key_(txn, db, key), work_(work) {
  const types::Record* record = key_.found();
  types::ElementObserver* const observer = types::ElementObserver::Of(txn);
  if (observer != nullptr) log_.emplace(observer, 0);
  if (record == nullptr || record->header().type != kJsonType) return;
  deadline_ms_ = record->header().deadline_ms;
  packed_ = record->payload();
  header_ = types::CollectionHeader::Take(&packed_);
  if (observer != nullptr) log_.emplace(observer, header_.count);
  if (!header_.spread()) return;
  root_kind_ = KindOfTag(packed_[0]);
  storage_ = {{txn, header_.id, types::TreeKind::kElements}, header_.count};
}

Value WritableDocument::root() const {
  if (!storage_) return {packed_, work_};
  return {root_kind_, {}, &*storage_, work_};
}

bool WritableDocument::Seek(const Location& location) {
  work_->Charge(Work::kMatchSteps, location.bytes());
  value_ = root();
  depth_ = 0;
  holders_.clear();
  entry_ = {};
  if (log_) log_->SelectRoot();
  return location.ForEachStep([this](const Location::Step& step) { return Enter(step); });
}

// Only split containers have rows, and nothing within an inline value is split. In a spread
// document, a path therefore leads through holders_, then to one row of the innermost holder, and
// possibly on into that row's text. The text is copied to row_, so that value_ and entry_ point
// into one string, from which Splice builds the new row.
bool WritableDocument::Enter(const Location::Step& step) {
  if (value_->kind() != (step.is_name ? Kind::kObject : Kind::kArray)) return false;
  Children child(*value_);
  if (!(step.is_name ? child.Find(step.name) : child.MoveTo(step.index))) return false;
  ++depth_;
  if (log_) {
    if (step.is_name) {
      log_->SelectMember(step.name);
    } else {
      log_->SelectElement(child.index());
    }
  }
  Value found = child.value();
  if (value_->split()) {
    holders_.push_back(value_->prefix());
    row_name_ = step.is_name ? std::optional<std::string>(step.name) : std::nullopt;
    row_position_ = step.is_name ? child.order() : child.rank();
    if (!found.split()) found = Value(row_.assign(found.text()), work_);
  } else {
    entry_ = child.entry();
  }
  value_ = std::move(found);
  return true;
}

void WritableDocument::RequireDepth(size_t levels) const {
  if (depth_ + levels > kMaxDepth) throw LimitReached{TooDeep()};
}

RowWriter WritableDocument::Rows() {
  if (!save_point_) save_point_.emplace(&key_.txn());
  return {key_.txn(), header_.id, work_};
}

void WritableDocument::Reset(std::string_view text) {
  // WritableKey reclaims only the rows that the stored record refers to.
  CHECK(!save_point_);
  if (text.size() > kMaxDocumentBytes) throw LimitReached{TooLarge()};
  header_ = {.count = text.size()};
  storage_.reset();
  if (text.size() <= kMaxPackedBytes) {
    packed_ = edited_.assign(text);
    return;
  }
  save_point_.emplace(&key_.txn());
  header_.id = key_.txn().NewVersion();
  header_.paged = true;
  root_kind_ = KindOf(text);
  storage_ = {{key_.txn(), header_.id, types::TreeKind::kElements}, header_.count};
  Rows().Split({}, &text);
}

// Records that the text of the holders, and so that of the document, changes by this much.
void WritableDocument::Grow(int64_t bytes) {
  if (bytes == 0) return;
  storage_->text_bytes = header_.count += static_cast<uint64_t>(bytes);
  if (header_.count > kMaxDocumentBytes) throw LimitReached{TooLarge()};
  RowWriter rows = Rows();
  for (const std::string& prefix : holders_) {
    if (prefix.empty()) continue;
    Head head = rows.GetHead(prefix);
    head.text_bytes += static_cast<uint64_t>(bytes);
    rows.PutHead(prefix, head);
  }
}

// For an edit of the children of a split value that is within the holders.
void WritableDocument::UpdateHead(const std::string& prefix, Head head, int64_t more_bytes) {
  if (!prefix.empty()) head.text_bytes += static_cast<uint64_t>(more_bytes);
  Rows().PutHead(prefix, head);
  Grow(more_bytes);
}

// Replaces a part of the inline text that contains the selected value.
void WritableDocument::Splice(std::string_view part, std::string_view text) {
  const std::string_view whole = InlineText();
  const size_t bytes = whole.size() - part.size() + text.size();
  work_->Charge(Work::kMatchSteps, bytes);
  MemoryBudget::Require(bytes);
  std::string edited;
  edited.reserve(bytes);
  edited.append(whole.begin(), part.begin()).append(text).append(part.end(), whole.end());
  if (holders_.empty()) return Reset(edited);
  Grow(std::ssize(text) - std::ssize(part));
  StoreRow(edited);
}

void WritableDocument::StoreRow(std::string_view text) {
  RowWriter rows = Rows();
  const std::string& holder = holders_.back();
  std::string reference;
  if (text.size() > kMaxInlineBytes) {
    Head head = rows.GetHead(holder);
    reference = rows.MakeSlot(holder, &text, &head.next);
    rows.PutHead(holder, head);
    text = reference;
  }
  if (row_name_) {
    rows.PutMember(holder, *row_name_, row_position_, text);
  } else {
    rows.SetElement(row_position_, text);
  }
}

void WritableDocument::Replace(std::string_view text) {
  if (log_) {
    if (depth_ == 0) {
      log_->GiveUp();
    } else {
      log_->Add("JSON.SET", {std::string(text)});
    }
  }
  if (depth_ == 0) return Reset(text);
  if (!value_->split()) return Splice(value_->text(), text);
  Grow(std::ssize(text) - static_cast<int64_t>(value_->TextBytes()));
  Rows().EraseValue(value_->prefix());
  StoreRow(text);
}

void WritableDocument::RemoveEntry(std::string_view entry) {
  const char* begin = entry.data();
  const char* end = begin + entry.size();
  if (*end == ',') {
    ++end;
  } else if (begin[-1] == ',') {
    --begin;
  }
  Splice(Between(begin, end), {});
}

void WritableDocument::Remove() {
  CHECK_GT(depth_, 0u);
  if (log_) log_->Add("JSON.DEL");
  if (!IsRow()) return RemoveEntry(entry_);
  RowWriter rows = Rows();
  const std::string holder = std::move(holders_.back());
  holders_.pop_back();
  Head head = rows.GetHead(holder);
  uint64_t bytes = value_->TextBytes() + (--head.size > 0 ? 1 : 0);
  if (value_->split()) rows.EraseValue(value_->prefix());
  if (row_name_) {
    bytes += row_name_->size() + 3;
    rows.EraseMember(holder, *row_name_);
  } else {
    rows.EraseRanks(row_position_, row_position_ + 1);
  }
  UpdateHead(holder, head, -static_cast<int64_t>(bytes));
}

void WritableDocument::AddMember(std::string_view name, std::string_view text) {
  if (log_) {
    // Some servers have deleted the key if an earlier edit has left the document empty.
    if (header_.count == kEmptyContainerBytes) log_->GiveUp();
    log_->SelectMember(name);
    log_->Add("JSON.SET", {std::string(text)});
  }
  if (!value_->split()) {
    std::string entry = value_->text().size() > 2 ? ",\"" : "\"";
    return Splice(AtEnd(value_->text()), entry.append(name).append("\":").append(text));
  }
  RowWriter rows = Rows();
  const std::string& prefix = value_->prefix();
  Head head = rows.GetHead(prefix);
  const int64_t bytes = std::ssize(name) + 3 + std::ssize(text) + (head.size++ > 0 ? 1 : 0);
  const uint64_t order = head.next++;
  rows.PutMember(prefix, name, order, rows.MakeSlot(prefix, &text, &head.next));
  UpdateHead(prefix, head, bytes);
}

void WritableDocument::InsertElements(uint64_t index, std::string_view elements) {
  if (!value_->split()) {
    const std::string_view next = ElementAt(*value_, index);
    if (log_) log_->AddInsertion(index, next.empty(), elements);
    if (!next.empty()) return Splice(next.substr(0, 0), std::string(elements) + ',');
    return Splice(AtEnd(value_->text()),
                  std::string(value_->text().size() > 2 ? "," : "").append(elements));
  }
  RowWriter rows = Rows();
  Head head = rows.GetHead(value_->prefix());
  if (log_) log_->AddInsertion(index, index == head.size, elements);
  const int64_t bytes = std::ssize(elements) + (head.size > 0 ? 1 : 0);
  rows.InsertElements(value_->prefix(), index, &elements, &head);
  UpdateHead(value_->prefix(), head, bytes);
}

std::string WritableDocument::TakeElement(uint64_t index) {
  CHECK(Enter({.is_name = false, .name = {}, .index = static_cast<int64_t>(index)}));
  std::string text = value_->Text();
  Remove();
  return text;
}

void WritableDocument::AddElements(uint64_t first, uint64_t end, Elements* elements) const {
  Children child(*value_);
  for (uint64_t i = first; i < end; ++i) {
    CHECK(child.MoveTo(static_cast<int64_t>(i)));
    const Value element = child.value();
    elements->text_bytes += static_cast<int64_t>(element.TextBytes()) + 1;
    if (element.split()) elements->split_prefixes.push_back(element.prefix());
  }
}

// It reads the kept or the removed elements, whichever are fewer. The rows of split elements are
// ordered by ID and not by index, so the removed ones form no single range. Either each removed
// element is erased by its prefix, or the gaps between the prefixes of the kept ones are.
void WritableDocument::TrimElements(uint64_t first, uint64_t end) {
  if (first == end) return Replace("[]");
  if (log_) log_->Add("JSON.ARRTRIM", {std::to_string(first), std::to_string(end - 1)});
  if (!value_->split()) {
    const std::string_view kept =
        Between(ElementAt(*value_, first).begin(), ElementAt(*value_, end - 1).end());
    return Splice(Inside(value_->text()), kept);
  }
  RowWriter rows = Rows();
  const std::string& prefix = value_->prefix();
  Head head = rows.GetHead(prefix);
  Elements elements;
  int64_t more_bytes = 0;
  if (end - first < head.size / 2) {
    AddElements(first, end, &elements);
    more_bytes = elements.text_bytes + 1 - static_cast<int64_t>(value_->TextBytes());
    std::ranges::sort(elements.split_prefixes);
    std::string gap = DescendantsBegin(prefix);
    for (const std::string& kept : elements.split_prefixes) {
      rows.EraseKeys(std::exchange(gap, DescendantsEnd(kept)), kept);
    }
    rows.EraseKeys(gap, DescendantsEnd(prefix));
  } else {
    AddElements(0, first, &elements);
    AddElements(end, head.size, &elements);
    more_bytes = -elements.text_bytes;
    for (const std::string& removed : elements.split_prefixes) rows.EraseValue(removed);
  }
  const uint64_t first_rank = rows.Rank(prefix) + 1;
  rows.EraseRanks(first_rank + end, first_rank + head.size);
  rows.EraseRanks(first_rank, first_rank + first);
  head.size = end - first;
  UpdateHead(prefix, head, more_bytes);
}

void WritableDocument::AppendToString(std::string_view escaped) {
  if (log_) log_->Add("JSON.STRAPPEND", {'"' + std::string(escaped) + '"'});
  if (!value_->split()) return Splice(AtEnd(value_->text()), escaped);
  RowWriter rows = Rows();
  Head head = rows.GetHead(value_->prefix());
  head.size += UnescapedBytes(escaped);
  UpdateHead(value_->prefix(), head, std::ssize(escaped));
  rows.AppendToString(value_->prefix(), escaped);
}

void WritableDocument::Save() {
  // As in Reset, rows that the stored record does not refer to must not be abandoned.
  if (storage_ && header_.count <= kRepackedBytes && key_.found()->collection_id() == header_.id) {
    packed_ = edited_ = root().Text();
    header_ = {.count = header_.count};
  }
  header_.peak_count = header_.count;
  const char tag = TagOf(root_kind_);
  const std::string_view rest = header_.spread() ? std::string_view(&tag, 1) : packed_;
  std::string payload;
  payload.reserve(32 + rest.size());
  header_.AppendTo(&payload);
  key_.Put(kJsonType, types::StringForm::kPlain, deadline_ms_, payload.append(rest));
  if (log_ && header_.count == kEmptyContainerBytes) log_->GiveUp();
  if (log_) log_->Send(key_.place());
  if (save_point_) save_point_->Keep();
  save_point_.reset();
}

void WritableDocument::DeleteKey() {
  save_point_.reset();
  key_.Delete();
  if (log_) log_->GiveUp();
  if (log_) log_->Send(key_.place());
}

}  // namespace metastore::json

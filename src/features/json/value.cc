#include "features/json/value.h"

#include <algorithm>

#include "base/memory_budget.h"
#include "features/json/number.h"

namespace metastore::json {
namespace {

constexpr size_t kChunkBytes = 64 << 10;

std::string_view ReadRow(const types::TreeCursor& cursor, Work* work) {
  CHECK_MSG(cursor.Valid(), "a row of a JSON document is missing");
  work->Charge(cursor.external() ? Work::kRowReadSteps : Work::kValueSteps,
               cursor.key().size() + cursor.value_size());
  return cursor.value();
}

uint64_t TakeOrder(std::string_view* row) {
  uint64_t order = 0;
  CHECK_MSG(TakeVarint(row, &order), "a member of a JSON document is damaged");
  return order;
}

using Members = std::vector<std::pair<std::string_view, std::string_view>>;

Members SortedMembers(const Value& object) {
  Members members;
  for (Children child(object); child.Next();) {
    object.work()->Charge(Work::kSortSteps);
    members.emplace_back(child.name(), child.value().text());
    MemoryBudget::Require(members.size() * MemoryBudget::kElementBytes);
  }
  std::ranges::sort(members);
  return members;
}

// The canonical texts of equal values differ at most in the order of their members, so they have
// the same length. Only containers whose texts have that length but other bytes need to be taken
// apart.
bool EqualTexts(std::string_view a, std::string_view b, Work* work) {
  if (a.size() != b.size() || a[0] != b[0]) return false;
  work->Charge(Work::kValueSteps, a.size());
  if (a == b) return true;
  const Value left(a, work), right(b, work);
  if (left.kind() == Kind::kObject) {
    return std::ranges::equal(SortedMembers(left), SortedMembers(right),
                              [work](const auto& x, const auto& y) {
                                return x.first == y.first && EqualTexts(x.second, y.second, work);
                              });
  }
  if (left.kind() != Kind::kArray) return false;
  for (Children x(left), y(right); x.Next();) {
    if (!y.Next() || !EqualTexts(x.value().text(), y.value().text(), work)) return false;
  }
  return true;
}

}  // namespace

types::TreeCursor Value::Open() const {
  work_->Charge(Work::kRowReadSteps);
  types::TreeCursor cursor = storage_->tree.LowerBound(prefix_);
  CHECK_MSG(cursor.Valid() && cursor.key() == prefix_, "a value of a JSON document is missing");
  return cursor;
}

uint64_t Value::Size() const {
  if (split()) return Head::Decode(Open().value()).size;
  if (kind_ == Kind::kString) {
    work_->Charge(0, text_.size());
    return UnescapedBytes(Inside(text_));
  }
  uint64_t size = 0;
  for (Children child(*this); child.Next();) ++size;
  return size;
}

uint64_t Value::TextBytes() const {
  if (!split()) return text_.size();
  return prefix_.empty() ? storage_->text_bytes : Head::Decode(Open().value()).text_bytes;
}

void Value::AppendText(std::string* out) const {
  const uint64_t bytes = out->size() + TextBytes();
  RequireReplyBytes(bytes);
  if (split()) {
    if (bytes > out->capacity()) out->reserve(bytes + 1);
    return Write(out, nullptr);
  }
  work_->Charge(0, text_.size());
  out->append(text_);
}

std::string Value::Text() const {
  std::string text;
  AppendText(&text);
  return text;
}

void Value::WriteText(const TextSink& sink) const {
  std::string chunk;
  Write(&chunk, &sink);
  sink(chunk);
}

void Value::Write(std::string* out, const TextSink* sink) const {
  const auto flush = [out, sink] {
    if (sink == nullptr || out->size() < kChunkBytes) return;
    (*sink)(*out);
    out->clear();
  };
  if (!split()) {
    out->append(text_);
  } else if (kind_ == Kind::kString) {
    *out += '"';
    const std::string key = ChildKey(prefix_);
    types::TreeCursor piece = Open();
    for (piece.Next(); piece.Valid() && piece.key() == key; piece.Next()) {
      out->append(ReadRow(piece, work_));
      flush();
    }
    *out += '"';
  } else {
    const bool is_object = kind_ == Kind::kObject;
    *out += is_object ? '{' : '[';
    for (Children child(*this); child.Next(); flush()) {
      if (child.index() > 0) *out += ',';
      if (is_object) out->append("\"").append(child.name()).append("\":");
      child.value().Write(out, sink);
    }
    *out += is_object ? '}' : ']';
  }
}

double Value::Number() const { return DoubleOf(text_); }

std::string Value::String() const {
  if (split()) return Unescape(Inside(Text()));
  work_->Charge(0, text_.size());
  return Unescape(Inside(text_));
}

bool Children::Next() {
  if (!container_.split()) return NextInline();
  return container_.kind() == Kind::kObject ? NextMember() : MoveToRow(passed_);
}

bool Children::NextInline() {
  const std::string_view text = container_.text();
  const size_t at = passed_ == 0 ? 1 : static_cast<size_t>(slot_.end() - text.begin()) + 1;
  if (at + 1 >= text.size()) return false;
  std::string_view rest = text.substr(at);
  if (container_.kind() == Kind::kObject) {
    name_ = Inside(rest.substr(0, ValueBytes(rest)));
    rest.remove_prefix(name_.size() + 3);
  }
  slot_ = rest.substr(0, ValueBytes(rest));
  container_.work()->Charge(Work::kValueSteps, name_.size() + slot_.size());
  ++passed_;
  return true;
}

bool Children::NextMember() {
  if (!cursor_) LoadMembers();
  if (passed_ == members_.size()) return false;
  const Member& member = members_[passed_++];
  name_ = std::string_view(buffer_).substr(member.name, member.slot - member.name);
  slot_ = std::string_view(buffer_).substr(member.slot, member.end - member.slot);
  return true;
}

// The rows are in the order of their names.
void Children::LoadMembers() {
  OpenRows();
  const auto offset = [this] { return static_cast<uint32_t>(buffer_.size()); };
  while (members_.size() < size_) {
    cursor_->Next();
    std::string_view row = ReadRow(*cursor_, container_.work());
    container_.work()->Charge(Work::kSortSteps);
    Member& member = members_.emplace_back(Member{TakeOrder(&row), offset(), 0, 0});
    buffer_.append(cursor_->key().substr(container_.prefix().size() + 1));
    member.slot = offset();
    buffer_.append(row);
    member.end = offset();
    MemoryBudget::Require(buffer_.size() + members_.size() * sizeof(Member));
  }
  std::ranges::sort(members_, {}, &Member::order);
}

void Children::OpenRows() {
  cursor_ = container_.Open();
  first_rank_ = cursor_->rank() + 1;
  size_ = Head::Decode(cursor_->value()).size;
}

bool Children::MoveToRow(uint64_t index) {
  if (!cursor_) OpenRows();
  if (index >= size_) return false;
  if (index != passed_) container_.work()->Charge(Work::kRowReadSteps);
  cursor_->MoveTo(first_rank_ + index);
  slot_ = ReadRow(*cursor_, container_.work());
  passed_ = index + 1;
  return true;
}

bool Children::MoveTo(int64_t index) {
  if (container_.split() && !cursor_) OpenRows();
  if (index < 0) index += static_cast<int64_t>(cursor_ ? size_ : container_.Size());
  if (index < 0 && !container_.work()->KnownRules().clamps_indexes) return false;
  const auto wanted = static_cast<uint64_t>(std::max<int64_t>(index, 0));
  if (container_.split()) return MoveToRow(wanted);
  if (wanted + 1 < passed_) passed_ = 0;
  while (passed_ <= wanted) {
    if (!NextInline()) return false;
  }
  return true;
}

bool Children::Find(std::string_view name) {
  if (!container_.split()) {
    for (passed_ = 0; NextInline();) {
      if (name_ == name) return true;
    }
    return false;
  }
  const std::string key = ChildKey(container_.prefix(), name);
  container_.work()->Charge(Work::kRowReadSteps, key.size());
  if (!container_.storage_->tree.Get(key, &buffer_)) return false;
  container_.work()->Charge(0, buffer_.size());
  name_ = name;
  slot_ = buffer_;
  order_ = TakeOrder(&slot_);
  return true;
}

Value Children::value() const {
  if (!IsTag(slot_[0])) return {slot_, container_.work()};
  return {KindOfTag(slot_[0]), std::string(container_.prefix()).append(slot_.substr(1)),
          container_.storage_, container_.work()};
}

std::string_view Children::entry() const {
  if (container_.kind() == Kind::kArray) return slot_;
  return {name_.data() - 1, slot_.data() + slot_.size()};
}

bool Equal(const Value& a, const Value& b) {
  if (a.kind() != b.kind() || a.TextBytes() != b.TextBytes()) return false;
  if (!a.split() && !b.split()) return EqualTexts(a.text(), b.text(), a.work());
  return EqualTexts(a.Text(), b.Text(), a.work());
}

}  // namespace metastore::json

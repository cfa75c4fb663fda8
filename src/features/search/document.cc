#include "features/search/document.h"

#include <algorithm>

#include "features/search/arguments.h"
#include "features/search/terms.h"

namespace metastore::search {
namespace {

uint64_t TakeDue(std::string_view* bytes) {
  uint64_t due_ms = 0;
  CHECK_MSG(TakeVarint(bytes, &due_ms), "a row of an index is damaged");
  return due_ms;
}

std::string_view Trimmed(std::string_view text) {
  while (!text.empty() && IsSpace(text.front())) text.remove_prefix(1);
  while (!text.empty() && IsSpace(text.back())) text.remove_suffix(1);
  return text;
}

}  // namespace

std::optional<int64_t> Document::due_ms() const {
  std::string_view rest = bytes_;
  const uint64_t due_ms = TakeDue(&rest);
  return due_ms == 0 ? std::nullopt : std::optional(static_cast<int64_t>(due_ms));
}

std::string_view Document::fields() const {
  std::string_view rest = bytes_;
  TakeDue(&rest);
  return rest;
}

std::string_view Document::terms(size_t field) const {
  std::string_view rest = fields();
  for (; field > 0; --field) TakePart(&rest);
  return TakePart(&rest);
}

DocumentBuilder::DocumentBuilder(std::string_view key, std::optional<int64_t> due_ms)
    : key_bytes_(key.size()) {
  constexpr size_t kUsualBytes = 96;
  bytes_.reserve(kUsualBytes);
  PutVarint(&bytes_, static_cast<uint64_t>(due_ms.value_or(0)));
}

Status DocumentBuilder::AddTags(const Field& field, std::string_view text) {
  if (field.separator.empty()) return AddTag(field, text);
  for (;;) {
    const size_t end = text.find(field.separator[0]);
    RETURN_IF_ERROR(AddTag(field, Trimmed(text.substr(0, end))));
    if (end == std::string_view::npos) return Status::Ok();
    text.remove_prefix(end + 1);
  }
}

Status DocumentBuilder::AddTag(const Field& field, std::string_view tag) {
  if (tag.empty() && !field.Has(kIndexEmpty)) return Status::Ok();
  if (tag.size() > kMaxTagBytes) return Refusal("a tag is longer than {} bytes", kMaxTagBytes);
  return Add(TagTerm(field, tag));
}

Status DocumentBuilder::AddNumber(double number) { return Add(NumberTerm(number)); }

Status DocumentBuilder::Add(std::string term) {
  if (++values_ > kMaxDocumentValues) {
    return Refusal("the document has more than {} indexed values", kMaxDocumentValues);
  }
  posting_bytes_ += term.size() + key_bytes_;
  if (posting_bytes_ > kMaxDocumentBytes) {
    return Refusal("the indexed values, each with the key, exceed {} bytes", kMaxDocumentBytes);
  }
  if (first_.empty()) {
    first_ = std::move(term);
  } else if (term != first_) {
    others_.push_back(std::move(term));
  }
  return Status::Ok();
}

void DocumentBuilder::EndField() {
  std::string terms;
  if (!first_.empty()) PutBytes(&terms, first_);
  std::ranges::sort(others_);
  others_.erase(std::unique(others_.begin(), others_.end()), others_.end());
  for (const std::string& term : others_) PutBytes(&terms, term);
  PutBytes(&bytes_, terms);
  first_.clear();
  others_.clear();
}

}  // namespace metastore::search

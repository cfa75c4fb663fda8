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

bool Document::Has(Flag flag, const Definition& definition) const {
  std::string_view rest = fields();
  for (size_t i = 0; i < definition.fields.size(); ++i) TakePart(&rest);
  return !rest.empty() && (rest[0] & flag) != 0;
}

DocumentBuilder::DocumentBuilder(const Definition& definition, std::string_view key,
                                 std::optional<int64_t> due_ms)
    : definition_(definition),
      in_part_(definition.rules().indexes_in_part),
      key_bytes_(key.size()) {
  constexpr size_t kUsualBytes = 96;
  bytes_.reserve(kUsualBytes);
  PutVarint(&bytes_, static_cast<uint64_t>(due_ms.value_or(0)));
}

bool DocumentBuilder::AdmitsText(size_t bytes) {
  // Short values are always admitted, so that long ones cannot displace them.
  if (text_bytes_ + bytes > max_text_bytes() && (!in_part_ || bytes > kMaxTagBytes)) return false;
  text_bytes_ += bytes;
  return true;
}

Status DocumentBuilder::AddTags(std::string_view text) {
  const bool is_first = first_.empty() && sorted_by_.empty();
  const std::string& separator = field().separator;
  size_t tags = 0;
  for (std::string_view rest = text;; ++tags) {
    const size_t end = separator.empty() ? std::string_view::npos : rest.find(separator[0]);
    RETURN_IF_ERROR(AddTag(separator.empty() ? rest : Trimmed(rest.substr(0, end))));
    if (end == std::string_view::npos) break;
    rest.remove_prefix(end + 1);
  }
  if (is_first && !first_.empty() && definition_.rules().sorts_whole_values &&
      (tags > 0 || field().Has(kUnnormalized))) {
    std::string whole = TagTerm(text.substr(0, kMaxTagBytes),
                                field().Has(kUnnormalized) || field().Has(kCaseSensitive));
    if (whole != first_) sorted_by_ = SortTerm(std::move(whole));
    posting_bytes_ += sorted_by_.size();
  }
  return Status::Ok();
}

Status DocumentBuilder::AddTag(std::string_view tag) {
  if (tag.empty() && !field().Has(kIndexEmpty)) return Status::Ok();
  if (tag.size() > kMaxTagBytes && !in_part_) {
    return Refusal("a tag is longer than {} bytes", kMaxTagBytes);
  }
  return Add(TagTerm(field(), tag));
}

Status DocumentBuilder::AddNumber(double number) { return Add(NumberTerm(number)); }

Status DocumentBuilder::Add(std::string term) {
  if (!in_part_ && ++values_ > kMaxDocumentValues) {
    return Refusal("the document has more than {} indexed values", kMaxDocumentValues);
  }
  const bool is_new = term != first_ && !others_.contains(term);
  if (in_part_ && !is_new) return Status::Ok();
  const size_t bytes = term.size() + key_bytes_ + (in_part_ ? kPostingOverheadBytes : 0);
  // Each later field keeps a share of the limit, and its first value is always indexed.
  const size_t fields = definition_.fields.size();
  const size_t reserved = in_part_ ? (fields - 1 - field_) * (kMaxDocumentBytes / 2 / fields) : 0;
  if (posting_bytes_ + bytes + reserved > kMaxDocumentBytes && !(in_part_ && first_.empty())) {
    if (!omission_.empty()) return Status::Ok();
    return Omit(
        Refusal("the indexed values, each with the key, exceed {} bytes", kMaxDocumentBytes));
  }
  posting_bytes_ += bytes;
  if (first_.empty()) {
    first_ = std::move(term);
  } else if (is_new) {
    others_.insert(std::move(term));
  }
  return Status::Ok();
}

Status DocumentBuilder::Omit(Status reason) {
  if (!in_part_) return reason;
  if (omission_.empty()) {
    omission_ =
        fmt::format("field {} is indexed in part: {}", Quoted(field().name), reason.message());
  }
  return Status::Ok();
}

void DocumentBuilder::EndField() {
  std::string terms;
  if (!sorted_by_.empty()) PutBytes(&terms, sorted_by_);
  if (!first_.empty()) PutBytes(&terms, first_);
  for (const std::string& term : others_) PutBytes(&terms, term);
  PutBytes(&bytes_, terms);
  sorted_by_.clear();
  first_.clear();
  others_.clear();
  ++field_;
}

Document DocumentBuilder::Finish() {
  while (field_ < definition_.fields.size()) EndField();
  if (!omission_.empty()) bytes_.push_back(Document::kHasOmission);
  return Document(std::move(bytes_), std::move(omission_));
}

}  // namespace metastore::search

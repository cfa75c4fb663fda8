#include "features/search/document.h"

#include <xxhash.h>

#include <algorithm>

#include "base/memory_budget.h"
#include "features/search/arguments.h"
#include "features/search/terms.h"
#include "types/geo.h"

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

std::optional<int64_t> EarliestDeadline(const types::Header& header) {
  if (!header.deadline_ms) return header.field_deadline_ms;
  return std::min(*header.deadline_ms, header.field_deadline_ms.value_or(INT64_MAX));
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

void Document::SetSequence(uint64_t sequence) {
  bytes_.resize(bytes_.size() - sizeof(sequence));
  PutBig64(&bytes_, sequence);
}

DocumentBuilder::DocumentBuilder(const Definition& definition, std::string_view key,
                                 const types::Header& header, Content* content)
    : definition_(definition),
      in_part_(definition.rules().indexes_in_part),
      key_bytes_(key.size()),
      content_(content) {
  constexpr size_t kUsualBytes = 96;
  bytes_.reserve(kUsualBytes);
  PutVarint(&bytes_, static_cast<uint64_t>(EarliestDeadline(header).value_or(0)));
  if (header.field_deadline_ms && definition.rules().marks_field_expiry) {
    flags_ |= Document::kHasFieldExpiry;
  }
  if (definition.has_content()) hash_ = XXH3_64bits(key.data(), key.size());
  if (content != nullptr) content->values.assign(definition.fields.size(), {});
}

size_t DocumentBuilder::max_text_bytes() const {
  if (field().is_content()) return kMaxWordBytes;
  return in_part_ ? kMaxTextBytes : kMaxDocumentBytes;
}

bool DocumentBuilder::AdmitsText(size_t bytes) {
  if (field().type == FieldType::kVector) return true;
  size_t& admitted = field().is_content() ? word_bytes_ : text_bytes_;
  // Short values are admitted beyond the limit, so that long ones cannot displace them.
  const size_t spare = !in_part_ || bytes > kMaxTagBytes ? 0
                       : field().is_content()            ? kMaxWordBytes
                                                         : SIZE_MAX / 2;
  if (admitted + bytes > max_text_bytes() + spare) return false;
  admitted += bytes;
  return true;
}

Status DocumentBuilder::AddString(std::string value) {
  switch (field().type) {
    case FieldType::kTag:
      return AddTags(value);
    case FieldType::kGeo:
      return AddPoint(value);
    case FieldType::kVector:
      RETURN_IF_ERROR(field().vector.Check(value));
      [[fallthrough]];
    case FieldType::kText:
      AddContent(value, std::move(value));
      return Status::Ok();
    case FieldType::kNumeric:
      break;
  }
  double number = 0;
  if (!ParseDouble(value, &number)) return Refusal("the value is not a number");
  return AddNumber(number);
}

Status DocumentBuilder::AddVector(std::string_view source, std::string elements) {
  if (!first_.empty()) return OverLimit("several vectors in one field are not supported");
  AddContent(source, std::move(elements));
  return Status::Ok();
}

// The field's only term says whether its first value is empty, or sorts it.
void DocumentBuilder::AddContent(std::string_view source, std::string&& value) {
  if (first_.empty()) {
    const bool sorts =
        field().type == FieldType::kText && (field().Has(kSortable) || keeps_long_terms());
    first_ = TextTerm(field(), sorts || source.empty() ? source : "+", keeps_long_terms());
  }
  content_bytes_ += source.size();
  hash_ = XXH3_64bits_withSeed(source.data(), source.size(), hash_ + field_);
  if (content_ == nullptr) return;
  MemoryBudget::HoldElement(value.size());
  content_->values[field_].push_back(std::move(value));
}

Status DocumentBuilder::AddPoint(std::string_view text) {
  text = Trimmed(text);
  const size_t gap = std::min(text.find(','), text.rfind(' '));
  types::GeoPoint point;
  if (gap == std::string_view::npos ||
      !ParseDouble(Trimmed(text.substr(0, gap)), &point.longitude) ||
      !ParseDouble(Trimmed(text.substr(gap + 1)), &point.latitude) || !types::IsValid(point)) {
    return Refusal("the value is not a valid 'longitude,latitude'");
  }
  return AddNumber(static_cast<double>(types::EncodeGeo(point)));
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
    std::string whole =
        TagTerm(keeps_long_terms() ? text : text.substr(0, kMaxTagBytes),
                field().Has(kUnnormalized) || field().Has(kCaseSensitive), keeps_long_terms());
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
  return Add(TagTerm(tag, field().Has(kCaseSensitive), keeps_long_terms()));
}

Status DocumentBuilder::AddNumber(double number) { return Add(NumberTerm(number)); }

Status DocumentBuilder::Add(std::string term) {
  if (keeps_long_terms() && !first_.empty()) return Status::Ok();
  if (!in_part_ && ++values_ > kMaxDocumentValues) {
    return Refusal("the document has more than {} indexed values", kMaxDocumentValues);
  }
  const bool is_new = term != first_ && !others_.contains(term);
  if (in_part_ && !is_new) return Status::Ok();
  const size_t bytes = term.size() + key_bytes_ + (in_part_ ? kPostingOverheadBytes : 0);
  // Each later field keeps a share of the limit, and its first value is always indexed.
  const size_t fields = definition_.fields.size();
  const size_t reserved = in_part_ && !definition_.is_strict
                              ? (fields - 1 - field_) * (kMaxDocumentBytes / 2 / fields)
                              : 0;
  const size_t limit = definition_.is_strict ? kMaxStrictDocumentBytes : kMaxDocumentBytes;
  if (posting_bytes_ + bytes + reserved > limit && !(in_part_ && first_.empty())) {
    if (!omission_.empty()) return Status::Ok();
    return Omit(Refusal("the indexed values, each with the key, exceed {} bytes", limit));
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
  if (definition_.is_strict) return OverLimit("{}", reason.message());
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
  if (!omission_.empty()) flags_ |= Document::kHasOmission;
  const bool has_stamp = definition_.has_content();
  if (flags_ != 0 || has_stamp) bytes_.push_back(static_cast<char>(flags_));
  if (has_stamp) {
    PutBig64(&bytes_, hash_);
    PutBig64(&bytes_, 0);
  }
  return Document(std::move(bytes_), std::move(omission_));
}

}  // namespace metastore::search

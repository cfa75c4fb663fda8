#include "features/search/vector/codes.h"

#include <algorithm>
#include <cfloat>
#include <cmath>
#include <cstring>

namespace metastore::search {
namespace {

constexpr size_t kCacheLineBytes = 64;
constexpr size_t kMaxPrefetchedBytes = 1024;
constexpr size_t kCentreSamples = 255;
// Relative allowances for rounding, to a float and in sums of doubles.
constexpr double kFloatSlack = 2e-7;
constexpr double kSumSlack = 1e-11;

}  // namespace

void Codes::Prefetch(size_t row) const {
  const char* const code = rows_[row];
  const size_t bytes = std::min(rows_.width(), kMaxPrefetchedBytes);
  for (size_t at = 0; at < bytes; at += kCacheLineBytes) __builtin_prefetch(code + at);
}

void Codes::Normalize(Vector* vector) const {
  if (spec_.metric != Metric::kCosine) return;
  const double square = Dot(*vector, *vector);
  const double factor = square < DBL_MIN ? 0 : 1 / std::sqrt(square);
  for (double& element : *vector) element *= factor;
}

void Codes::Add(std::span<Added> vectors) {
  if (centre_ == nullptr && !vectors.empty()) {
    // The median, which a few outliers do not move.
    const std::span<Added> samples = vectors.first(std::min(vectors.size(), kCentreSamples));
    for (Added& sample : samples) Normalize(&sample.vector);
    Vector centre(spec_.padded_dimensions()), column(samples.size());
    const auto middle = column.begin() + std::ssize(column) / 2;
    for (size_t i = 0; i < spec_.dimensions; ++i) {
      for (size_t n = 0; n < samples.size(); ++n) column[n] = samples[n].vector[i];
      std::ranges::nth_element(column, middle);
      centre[i] = *middle;
    }
    centre_ = std::make_shared<const Vector>(std::move(centre));
  }
  for (Added& added : vectors) {
    Store(added.slot, CodeOf(std::move(added.vector), /*is_centred=*/true).data());
  }
}

void Codes::Store(uint32_t slot, const char* code) {
  while (first_free_ < size() && SlotOf(first_free_) != kFree) ++first_free_;
  if (first_free_ == size()) {
    rows_.Append(code);
    slots_.Append(&slot);
  } else {
    rows_.Overwrite(first_free_, code);
    slots_.Set(first_free_, &slot);
    --free_rows_;
  }
  Assign(slot, static_cast<uint32_t>(first_free_++));
}

void Codes::Assign(uint32_t slot, uint32_t row) {
  while (end_slot() < slot) rows_by_slot_.Append(&kNoRow);
  if (slot == end_slot()) {
    rows_by_slot_.Append(&row);
  } else {
    rows_by_slot_.Set(slot, &row);
  }
  largest_square_ = std::max(largest_square_, HeaderOf(rows_[row]).square);
}

void Codes::Swap(uint32_t a, uint32_t b) {
  const uint32_t of_a = SlotOf(a), of_b = SlotOf(b);
  slots_.Set(a, &of_b);
  slots_.Set(b, &of_a);
  Assign(of_b, a);
  Assign(of_a, b);
}

void Codes::Retire(uint32_t row) {
  rows_by_slot_.Set(SlotOf(row), &kNoRow);
  slots_.Set(row, &kRetired);
}

void Codes::FreeRetired() {
  first_free_ = free_rows_ = 0;
  for (size_t row = 0; row < size(); ++row) {
    if (SlotOf(row) == kRetired) slots_.Set(row, &kFree);
    if (SlotOf(row) == kFree) ++free_rows_;
  }
}

void Codes::RemoveSlots(const Bitmap& removed) {
  Rows kept(sizeof(uint32_t));
  for (size_t slot = 0; slot < end_slot(); ++slot) {
    const uint32_t row = RowOf(slot), moved_to = static_cast<uint32_t>(kept.size());
    CHECK(row == kNoRow || !removed[slot]);
    if (!removed[slot]) kept.Append(&row);
    if (row != kNoRow && moved_to != slot) slots_.Set(row, &moved_to);
  }
  rows_by_slot_ = std::move(kept);
}

bool Codes::Shrink() {
  const size_t end = rows_.WholeChunks(size() - free_rows_);
  if (end >= size()) return false;
  const size_t left_free = end - (size() - free_rows_);
  for (size_t row = end; row < size(); ++row) {
    if (SlotOf(row) != kFree) Store(SlotOf(row), rows_[row]);
  }
  Rows slots(slots_.width());
  for (size_t row = 0; row < end; ++row) slots.Append(slots_[row]);
  slots_ = std::move(slots);
  rows_.Truncate(end);
  free_rows_ = left_free;
  first_free_ = 0;
  if (end == 0) centre_.reset();
  return true;
}

// An inner product that is derived from a distance has an error in proportion to the square of the
// longer vector. So unless the lengths are alike, the product is computed directly.
Codes::Query Codes::Encode(Vector vector) const {
  const double square = Dot(vector, vector);
  const bool is_centred = spec_.metric != Metric::kInnerProduct ||
                          (square <= 2 * largest_square_ && largest_square_ <= 2 * square);
  return {CodeOf(std::move(vector), is_centred), is_centred};
}

std::string Codes::CodeOf(Vector vector, bool is_centred) const {
  Normalize(&vector);
  Header header = {0, 0, 0, Dot(vector, is_centred ? vector : *centre_)};
  for (size_t i = 0; i < vector.size(); ++i) {
    if (is_centred) vector[i] -= (*centre_)[i];
    header.scale = std::max(header.scale, std::abs(vector[i]));
  }
  header.scale /= INT8_MAX;
  const double factor = header.scale < DBL_MIN ? 0 : 1 / header.scale;
  std::string code(rows_.width(), '\0');
  auto* const elements = reinterpret_cast<int8_t*>(code.data() + sizeof(header));
  for (size_t i = 0; i < vector.size(); ++i) {
    elements[i] = static_cast<int8_t>(vector[i] * factor + std::copysign(0.5, vector[i]));
    vector[i] -= elements[i] * header.scale;
  }
  header.code_square =
      header.scale * header.scale * kernels_->dot_codes(elements, elements, vector.size());
  header.error = std::sqrt(Dot(vector, vector));
  std::memcpy(code.data(), &header, sizeof(header));
  return code;
}

Codes::Header Codes::HeaderOf(const char* code) {
  Header header;
  std::memcpy(&header, code, sizeof(header));
  return header;
}

double Codes::Product(const char* a, const char* b) const {
  return HeaderOf(a).scale * HeaderOf(b).scale *
         kernels_->dot_codes(reinterpret_cast<const int8_t*>(a + sizeof(Header)),
                             reinterpret_cast<const int8_t*>(b + sizeof(Header)),
                             rows_.width() - sizeof(Header));
}

double Codes::SquaredGap(const char* a, const char* b) const {
  return HeaderOf(a).code_square + HeaderOf(b).code_square - 2 * Product(a, b);
}

double Codes::LinkLength(size_t a, size_t b) const {
  const double square = SquaredGap(rows_[a], rows_[b]);
  if (spec_.metric != Metric::kInnerProduct) return square;
  return square - HeaderOf(rows_[a]).square - HeaderOf(rows_[b]).square;
}

Codes::Gap Codes::Between(const Query& query, size_t row) const {
  const Header x = HeaderOf(query.code.data()), y = HeaderOf(rows_[row]);
  const double product = Product(query.code.data(), rows_[row]);
  Gap gap = {};
  if (query.is_centred) {
    const double squares = x.code_square + y.code_square;
    gap.estimate = squares - 2 * product;
    // By the triangle inequality.
    const double least =
        std::sqrt(std::max(gap.estimate - kSumSlack * squares, 0.0)) - x.error - y.error;
    gap.bound = least > 0 ? least * least : 0;
    if (spec_.metric != Metric::kL2) {
      // Twice the product of two vectors is the sum of their squares less their squared distance.
      const double base = 1 - (x.square + y.square) / 2;
      gap = {base + gap.estimate / 2, base + gap.bound / 2 - kSumSlack * (1 + x.square + y.square)};
    }
  } else {
    // By the inequality of Cauchy and Schwarz.
    const double a = std::sqrt(x.code_square) + x.error, b = std::sqrt(y.code_square);
    gap.estimate = 1 - x.square - product;
    gap.bound =
        gap.estimate - a * y.error - b * x.error - kSumSlack * (1 + a * (b + std::sqrt(y.square)));
  }
  gap.bound -= kFloatSlack * std::abs(gap.bound) + FLT_MIN;
  return gap;
}

void Codes::Save(const Output& out) const {
  rows_.Save(out);
  slots_.Save(out);
  if (size() > 0)
    out({reinterpret_cast<const char*>(centre_->data()), centre_->size() * sizeof(double)});
}

void Codes::Load(std::string_view* in) {
  rows_.Load(in);
  slots_.Load(in);
  for (uint32_t row = 0; row < size(); ++row) {
    if (SlotOf(row) < kRetired) Assign(SlotOf(row), row);
  }
  FreeRetired();
  if (size() == 0) return;
  Vector centre(spec_.padded_dimensions());
  const std::string_view bytes = LoadBytes(in, centre.size() * sizeof(double));
  std::memcpy(centre.data(), bytes.data(), bytes.size());
  centre_ = std::make_shared<const Vector>(std::move(centre));
}

}  // namespace metastore::search

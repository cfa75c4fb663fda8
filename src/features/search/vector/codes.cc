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
    rows_.Append(Encode(std::move(added.vector)).data());
    slots_.Append(&added.slot);
  }
}

std::string Codes::Encode(Vector vector) const {
  Normalize(&vector);
  Header header = {0, 0, 0, Dot(vector, vector)};
  for (size_t i = 0; i < vector.size(); ++i) {
    vector[i] -= (*centre_)[i];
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

Codes::Gap Codes::Between(const char* a, const char* b) const {
  Header x, y;
  std::memcpy(&x, a, sizeof(x));
  std::memcpy(&y, b, sizeof(y));
  const int32_t dot = kernels_->dot_codes(reinterpret_cast<const int8_t*>(a + sizeof(x)),
                                          reinterpret_cast<const int8_t*>(b + sizeof(y)),
                                          rows_.width() - sizeof(Header));
  const double squares = x.code_square + y.code_square;
  Gap gap = {squares - 2 * x.scale * y.scale * dot, 0};
  // By the triangle inequality.
  const double least =
      std::sqrt(std::max(gap.estimate - kSumSlack * squares, 0.0)) - x.error - y.error;
  gap.bound = least > 0 ? least * least : 0;
  if (spec_.metric != Metric::kL2) {
    // Twice the product of two vectors is the sum of their squares less their squared distance.
    const double base = 1 - (x.square + y.square) / 2;
    gap = {base + gap.estimate / 2, base + gap.bound / 2 - kSumSlack * (1 + x.square + y.square)};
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
  if (size() == 0) return;
  Vector centre(spec_.padded_dimensions());
  const std::string_view bytes = LoadBytes(in, centre.size() * sizeof(double));
  std::memcpy(centre.data(), bytes.data(), bytes.size());
  centre_ = std::make_shared<const Vector>(std::move(centre));
}

}  // namespace metastore::search

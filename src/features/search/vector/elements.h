// VectorSpec: the options of a VECTOR field, and the little-endian elements of its values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace metastore::search {

// Constants of the state machine.
inline constexpr uint32_t kMaxDimensions = 32768;
inline constexpr uint32_t kMinLinks = 2;
inline constexpr uint32_t kMaxLinks = 512;
inline constexpr uint32_t kMaxEf = 4096;
// No sum of squares of such elements overflows.
inline constexpr double kMaxElement = 1e100;

// The numbers of these two are stored.
enum class Element : uint8_t { kFloat32, kFloat64, kFloat16, kBfloat16, kInt8, kUint8 };
enum class Metric : uint8_t { kL2, kInnerProduct, kCosine };

inline constexpr std::string_view kElementNames[] = {"FLOAT32",  "FLOAT64", "FLOAT16",
                                                     "BFLOAT16", "INT8",    "UINT8"};
inline constexpr std::string_view kMetricNames[] = {"L2", "IP", "COSINE"};
inline std::string_view NameOf(Element element) { return kElementNames[static_cast<int>(element)]; }
inline std::string_view NameOf(Metric metric) { return kMetricNames[static_cast<int>(metric)]; }

// A decoded value, followed by zeros up to a multiple of kLanes.
using Vector = std::vector<double>;
inline constexpr size_t kLanes = 32;

struct VectorSpec {
  bool Take(std::string_view* stored);
  void AppendTo(std::string* out) const;
  bool operator==(const VectorSpec&) const = default;

  size_t bytes() const;
  size_t padded_dimensions() const { return (dimensions + kLanes - 1) / kLanes * kLanes; }
  bool has_fractions() const { return element < Element::kInt8; }
  // An error says what is wrong with the value.
  Status Check(std::string_view value) const;
  // Rounds the number to an element. False if it is out of range.
  bool Append(double number, std::string* value) const;
  // The value has passed Check.
  Vector Decode(std::string_view value) const;

  bool is_hnsw = false;
  Element element = Element::kFloat32;
  Metric metric = Metric::kL2;
  uint32_t dimensions = 0;
  uint32_t m = 16;
  uint32_t ef_construction = 200;
  uint32_t ef_runtime = 10;
};

}  // namespace metastore::search

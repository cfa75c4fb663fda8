// In a record:
//   shape := options:varint expansion:varint layer*
//   layer := capacity:varint items:varint hashes:varint bytes:varint error:be64 bits_per_item:be64
//
// In BF.SCANDUMP, all little-endian:
//   header := items:u64 layers:u32 options:u32 expansion:u32 layer*
//   layer  := bytes:u64 bits:u64 items:u64 error:f64 bits_per_item:f64 hashes:u32 capacity:u64 0:u8
#include "features/bloom/shape.h"

#include <algorithm>
#include <bit>
#include <cmath>

#include "base/algorithms/elementary.h"
#include "base/coding.h"
#include "rdb/input.h"

namespace metastore::bloom {
namespace {

// Redis's filters are defined by these roundings.
constexpr double kLn2 = 0.693147180559945;
constexpr double kLn2Squared = 0.480453013918201;

// Both mean 64-bit hashes, and sizes that are not rounded to a power of two.
constexpr uint64_t kScalingOptions = 5;
constexpr uint64_t kNonScalingOptions = 13;

constexpr uint64_t kWordBytes = 8;

Status MoreThan(uint64_t limit, std::string_view what) {
  return Status::InvalidArgument("more than " + std::to_string(limit) + " " + std::string(what));
}

Status TooManyLayers() { return MoreThan(kMaxLayers, "layers"); }
Status TooManyHashes() { return MoreThan(kMaxHashes, "hash functions"); }
Status TooManyItems() { return MoreThan(kMaxCapacity, "items in one layer"); }
Status Truncated() { return Status::Corruption("a truncated header"); }

void PutLittle(std::string* out, size_t width, uint64_t value) {
  for (size_t i = 0; i < width; ++i) out->push_back(static_cast<char>(value >> (8 * i)));
}

Status TakeDumpedLayer(rdb::Input& in, Shape* shape) {
  Layer layer;
  uint64_t bytes = 0, bits = 0, error = 0, bits_per_item = 0, power_of_two = 0;
  if (!in.Little(8, &bytes) || !in.Little(8, &bits) || !in.Little(8, &layer.items) ||
      !in.Little(8, &error) || !in.Little(8, &bits_per_item) || !in.Little(4, &layer.hashes) ||
      !in.Little(8, &layer.capacity) || !in.Little(1, &power_of_two)) {
    return Truncated();
  }
  if (bits / 8 != bytes) return Status::Corruption("a wrong number of bits");
  layer.error = std::bit_cast<double>(error);
  layer.bits_per_item = std::bit_cast<double>(bits_per_item);
  return shape->AppendForeign(layer, bits, power_of_two);
}

}  // namespace

Result<Shape> Shape::Begin(uint64_t options, uint64_t expansion, uint64_t layers) {
  if (options != kScalingOptions && options != kNonScalingOptions) {
    return Status::InvalidArgument("the options " + std::to_string(options));
  }
  if (expansion > kMaxExpansion) {
    return Status::InvalidArgument("an expansion above " + std::to_string(kMaxExpansion));
  }
  if (layers == 0) return Status::Corruption("no layers");
  if (layers > kMaxLayers) return TooManyLayers();
  Shape shape;
  shape.layers_.reserve(layers);
  shape.scaling_ = options == kScalingOptions;
  shape.expansion_ = expansion;
  if (shape.scaling_ && expansion == 0) return Status::Corruption("an expansion of 0");
  return shape;
}

Result<Shape> Shape::Create(const Parameters& parameters) {
  const bool scaling = parameters.scaling && parameters.expansion != 0;
  Result<Shape> shape =
      Begin(scaling ? kScalingOptions : kNonScalingOptions, parameters.expansion, 1);
  if (!shape.ok()) return shape;
  // The errors of all layers add up to less than twice that of the first.
  RETURN_IF_ERROR(
      shape->AppendFor(parameters.capacity, scaling ? parameters.error / 2 : parameters.error));
  return shape;
}

Result<Shape> Shape::Take(std::string_view* bytes, uint64_t layers) {
  uint64_t options = 0, expansion = 0;
  if (!TakeVarint(bytes, &options) || !TakeVarint(bytes, &expansion)) return Truncated();
  Result<Shape> shape = Begin(options, expansion, layers);
  if (!shape.ok()) return shape;
  for (; layers > 0; --layers) {
    Layer layer;
    uint64_t error = 0, bits_per_item = 0;
    if (!TakeVarint(bytes, &layer.capacity) || !TakeVarint(bytes, &layer.items) ||
        !TakeVarint(bytes, &layer.hashes) || !TakeVarint(bytes, &layer.bytes) ||
        !TakeBig64(bytes, &error) || !TakeBig64(bytes, &bits_per_item)) {
      return Truncated();
    }
    layer.error = std::bit_cast<double>(error);
    layer.bits_per_item = std::bit_cast<double>(bits_per_item);
    RETURN_IF_ERROR(shape->Append(layer));
  }
  return shape;
}

void Shape::AppendTo(std::string* out) const {
  constexpr size_t kLayerBytes = 40;
  out->reserve(out->size() + kLayerBytes * layers_.size());
  PutVarint(out, options());
  PutVarint(out, expansion_);
  for (const Layer& layer : layers_) {
    for (const uint64_t number : {layer.capacity, layer.items, layer.hashes, layer.bytes}) {
      PutVarint(out, number);
    }
    PutBig64(out, std::bit_cast<uint64_t>(layer.error));
    PutBig64(out, std::bit_cast<uint64_t>(layer.bits_per_item));
  }
}

Result<Shape> Shape::ParseDumpHeader(std::string_view header) {
  rdb::Input in(header);
  uint64_t items = 0, layers = 0, options = 0, expansion = 0;
  if (!in.Little(8, &items) || !in.Little(4, &layers) || !in.Little(4, &options) ||
      !in.Little(4, &expansion)) {
    return Truncated();
  }
  Result<Shape> shape = Begin(options, expansion, layers);
  if (!shape.ok()) return shape;
  for (; layers > 0; --layers) RETURN_IF_ERROR(TakeDumpedLayer(in, &*shape));
  if (in.left() != 0) return Status::Corruption("bytes after its header");
  RETURN_IF_ERROR(shape->CheckItems(items));
  return shape;
}

std::string Shape::DumpHeader() const {
  std::string header;
  PutLittle(&header, 8, items());
  for (const uint64_t number : {uint64_t{layers_.size()}, options(), expansion_}) {
    PutLittle(&header, 4, number);
  }
  for (const Layer& layer : layers_) {
    for (const uint64_t number :
         {layer.bytes, layer.bits(), layer.items, std::bit_cast<uint64_t>(layer.error),
          std::bit_cast<uint64_t>(layer.bits_per_item)}) {
      PutLittle(&header, 8, number);
    }
    PutLittle(&header, 4, layer.hashes);
    PutLittle(&header, 8, layer.capacity);
    PutLittle(&header, 1, 0);
  }
  return header;
}

Status Shape::Append(Layer layer) {
  // The comparisons of doubles also refuse NaN.
  const bool valid = layer.capacity > 0 && layer.hashes > 0 && layer.bytes > 0 &&
                     layer.bytes % kWordBytes == 0 && layer.error > 0 && layer.error < 1 &&
                     layer.bits_per_item > 0 && std::isfinite(layer.bits_per_item);
  if (!valid) return Status::Corruption("an invalid layer");
  if (layers_.size() == kMaxLayers) return TooManyLayers();
  if (layer.capacity > kMaxCapacity || layer.items > kMaxCapacity) return TooManyItems();
  if (layer.hashes > kMaxHashes) return TooManyHashes();
  layer.offset = bytes();
  if (layer.bytes > kMaxFilterBytes - layer.offset) return MoreThan(kMaxFilterBytes, "bytes");
  layers_.push_back(layer);
  return Status::Ok();
}

Status Shape::Grow() {
  CHECK(scaling_);
  return AppendFor(layers_.back().capacity * expansion_, layers_.back().error / 2);
}

Status Shape::AppendFor(uint64_t capacity, double error) {
  // These two checks keep the casts below in range. Halving can underflow to 0.
  if (capacity > kMaxCapacity) return TooManyItems();
  if (error == 0) return TooManyHashes();
  Layer layer{.capacity = capacity, .error = error};
  layer.bits_per_item = -Logarithm(error) / kLn2Squared;
  layer.hashes = static_cast<uint64_t>(std::ceil(kLn2 * layer.bits_per_item));
  const auto bits = static_cast<uint64_t>(static_cast<double>(capacity) * layer.bits_per_item);
  layer.bytes = (bits + 8 * kWordBytes - 1) / (8 * kWordBytes) * kWordBytes;
  return Append(layer);
}

Status Shape::AppendForeign(Layer layer, uint64_t bits, uint64_t power_of_two) {
  if (power_of_two != 0) return Status::InvalidArgument("a size rounded to a power of two");
  if (bits % 8 != 0) return Status::Corruption("a wrong number of bits");
  layer.bytes = bits / 8;
  return Append(layer);
}

Status Shape::CheckItems(uint64_t total) const {
  return items() == total ? Status::Ok() : Status::Corruption("a wrong number of items");
}

Status Shape::SetLastItems(uint64_t items) {
  if (items > kMaxCapacity) return TooManyItems();
  layers_.back().items = items;
  return Status::Ok();
}

const Layer* Shape::LayerAt(uint64_t offset) const {
  const auto layer = std::ranges::upper_bound(layers_, offset, {}, &Layer::end);
  return layer == layers_.end() ? nullptr : &*layer;
}

uint64_t Shape::options() const { return scaling_ ? kScalingOptions : kNonScalingOptions; }

uint64_t Shape::Sum(uint64_t Layer::*field) const {
  uint64_t sum = 0;
  for (const Layer& layer : layers_) sum += layer.*field;
  return sum;
}

}  // namespace metastore::bloom

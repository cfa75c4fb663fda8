// Shape: everything about a Bloom filter except its bits. A filter is a chain of layers, and gets a
// larger one whenever the last is full. The layers' bitmaps follow each other in one range of
// bytes.
//
// Sizes and probes follow Redis exactly, so that either server can continue the other's filters.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/murmur.h"
#include "base/status.h"

namespace metastore::bloom {

// Constants of the state machine.
inline constexpr uint64_t kMaxCapacity = uint64_t{1} << 40;  // of one layer
inline constexpr uint64_t kMaxExpansion = 32768;
inline constexpr uint64_t kMaxLayers = 256;
inline constexpr uint64_t kMaxHashes = 512;
inline constexpr uint64_t kMaxFilterBytes = uint64_t{8} << 30;

struct Parameters {
  double error = 0.01;  // above 0 and below 1
  uint64_t capacity = 100;
  uint64_t expansion = 2;
  bool scaling = true;
};

struct Layer {
  uint64_t capacity = 0;
  uint64_t items = 0;
  uint64_t hashes = 0;
  uint64_t bytes = 0;
  double error = 0;
  double bits_per_item = 0;
  uint64_t offset = 0;  // of its first byte; Shape sets it

  uint64_t bits() const { return bytes * 8; }
  uint64_t end() const { return offset + bytes; }
  bool full() const { return items >= capacity; }
};

class ItemHash {
 public:
  ItemHash() = default;
  explicit ItemHash(std::string_view item)
      : first_(MurmurHash64A(item, kSeed)), step_(MurmurHash64A(item, first_)) {}

  // Counts from the start of the filter. `probe` is below the layer's number of hashes.
  uint64_t Bit(const Layer& layer, uint64_t probe) const {
    return layer.offset * 8 + (first_ + probe * step_) % layer.bits();
  }

 private:
  static constexpr uint64_t kSeed = 0xc6a4a7935bd1e995;

  uint64_t first_ = 0;
  uint64_t step_ = 0;
};

// Functions that fail leave the shape as it was. They return kCorruption for values that no filter
// has, and kInvalidArgument for those above a limit. The message is a noun phrase that can follow
// "a Bloom filter with".
class Shape {
 public:
  // It has no layers.
  Shape() = default;
  static Result<Shape> Create(const Parameters& parameters);

  // The form in a record. Take cuts it off the front of *bytes.
  static Result<Shape> Take(std::string_view* bytes, uint64_t layers);
  void AppendTo(std::string* out) const;
  // The form in the first chunk of BF.SCANDUMP.
  static Result<Shape> ParseDumpHeader(std::string_view header);
  std::string DumpHeader() const;

  // These take the fields of Redis's formats. After Begin, the caller appends so many layers.
  static Result<Shape> Begin(uint64_t options, uint64_t expansion, uint64_t layers);
  Status AppendForeign(Layer layer, uint64_t bits, uint64_t power_of_two);
  Status SetLastItems(uint64_t items);
  Status CheckItems(uint64_t total) const;

  // Appends the layer that follows a full one. The filter must be scaling.
  Status Grow();
  // Adds to the items of the last layer.
  void CountItem() { ++layers_.back().items; }

  const std::vector<Layer>& layers() const { return layers_; }
  // Null if the offset is beyond the last layer.
  const Layer* LayerAt(uint64_t offset) const;
  bool scaling() const { return scaling_; }
  uint64_t options() const;
  uint64_t expansion() const { return expansion_; }
  uint64_t bytes() const { return layers_.empty() ? 0 : layers_.back().end(); }
  uint64_t items() const { return Sum(&Layer::items); }
  uint64_t capacity() const { return Sum(&Layer::capacity); }

 private:
  Status Append(Layer layer);
  Status AppendFor(uint64_t capacity, double error);
  uint64_t Sum(uint64_t Layer::*field) const;

  bool scaling_ = true;
  uint64_t expansion_ = 0;
  std::vector<Layer> layers_;
};

}  // namespace metastore::bloom

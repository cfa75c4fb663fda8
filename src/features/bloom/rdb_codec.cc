// The RDB form of a Bloom filter, which is version 4 of Redis's:
//
//   fields := items layers options expansion layer*
//   layer  := capacity error:double hashes bits_per_item:double bits 0 bitmap:string items
//
// The layers' sizes come between their bitmaps, so an arriving filter grows layer by layer:
//
//   element := 's' header                     as in BF.SCANDUMP; replaces the shape so far
//            | 'b' offset:varint bytes        a part of a bitmap; parts of zeros are left out
#include <algorithm>
#include <string>
#include <utility>

#include "base/coding.h"
#include "features/bloom/filter.h"
#include "features/bloom/module.h"
#include "rdb/module_codec.h"

namespace metastore::bloom {
namespace {

constexpr uint16_t kRdbVersion = 4;
constexpr char kShapeTag = 's';
constexpr char kBitsTag = 'b';

// Reports a failure of Shape, and returns false for it.
bool Accept(const Status& status, rdb::ModuleReader& in) {
  if (status.ok()) return true;
  if (status.code() == Code::kInvalidArgument) return in.Unsupported("with " + status.message());
  return in.Fail("a Bloom filter with " + status.message());
}

bool AddShape(const Shape& shape, rdb::ModuleReader& in) {
  return in.Add(kShapeTag + shape.DumpHeader());
}

bool ReadBitmap(const Layer& layer, rdb::Input& body, rdb::ModuleReader& in) {
  if (body.left() != layer.bytes) return in.Fail("a Bloom filter with a bitmap of the wrong size");
  std::string_view part;
  for (uint64_t offset = layer.offset; offset < layer.end(); offset += part.size()) {
    // Parts end where leaves do, so that no leaf is written twice.
    const uint64_t size = rdb::kModuleElementBytes - offset % kLeafBytes;
    if (!body.Take(std::min(size, layer.end() - offset), &part)) return false;
    if (AllZero(part)) continue;
    std::string element(1, kBitsTag);
    PutVarint(&element, offset);
    if (!in.Add(element.append(part))) return false;
  }
  return true;
}

bool ReadLayer(rdb::ModuleReader& in, Shape* shape) {
  Layer layer;
  uint64_t bits = 0, power_of_two = 0, items = 0;
  if (!in.Unsigned(&layer.capacity) || !in.Double(&layer.error) || !in.Unsigned(&layer.hashes) ||
      !in.Double(&layer.bits_per_item) || !in.Unsigned(&bits) || !in.Unsigned(&power_of_two)) {
    return false;
  }
  return Accept(shape->AppendForeign(layer, bits, power_of_two), in) && AddShape(*shape, in) &&
         in.String(
             [&](rdb::Input& body) { return ReadBitmap(shape->layers().back(), body, in); }) &&
         in.Unsigned(&items) && Accept(shape->SetLastItems(items), in);
}

bool StoreElement(std::string_view element, WritableFilter& filter) {
  uint8_t tag = 0;
  if (!TakeByte(&element, &tag)) return false;
  const uint64_t size = filter.shape().bytes();
  if (tag == kShapeTag) {
    Result<Shape> shape = Shape::ParseDumpHeader(element);
    if (!shape.ok() || shape->bytes() < size) return false;
    filter.Reshape(std::move(*shape));
    return true;
  }
  uint64_t offset = 0;
  if (tag != kBitsTag || !TakeVarint(&element, &offset) || offset >= size ||
      element.size() > size - offset) {
    return false;
  }
  filter.Write(offset, element);
  return true;
}

bool WriteLayer(const Filter& filter, const Layer& layer, rdb::ModuleWriter& out) {
  out.Unsigned(layer.capacity);
  out.Double(layer.error);
  out.Unsigned(layer.hashes);
  out.Double(layer.bits_per_item);
  out.Unsigned(layer.bits());
  out.Unsigned(0);
  out.BeginString(layer.bytes);
  for (uint64_t offset = layer.offset; offset < layer.end(); offset += rdb::kModuleElementBytes) {
    const uint64_t size = std::min(rdb::kModuleElementBytes, layer.end() - offset);
    if (!out.Append(filter.Read(offset, size))) return false;
  }
  out.Unsigned(layer.items);
  return true;
}

class Codec final : public rdb::ModuleCodec {
 public:
  bool Read(uint16_t version, rdb::ModuleReader& in) const override {
    if (version != kRdbVersion) return in.Unsupported("in version " + std::to_string(version));
    uint64_t items = 0, layers = 0, options = 0, expansion = 0;
    if (!in.Unsigned(&items) || !in.Unsigned(&layers) || !in.Unsigned(&options) ||
        !in.Unsigned(&expansion)) {
      return false;
    }
    Result<Shape> shape = Shape::Begin(options, expansion, layers);
    if (!Accept(shape.status(), in)) return false;
    for (; layers > 0; --layers) {
      if (!ReadLayer(in, &*shape)) return false;
    }
    return Accept(shape->CheckItems(items), in) && AddShape(*shape, in);
  }

  bool Store(engine::Txn& txn, int db, std::string_view key,
             const rdb::Piece& piece) const override {
    Result<WritableFilter> filter = WritableFilter::Open(txn, db, key);
    if (!filter.ok()) return false;
    for (const std::string_view element : piece.elements) {
      if (!StoreElement(element, *filter)) return false;
    }
    filter->Save();
    return filter->exists();
  }

  uint16_t written_version() const override { return kRdbVersion; }

  void Write(const engine::View& view, const types::Record& record,
             rdb::ModuleWriter& out) const override {
    const Filter filter(view, record);
    const Shape& shape = filter.shape();
    out.Unsigned(shape.items());
    out.Unsigned(shape.layers().size());
    out.Unsigned(shape.options());
    out.Unsigned(shape.expansion());
    for (const Layer& layer : shape.layers()) {
      if (!WriteLayer(filter, layer, out)) return;
    }
  }
};

}  // namespace

const rdb::ModuleCodec& BloomCodec() {
  static const auto* const codec = new Codec;
  return *codec;
}

}  // namespace metastore::bloom

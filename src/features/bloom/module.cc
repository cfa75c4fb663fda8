#include "features/bloom/module.h"

#include <string>

#include "base/coding.h"
#include "features/bloom/filter.h"
#include "types/core/module_type.h"

namespace metastore::bloom {
namespace {

class BloomType final : public types::ModuleType {
 public:
  types::Type type() const override { return kBloomType; }
  std::string_view name() const override { return "MBbloom--"; }
  types::Outline OutlineOf(const types::Record& record) const override {
    std::string_view rest = record.payload();
    const types::CollectionHeader header = types::CollectionHeader::Take(&rest);
    return {"bf.info", StoredShape(header, rest).items(), "items"};
  }

  // Zeros are left out, so the work follows what is stored.
  void Digest(const engine::View& view, const types::Record& record,
              const std::function<void(std::string_view part)>& add) const override {
    const Filter filter(view, record);
    add(filter.shape().DumpHeader());
    std::string part;
    filter.ForEachSetRow([&](uint64_t offset, std::string_view row) {
      PutBig64(&part, offset);
      if (part.append(row).size() < kLeafBytes) return;
      add(part);
      part.clear();
    });
    add(part);
  }

  Status Check(const engine::View& view, const types::CollectionHeader& header,
               std::string_view rest) const override {
    const Result<Shape> shape = Shape::Take(&rest, header.count);
    if (!shape.ok()) return Status::Corruption("a Bloom filter with " + shape.status().message());
    const bool packed = shape->bytes() <= types::kMaxPackedBytes;
    if ((header.traits & ~kListed) != 0 || header.spread() == packed || header.unpaged() ||
        rest.size() != (packed ? shape->bytes() : 0)) {
      return Status::Corruption("a Bloom filter whose form does not match its size");
    }
    return packed ? Status::Ok() : PagesOf(view, header).Check(shape->bytes());
  }
};

}  // namespace

commands::Module BloomModule() {
  static const auto* const type = new BloomType;
  return {"bf", BloomCommands(), type, &BloomCodec()};
}

}  // namespace metastore::bloom

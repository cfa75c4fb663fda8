// A Bloom filter in a key. While its bits fit kMaxPackedBytes they are packed in the record, and
// after that they are in BitPages.
//
//   payload := CollectionHeader shape [bits]       the header counts layers; for `shape` see
//   shape.cc
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "features/bloom/bit_pages.h"
#include "features/bloom/shape.h"
#include "types/core/collection.h"

namespace metastore::bloom {

inline constexpr types::Type kBloomType{9};
// The trait of a filter whose BitPages are listed. From state machine 11, a filter gets it if it
// has kMinListedBytes when it leaves its record. A constant of the state machine.
inline constexpr uint8_t kListed = 0x02;
inline constexpr uint64_t kMinListedBytes = 256 << 20;

inline BitPages PagesOf(const engine::View& view, const types::CollectionHeader& header) {
  return {view, header.id, header.traits == kListed};
}

// The shape in the record of a filter that is known to be sound.
Shape StoredShape(const types::CollectionHeader& header, std::string_view rest);

class Filter : public types::FoundCollection {
 public:
  // kNotFound, kWrongType.
  static Result<Filter> Find(const engine::View& view, int db, std::string_view key);
  Filter(const engine::View& view, types::Record record);

  const Shape& shape() const { return shape_; }
  bool Contains(std::string_view item);
  // How many bits this object has tested.
  uint64_t probes() const { return probes_; }

  // The range must be within the filter.
  std::string Read(uint64_t offset, uint64_t size) const;
  // Visits the runs of kRowBytes that are not all zeros. The last run of a filter may be shorter.
  void ForEachSetRow(const BitPages::VisitRow& visit) const;

 private:
  std::string_view packed() const;

  Shape shape_;
  uint64_t probes_ = 0;
};

class WritableFilter {
 public:
  // kWrongType. An absent key gives a filter that does not exist until Reshape.
  static Result<WritableFilter> Open(engine::Txn& txn, int db, std::string_view key);

  bool exists() const { return !shape_.layers().empty(); }
  const Shape& shape() const { return shape_; }
  const types::CollectionHeader& header() const { return collection_.header(); }
  // The new shape must have at least as many bytes. The bits that it adds are zeros.
  void Reshape(Shape shape);

  // Whether the item is new. It fails, with an error for the client and no effect, if the last
  // layer is full and no other can follow.
  Result<bool> Add(std::string_view item);
  // How many bits this object has tested or set.
  uint64_t probes() const { return probes_; }
  // The range must be within the filter.
  void Write(uint64_t offset, std::string_view bytes);

  // Writes the record if anything has changed. Call it once, at the end.
  void Save();

 private:
  explicit WritableFilter(types::WritableCollection collection);
  WritableBitPages Pages() const {
    return {collection_.txn(), header().id, header().traits == kListed};
  }
  Status Grow();
  // False if all were set already.
  bool SetBits(const Layer& layer, const ItemHash& hash);

  types::WritableCollection collection_;
  Shape shape_;
  std::string packed_;
  uint64_t probes_ = 0;
  bool changed_ = false;
};

}  // namespace metastore::bloom

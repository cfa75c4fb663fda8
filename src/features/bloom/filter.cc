#include "features/bloom/filter.h"

#include <span>
#include <utility>

#include "base/check.h"
#include "commands/core/errors.h"

namespace metastore::bloom {
namespace {

// The bits of a filter in either form. It adds those that it tests to *probes.
class Prober {
 public:
  Prober(const engine::View& view, const types::CollectionHeader& header, std::string_view packed,
         uint64_t* probes)
      : view_(view), header_(header), packed_(packed), probes_(*probes) {}

  // The newest layer is the largest, so the search starts there.
  bool AnyContains(std::span<const Layer> layers, const ItemHash& hash) const {
    for (size_t i = layers.size(); i-- > 0;) {
      if (Contains(layers[i], hash)) return true;
    }
    return false;
  }

 private:
  bool Contains(const Layer& layer, const ItemHash& hash) const {
    bool found = true;
    uint64_t probe = 0;
    while (found && probe < layer.hashes) {
      const uint64_t bit = hash.Bit(layer, probe++);
      found = header_.spread() ? PagesOf(view_, header_).Test(bit) : TestBit(packed_, bit);
    }
    probes_ += probe;
    view_.CountSteps(probe);
    return found;
  }

  const engine::View& view_;
  const types::CollectionHeader& header_;
  const std::string_view packed_;
  uint64_t& probes_;
};

}  // namespace

Shape StoredShape(const types::CollectionHeader& header, std::string_view rest) {
  Result<Shape> shape = Shape::Take(&rest, header.count);
  CHECK_MSG(shape.ok() && rest.size() == (header.spread() ? 0 : shape->bytes()),
            "a Bloom filter's record is damaged");
  return std::move(*shape);
}

Result<Filter> Filter::Find(const engine::View& view, int db, std::string_view key) {
  Result<types::Record> record = types::FindCollection(view, db, key, kBloomType);
  if (!record.ok()) return record.status();
  return Filter(view, std::move(*record));
}

Filter::Filter(const engine::View& view, types::Record record)
    : FoundCollection(view, std::move(record)), shape_(StoredShape(header_, rest())) {}

std::string_view Filter::packed() const {
  return header_.spread() ? std::string_view() : rest().substr(rest().size() - shape_.bytes());
}

bool Filter::Contains(std::string_view item) {
  return Prober(*view_, header_, packed(), &probes_).AnyContains(shape_.layers(), ItemHash(item));
}

std::string Filter::Read(uint64_t offset, uint64_t size) const {
  CHECK_LE(offset + size, shape_.bytes());
  if (header_.spread()) return PagesOf(*view_, header_).Read(offset, size);
  return std::string(packed().substr(offset, size));
}

void Filter::ForEachSetRow(const BitPages::VisitRow& visit) const {
  const auto visit_if_set = [&](uint64_t offset, std::string_view row) {
    if (!AllZero(row)) visit(offset, row.substr(0, shape_.bytes() - offset));
  };
  if (header_.spread()) {
    return PagesOf(*view_, header_).ForEachRow(0, shape_.bytes(), visit_if_set);
  }
  for (uint64_t offset = 0; offset < shape_.bytes(); offset += kRowBytes) {
    visit_if_set(offset, packed().substr(offset, kRowBytes));
  }
}

Result<WritableFilter> WritableFilter::Open(engine::Txn& txn, int db, std::string_view key) {
  Result<types::WritableCollection> collection =
      types::WritableCollection::Open(txn, db, key, kBloomType);
  if (!collection.ok()) return collection.status();
  return WritableFilter(std::move(*collection));
}

WritableFilter::WritableFilter(types::WritableCollection collection)
    : collection_(std::move(collection)) {
  if (!collection_.existed()) return;
  const std::string_view rest = collection_.rest();
  shape_ = StoredShape(header(), rest);
  if (!header().spread()) packed_ = rest.substr(rest.size() - shape_.bytes());
}

void WritableFilter::Reshape(Shape shape) {
  CHECK_GE(shape.bytes(), shape_.bytes());
  shape_ = std::move(shape);
  changed_ = true;
  if (header().spread()) return;
  if (shape_.bytes() <= types::kMaxPackedBytes) return packed_.resize(shape_.bytes());
  collection_.Spread();
  const bool may_list = collection_.txn().machine_version() >= engine::kSmallWrites;
  if (may_list && shape_.bytes() >= kMinListedBytes) collection_.header().traits = kListed;
  Pages().Write(0, std::exchange(packed_, {}));
}

Result<bool> WritableFilter::Add(std::string_view item) {
  const ItemHash hash(item);
  // Setting the bits of a layer that has space also tests them.
  const std::span<const Layer> layers = shape_.layers();
  const bool full = layers.back().full();
  if (Prober(collection_.txn(), header(), packed_, &probes_)
          .AnyContains(full ? layers : layers.first(layers.size() - 1), hash)) {
    return false;
  }
  if (full) RETURN_IF_ERROR(Grow());
  if (!SetBits(shape_.layers().back(), hash)) return false;
  shape_.CountItem();
  changed_ = true;
  return true;
}

Status WritableFilter::Grow() {
  if (!shape_.scaling()) return commands::errors::Custom("ERR non scaling filter is full");
  Shape grown = shape_;
  if (const Status status = grown.Grow(); !status.ok()) {
    return commands::errors::Limit("ERR the filter is full: another layer would give it " +
                                   status.message());
  }
  Reshape(std::move(grown));
  return Status::Ok();
}

bool WritableFilter::SetBits(const Layer& layer, const ItemHash& hash) {
  probes_ += layer.hashes;
  collection_.txn().CountSteps(layer.hashes);
  bool any_new = false;
  for (uint64_t probe = 0; probe < layer.hashes; ++probe) {
    const uint64_t bit = hash.Bit(layer, probe);
    if (header().spread()) {
      any_new |= Pages().Set(bit);
    } else {
      any_new |= !TestBit(packed_, bit);
      SetBit(packed_, bit);
    }
  }
  return any_new;
}

void WritableFilter::Write(uint64_t offset, std::string_view bytes) {
  CHECK_LE(offset + bytes.size(), shape_.bytes());
  changed_ = true;
  if (header().spread()) return Pages().Write(offset, bytes);
  packed_.replace(offset, bytes.size(), bytes);
}

void WritableFilter::Save() {
  if (!changed_) return;
  collection_.header().count = shape_.layers().size();
  collection_.header().Grew(0);
  std::string rest;
  shape_.AppendTo(&rest);
  collection_.Save(rest.append(packed_));
}

}  // namespace metastore::bloom

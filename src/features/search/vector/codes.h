// Codes: the vectors of one field, at one byte for each element. A code knows how far it is from
// its vector, so two codes give an estimate of a distance and a bound that the distance is not
// below. A query computes exact distances in the order of these bounds, and stops when none can
// win.
//
// A code approximates the vector's difference from a centre, since embeddings share large parts.
// For COSINE, vectors are first scaled to length 1.
//
// Each code has a row, which belongs to a slot (derived/snapshot.h). The row of a dead slot is
// retired, and becomes free for another vector once no copy of these Codes can read it.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "features/search/derived/bitmap.h"
#include "features/search/derived/rows.h"
#include "features/search/vector/distance.h"

namespace metastore::search {

inline constexpr uint32_t kNoRow = UINT32_MAX;

class Codes {
 public:
  struct Added {
    uint32_t slot;
    Vector vector;
  };
  struct Gap {
    double estimate;
    double bound;
  };
  struct Query {
    std::string code;
    bool is_centred;
  };

  explicit Codes(const VectorSpec& spec)
      : spec_(spec), rows_(sizeof(Header) + spec.padded_dimensions()) {}

  const VectorSpec& spec() const { return spec_; }
  size_t size() const { return rows_.size(); }
  size_t width() const { return rows_.width(); }
  size_t bytes() const { return rows_.bytes() + slots_.bytes() + rows_by_slot_.bytes(); }
  const char* operator[](size_t row) const { return rows_[row]; }
  // It is above all slots for a row that is retired or free.
  uint32_t SlotOf(size_t row) const { return slots_.As<uint32_t>(row); }
  // The slots from here on have no row.
  size_t end_slot() const { return rows_by_slot_.size(); }
  uint32_t RowOf(size_t slot) const {
    return slot < end_slot() ? rows_by_slot_.As<uint32_t>(slot) : kNoRow;
  }
  void Prefetch(size_t row) const;

  // The slots ascend. The first vectors decide the centre.
  void Add(std::span<Added> vectors);
  // The two rows, which have equal codes, exchange their slots.
  void Swap(uint32_t a, uint32_t b);
  void Retire(uint32_t row);
  void FreeRetired();
  // The later slots move down. The removed ones must have no row.
  void RemoveSlots(const Bitmap& removed);
  size_t free_rows() const { return free_rows_; }
  // Moves the last rows into free ones, and returns whether that has released memory. No row may be
  // retired.
  bool Shrink();

  // There must be a row.
  Query Encode(Vector vector) const;
  Gap Between(const Query& query, size_t row) const;
  // Of two centred codes, whatever the metric is.
  double SquaredGap(const char* a, const char* b) const;
  // It orders pairs of rows as the metric does.
  double LinkLength(size_t a, size_t b) const;

  void Save(const Output& out) const;
  void Load(std::string_view* in);

 private:
  // It precedes the elements.
  struct Header {
    double scale;        // of the elements
    double code_square;  // the squared length of the scaled elements
    double error;        // the length of what they miss
    double square;       // the vector's product with itself, or if not centred with the centre
  };

  static constexpr uint32_t kRetired = UINT32_MAX - 1;
  static constexpr uint32_t kFree = UINT32_MAX;

  static Header HeaderOf(const char* code);
  void Normalize(Vector* vector) const;
  std::string CodeOf(Vector vector, bool is_centred) const;
  double Product(const char* a, const char* b) const;
  void Store(uint32_t slot, const char* code);
  void Assign(uint32_t slot, uint32_t row);

  VectorSpec spec_;
  const Kernels* kernels_ = &BestKernels();
  std::shared_ptr<const Vector> centre_;
  Rows rows_;
  Rows slots_{sizeof(uint32_t)};
  Rows rows_by_slot_{sizeof(uint32_t)};
  size_t free_rows_ = 0;
  size_t first_free_ = 0;  // no row before it is free
  double largest_square_ = 0;
};

}  // namespace metastore::search

// Codes: the vectors of one field, at one byte for each element. A code knows how far it is from
// its vector, so two codes give an estimate of a distance and a bound that the distance is not
// below. A query computes exact distances in the order of these bounds, and stops when none can
// win.
//
// A code approximates the vector's difference from a centre, since embeddings share large parts.
// For COSINE, vectors are first scaled to length 1.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "features/search/derived/rows.h"
#include "features/search/vector/distance.h"

namespace metastore::search {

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

  explicit Codes(const VectorSpec& spec)
      : spec_(spec), rows_(sizeof(Header) + spec.padded_dimensions()) {}

  const VectorSpec& spec() const { return spec_; }
  size_t size() const { return rows_.size(); }
  size_t width() const { return rows_.width(); }
  size_t bytes() const { return rows_.bytes() + slots_.bytes(); }
  const char* operator[](size_t row) const { return rows_[row]; }
  uint32_t SlotOf(size_t row) const { return slots_.As<uint32_t>(row); }
  void Prefetch(size_t row) const;

  // The first vectors decide the centre.
  void Add(std::span<Added> vectors);
  // There must be a row.
  std::string Encode(Vector vector) const;
  Gap Between(const char* a, const char* b) const;

  void Save(const Output& out) const;
  void Load(std::string_view* in);

 private:
  // It precedes the elements.
  struct Header {
    double scale;        // of the elements
    double code_square;  // the squared length of the scaled elements
    double error;        // the length of what they miss
    double square;       // the squared length of the vector
  };

  void Normalize(Vector* vector) const;

  VectorSpec spec_;
  const Kernels* kernels_ = &BestKernels();
  std::shared_ptr<const Vector> centre_;
  Rows rows_;
  Rows slots_{sizeof(uint32_t)};
};

}  // namespace metastore::search

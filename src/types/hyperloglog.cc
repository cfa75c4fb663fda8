#include "types/hyperloglog.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>
#include <limits>
#include <optional>
#include <utility>

#include "base/algorithms/byte_kernels.h"
#include "base/algorithms/murmur.h"
#include "base/algorithms/x86_numbers.h"
#include "base/check.h"
#include "types/hyperloglog_runs.h"
#include "types/string_value.h"

namespace metastore::types {

using engine::Txn;
using engine::View;

// value    := "HYLL" encoding:u8 0:u8 × 3 count:le64 registers
// encoding := 0 dense, 1 sparse
// count    := as it was last computed; bit 63 set: no longer valid
//
// dense    := rank:6 bits × 16384              the lowest bit of a byte first
// sparse   := run...                           16384 registers together
// run      := 00llllll                         l + 1 registers of rank 0
//           | 01llllll llllllll                the same, the high bits first
//           | 1vvvvvll                         l + 1 registers of rank v + 1
//
// Which of several equivalent sparse forms is stored follows from the order in which registers were
// raised, exactly as in Redis.
namespace {

constexpr std::string_view kMagic = "HYLL";
constexpr size_t kEncodingAt = 4;
constexpr size_t kCountAt = 8;
constexpr size_t kHeaderBytes = 16;
constexpr char kDense = 0;
constexpr char kSparse = 1;
constexpr uint8_t kCountInvalid = 0x80;  // in the last byte of the count

constexpr int kIndexBits = 14;
constexpr int kHashBits = 64 - kIndexBits;  // those that make the rank
constexpr uint64_t kHashSeed = 0xadc83b19;

constexpr int kRankBits = 6;
constexpr unsigned kRankMask = (1 << kRankBits) - 1;
constexpr size_t kDenseBytes = kHeaderBytes + kHllRegisters * kRankBits / 8;

// --- the estimate --------------------------------------------------------------------------------
// "New cardinality estimation algorithms for HyperLogLog sketches", Otmar Ertl, 2017: algorithm 6.
// Reordering the floating-point operations would change the last digit of some counts.

using Histogram = std::array<int, kRankMask + 1>;  // registers of each rank

// x + x^2 + 2 x^4 + 4 x^8 ...
double Sigma(double x) {
  if (x == 1) return std::numeric_limits<double>::infinity();
  double weight = 1;
  double sum = x;
  double before;
  do {
    x *= x;
    before = sum;
    sum += x * weight;
    weight += weight;
  } while (sum != before);
  return sum;
}

// (1 - x - (1 - x^1/2)^2 / 2 - (1 - x^1/4)^2 / 4 ...) / 3
double Tau(double x) {
  if (x == 0 || x == 1) return 0;
  double weight = 1;
  double sum = 1 - x;
  double before;
  do {
    x = std::sqrt(x);
    before = sum;
    weight *= 0.5;
    sum -= (1 - x) * (1 - x) * weight;
  } while (sum != before);
  return sum / 3;
}

uint64_t Estimate(const Histogram& histogram) {
  constexpr double kAlpha = 0.721347520444481703680;  // 1 / (2 ln 2)
  constexpr double kCount = kHllRegisters;
  double z = kCount * Tau((kCount - histogram[kHashBits + 1]) / kCount);
  for (size_t rank = kHashBits; rank >= 1; --rank) {
    z += histogram[rank];
    z *= 0.5;
  }
  z += kCount * Sigma(histogram[0] / kCount);
  return static_cast<uint64_t>(x86::ToInt64(std::round(kAlpha * kCount * kCount / z)));
}

Histogram HistogramOf(const HllRegisters& registers) {
  // Neighbours often have the same rank, and one counter would make each wait for the last.
  std::array<Histogram, 4> parts{};
  for (size_t i = 0; i < registers.size(); i += parts.size()) {
#pragma GCC unroll 4
    for (size_t part = 0; part < parts.size(); ++part) ++parts[part][registers[i + part]];
  }
  Histogram histogram{};
  for (const Histogram& part : parts) {
    std::ranges::transform(part, histogram, histogram.begin(), std::plus());
  }
  return histogram;
}

uint64_t EstimateOf(const HllRegisters& registers) { return Estimate(HistogramOf(registers)); }

// --- a value -------------------------------------------------------------------------------------

Status Corrupt() { return Status(Code::kCorruptHyperloglog); }

// `header`: how a value of `size` bytes begins.
Status CheckHeader(std::string_view header, uint64_t size) {
  const bool proper =
      header.size() >= kHeaderBytes && header.starts_with(kMagic) &&
      (header[kEncodingAt] == kSparse || (header[kEncodingAt] == kDense && size == kDenseBytes));
  return proper ? Status::Ok() : Status(Code::kNotHyperloglog);
}

bool IsDense(std::string_view value) { return value[kEncodingAt] == kDense; }

// A dense rank begins in one byte and may end in the next.
uint8_t DenseRank(std::string_view value, int index) {
  const size_t bit = static_cast<size_t>(index) * kRankBits;
  const size_t at = kHeaderBytes + bit / 8;
  CHECK(at < value.size());
  unsigned two = static_cast<uint8_t>(value[at]);
  if (at + 1 < value.size()) two |= static_cast<unsigned>(static_cast<uint8_t>(value[at + 1])) << 8;
  return static_cast<uint8_t>(two >> bit % 8 & kRankMask);
}

void SetDenseRank(std::string* value, int index, int rank) {
  const size_t bit = static_cast<size_t>(index) * kRankBits;
  const size_t at = kHeaderBytes + bit / 8;
  const unsigned mask = kRankMask << bit % 8;
  const unsigned bits = static_cast<unsigned>(rank) << bit % 8;
  auto set = [value](size_t place, unsigned of, unsigned to) {
    CHECK(place < value->size());
    const unsigned kept = static_cast<uint8_t>((*value)[place]) & ~of;
    (*value)[place] = static_cast<char>(kept | to);
  };
  set(at, mask & 0xff, bits & 0xff);
  if (mask >> 8 != 0) set(at + 1, mask >> 8, bits >> 8);
}

// Calls visit(first register, run) for each run of a sparse value.
template <class Visit>
Status ForEachRun(std::string_view value, const Visit& visit) {
  int index = 0;
  for (size_t at = kHeaderBytes; at < value.size();) {
    const std::optional<HllRun> run = HllRun::Read(value, at);
    if (!run || index + run->length > kHllRegisters) return Corrupt();
    visit(index, *run);
    index += run->length;
    at += run->bytes;
  }
  return index == kHllRegisters ? Status::Ok() : Corrupt();
}

// Raises registers to those of a value.
Status RaiseTo(std::string_view value, HllRegisters* registers) {
  if (IsDense(value)) {
    CHECK_EQ(value.size(), kDenseBytes);
    BestByteKernels().raise_ranks(registers->data(), value.substr(kHeaderBytes));
    return Status::Ok();
  }
  return ForEachRun(value, [registers](int first, const HllRun& run) {
    for (int index = first; run.rank > 0 && index < first + run.length; ++index) {
      uint8_t& rank = (*registers)[static_cast<size_t>(index)];
      rank = std::max(rank, static_cast<uint8_t>(run.rank));
    }
  });
}

// A value with a proper header, open for changes.
class Sketch {
 public:
  Sketch() : value_(kMagic) {
    value_.resize(kHeaderBytes, '\0');
    value_[kEncodingAt] = kSparse;
    HllRun::Of(0, kHllRegisters).AppendTo(&value_);
  }
  explicit Sketch(std::string_view value) : value_(value) {
    CHECK(CheckHeader(value, value.size()).ok());
  }

  const std::string& value() const { return value_; }
  void InvalidateCount() {
    char& last = value_[kHeaderBytes - 1];
    last = static_cast<char>(static_cast<uint8_t>(last) | kCountInvalid);
  }

  // True when the register was lower.
  Result<bool> Raise(HllMark mark) {
    if (!IsDense(value_)) {
      using Outcome = HllRunEditor::Outcome;
      const Outcome outcome = editor_.Raise(&value_, mark.index, mark.rank);
      if (outcome == Outcome::kCorrupt) return Corrupt();
      if (outcome != Outcome::kNeedsDense) return outcome == Outcome::kRaised;
      RETURN_IF_ERROR(MakeDense());
    }
    return RaiseDense(mark);
  }

  Status MakeDense() {
    if (IsDense(value_)) return Status::Ok();
    HllRegisters registers{};
    RETURN_IF_ERROR(RaiseTo(value_, &registers));
    value_.resize(kHeaderBytes);
    value_.resize(kDenseBytes, '\0');
    value_[kEncodingAt] = kDense;
    for (int i = 0; i < kHllRegisters; ++i) {
      const uint8_t rank = registers[static_cast<size_t>(i)];
      if (rank > 0) SetDenseRank(&value_, i, rank);
    }
    return Status::Ok();
  }

 private:
  bool RaiseDense(HllMark mark) {
    if (DenseRank(value_, mark.index) >= mark.rank) return false;
    SetDenseRank(&value_, mark.index, mark.rank);
    return true;
  }

  std::string value_;
  HllRunEditor editor_{kHeaderBytes, kHllSparseMaxBytes};
};

// --- keys ----------------------------------------------------------------------------------------

// kNotFound, kWrongType, kNotHyperloglog.
Result<String> FindHyperloglog(const View& view, int db, std::string_view key) {
  Result<String> found = String::Find(view, db, key);
  if (found.ok()) RETURN_IF_ERROR(CheckHeader(found->Read(0, kHeaderBytes), found->size()));
  return found;
}

// Of a key that was found.
Result<Sketch> SketchOf(const WritableKey& key) {
  if (key.found()->header().type != Type::kString) return Status(Code::kWrongType);
  String string(key.txn(), *key.found());
  RETURN_IF_ERROR(CheckHeader(string.Read(0, kHeaderBytes), string.size()));
  return Sketch(string.Read());
}

// The usual outcome of PFADD on a large set, found without copying the registers.
bool AlreadyCounts(const Record& record, std::span<const std::string_view> elements) {
  const std::string_view value = record.payload();
  return record.header().form == StringForm::kRaw && CheckHeader(value, value.size()).ok() &&
         IsDense(value) && std::ranges::all_of(elements, [value](std::string_view element) {
           const HllMark mark = HllMarkOf(element);
           return DenseRank(value, mark.index) >= mark.rank;
         });
}

void Store(WritableKey* key, const Sketch& sketch) {
  PutString(key, sketch.value(),
            key->found() != nullptr ? key->found()->header().deadline_ms : std::nullopt,
            StringForm::kRaw);
}

// Raises registers to those of the key, if there is one.
// Script steps for a union, and for each dense value in it. A sparse one costs a step per byte.
// Constants of the state machine.
constexpr uint64_t kUnionSteps = 500;
constexpr uint64_t kDenseSteps = 200;

Status RaiseToKey(const View& view, int db, std::string_view key, HllRegisters* registers,
                  bool* dense) {
  Result<String> found = FindHyperloglog(view, db, key);
  if (found.code() == Code::kNotFound) return Status::Ok();
  if (!found.ok()) return found.status();
  const std::string_view value = found->Read();
  *dense |= IsDense(value);
  view.CountSteps(IsDense(value) ? kDenseSteps : value.size());
  return RaiseTo(value, registers);
}

// A read cannot store the count in the value as Redis does, so each thread keeps its last few.
class RecentHistograms {
 public:
  const Histogram* Find(std::string_view value) const {
    const auto* found = std::ranges::find(recent_, value, &Recent::value);
    return found == recent_.end() ? nullptr : &found->histogram;
  }
  const Histogram& Add(std::string_view value, const Histogram& histogram) {
    Recent& oldest = recent_[added_++ % recent_.size()];
    oldest.value = value;
    return oldest.histogram = histogram;
  }

 private:
  static constexpr size_t kMaxValues = 32;
  struct Recent {
    std::string value;
    Histogram histogram{};
  };

  std::array<Recent, kMaxValues> recent_;
  size_t added_ = 0;
};

}  // namespace

HllMark HllMarkOf(std::string_view element) {
  const uint64_t hash = MurmurHash64A(element, kHashSeed);
  // The bit behind the hash's last ends the zeros in any case.
  const uint64_t rest = hash >> kIndexBits | uint64_t{1} << kHashBits;
  return {static_cast<int>(hash & (kHllRegisters - 1)), std::countr_zero(rest) + 1};
}

Result<bool> AddToHyperloglog(Txn& txn, int db, std::string_view key,
                              std::span<const std::string_view> elements) {
  WritableKey target(txn, db, key);
  if (target.found() != nullptr && AlreadyCounts(*target.found(), elements)) return false;
  bool changed = target.found() == nullptr;
  Sketch sketch;
  if (target.found() != nullptr) {
    Result<Sketch> found = SketchOf(target);
    if (!found.ok()) return found.status();
    sketch = std::move(*found);
  }
  for (std::string_view element : elements) {
    Result<bool> raised = sketch.Raise(HllMarkOf(element));
    if (!raised.ok()) return raised.status();
    changed |= *raised;
  }
  if (changed) {
    sketch.InvalidateCount();
    Store(&target, sketch);
  } else if (target.found()->header().form < StringForm::kRaw) {
    // What PFADD has had in its hands is raw.
    Store(&target, sketch);
  }
  return changed;
}

Result<uint64_t> CountHyperloglog(const View& view, int db, std::string_view key) {
  Result<String> found = FindHyperloglog(view, db, key);
  if (found.code() == Code::kNotFound) return uint64_t{0};
  if (!found.ok()) return found.status();
  const std::string_view value = found->Read();
  if (!(static_cast<uint8_t>(value[kHeaderBytes - 1]) & kCountInvalid)) {
    uint64_t count = 0;
    for (size_t i = kHeaderBytes; i-- > kCountAt;) {
      count = count << 8 | static_cast<uint8_t>(value[i]);
    }
    return count;
  }
  if (!IsDense(value)) {
    Histogram histogram{};
    RETURN_IF_ERROR(ForEachRun(value, [&histogram](int /*first*/, const HllRun& run) {
      histogram[static_cast<size_t>(run.rank)] += run.length;
    }));
    return Estimate(histogram);
  }
  thread_local RecentHistograms recent;
  if (const Histogram* known = recent.Find(value)) return Estimate(*known);
  HllRegisters registers{};
  RETURN_IF_ERROR(RaiseTo(value, &registers));
  return Estimate(recent.Add(value, HistogramOf(registers)));
}

Result<uint64_t> CountHyperloglogs(const View& view, int db,
                                   std::span<const std::string_view> keys) {
  view.CountSteps(kUnionSteps);
  HllRegisters registers{};
  bool dense = false;
  for (std::string_view key : keys) RETURN_IF_ERROR(RaiseToKey(view, db, key, &registers, &dense));
  return EstimateOf(registers);
}

Status MergeHyperloglogs(Txn& txn, int db, std::string_view target,
                         std::span<const std::string_view> sources) {
  txn.CountSteps(kUnionSteps);
  HllRegisters registers{};
  bool dense = false;
  RETURN_IF_ERROR(RaiseToKey(txn, db, target, &registers, &dense));
  const HllRegisters old = registers;
  for (std::string_view source : sources) {
    RETURN_IF_ERROR(RaiseToKey(txn, db, source, &registers, &dense));
  }
  WritableKey key(txn, db, target);
  Sketch sketch;
  if (key.found() != nullptr) sketch = std::move(*SketchOf(key));
  if (dense) RETURN_IF_ERROR(sketch.MakeDense());
  for (int i = 0; i < kHllRegisters; ++i) {
    const uint8_t rank = registers[static_cast<size_t>(i)];
    if (rank == old[static_cast<size_t>(i)]) continue;
    Result<bool> raised = sketch.Raise({i, rank});
    if (!raised.ok()) return raised.status();
  }
  sketch.InvalidateCount();
  Store(&key, sketch);
  return Status::Ok();
}

Result<bool> IsDenseHyperloglog(const View& view, int db, std::string_view key) {
  Result<String> found = FindHyperloglog(view, db, key);
  if (!found.ok()) return found.status();
  return IsDense(found->Read());
}

Result<std::string> HyperloglogRuns(const View& view, int db, std::string_view key) {
  Result<String> found = FindHyperloglog(view, db, key);
  if (!found.ok()) return found.status();
  const std::string_view value = found->Read();
  CHECK(!IsDense(value));
  std::string text;
  size_t at = kHeaderBytes;
  while (const std::optional<HllRun> run = HllRun::Read(value, at)) {
    if (!text.empty()) text += ' ';
    if (run->rank > 0) {
      text += "v:" + std::to_string(run->rank) + ',' + std::to_string(run->length);
    } else {
      text += (run->bytes == 1 ? "z:" : "Z:") + std::to_string(run->length);
    }
    at += run->bytes;
  }
  return text;
}

Result<bool> MakeHyperloglogDense(Txn& txn, int db, std::string_view key) {
  WritableKey target(txn, db, key);
  if (target.found() == nullptr) return Status::NotFound();
  Result<Sketch> sketch = SketchOf(target);
  if (!sketch.ok()) return sketch.status();
  if (IsDense(sketch->value())) return false;
  RETURN_IF_ERROR(sketch->MakeDense());
  Store(&target, *sketch);
  return true;
}

Result<HllRegisters> RegistersOfHyperloglog(const View& view, int db, std::string_view key) {
  Result<String> found = FindHyperloglog(view, db, key);
  if (!found.ok()) return found.status();
  HllRegisters registers{};
  RETURN_IF_ERROR(RaiseTo(found->Read(), &registers));
  return registers;
}

// Compares a growing sketch with a plain array of registers, through both encodings.
Status CheckHyperloglog() {
  constexpr uint32_t kElements = 1 << 17;
  constexpr uint32_t kElementsPerError = 32;  // about four standard errors
  Sketch sketch;
  HllRegisters model{};
  for (uint32_t added = 1; added <= kElements; ++added) {
    const std::string number = std::to_string(added);
    const HllMark mark = HllMarkOf(number);
    const Result<bool> raised = sketch.Raise(mark);
    if (!raised.ok()) return raised.status();
    uint8_t& rank = model[static_cast<size_t>(mark.index)];
    if (*raised != (mark.rank > rank))
      return Status::Corruption("wrong update for element " + number);
    if (*raised) rank = static_cast<uint8_t>(mark.rank);
    if (!std::has_single_bit(added)) continue;

    HllRegisters stored{};
    RETURN_IF_ERROR(RaiseTo(sketch.value(), &stored));
    if (stored != model) return Status::Corruption("wrong registers after element " + number);
    const auto estimate = static_cast<int64_t>(EstimateOf(stored));
    if (std::abs(estimate - added) > added / kElementsPerError) {
      return Status::Corruption(number + " elements are estimated as " + std::to_string(estimate));
    }
  }
  // Hashing rarely produces high ranks, so write every rank at every bit offset as well.
  std::string dense = sketch.value();
  for (int i = 0; i < kHllRegisters; ++i) {
    model[static_cast<size_t>(i)] = static_cast<uint8_t>(i / 4 & kRankMask);
    SetDenseRank(&dense, i, model[static_cast<size_t>(i)]);
  }
  HllRegisters stored{};
  RETURN_IF_ERROR(RaiseTo(dense, &stored));
  return stored == model ? Status::Ok() : Status::Corruption("wrong dense registers");
}

}  // namespace metastore::types

#include "rdb/output.h"

#include "base/algorithms/crc64.h"
#include "base/coding.h"
#include "base/memory_budget.h"
#include "base/parse.h"
#include "rdb/rdb_format.h"

namespace metastore::rdb {
namespace {

constexpr size_t kDrainBytes = 32 << 10;

}  // namespace

void Output::Little64(uint64_t value) {
  Raw({reinterpret_cast<const char*>(&value), sizeof value});
}

void Output::Length(uint64_t length) {
  if (length < 1 << 6) {
    Byte(static_cast<uint8_t>(length));
  } else if (length < 1 << 14) {
    Byte(static_cast<uint8_t>(0x40 | length >> 8));
    Byte(static_cast<uint8_t>(length));
  } else if (length <= UINT32_MAX) {
    Byte(kLength32);
    PutBig32(&bytes_, static_cast<uint32_t>(length));
  } else {
    Byte(kLength64);
    PutBig64(&bytes_, length);
  }
}

void Output::Bytes(std::string_view bytes) {
  Length(bytes.size());
  Raw(bytes);
}

void Output::String(std::string_view bytes) {
  constexpr size_t kMaxInt32Chars = 11;
  int64_t value = 0;
  if (bytes.size() > kMaxInt32Chars || !ParseInt64(bytes, &value) ||
      !std::in_range<int32_t>(value)) {
    return Bytes(bytes);
  }
  const int log_width = std::in_range<int8_t>(value) ? 0 : std::in_range<int16_t>(value) ? 1 : 2;
  Byte(static_cast<uint8_t>(kStringInt8 + log_width));
  Raw({reinterpret_cast<const char*>(&value), size_t{1} << log_width});
}

bool Output::Continue(uint64_t held_bytes) {
  if (is_file()) {
    if (bytes_.size() >= kDrainBytes) Drain();
    return status_.ok();
  }
  // The payload is copied when its buffer grows.
  MemoryBudget::Require(2 * (bytes_.size() + held_bytes));
  return bytes_.size() + held_bytes + kFooterBytes <= max_bytes_;
}

bool Output::Step() {
  if (is_file() && status_.ok()) status_ = sink_({});
  return status_.ok();
}

void Output::Drain() {
  checksum_ = ExtendCrc64(checksum_, bytes_);
  for (size_t at = 0; at < bytes_.size() && status_.ok(); at += 2 * kDrainBytes) {
    status_ = sink_(std::string_view(bytes_).substr(at, 2 * kDrainBytes));
  }
  bytes_.clear();
}

std::string Output::FinishPayload(uint16_t version) {
  Raw({reinterpret_cast<const char*>(&version), sizeof version});
  Little64(Crc64(bytes_));
  return std::move(bytes_);
}

Status Output::FinishFile() {
  Byte(kRdbEnd);
  Little64(ExtendCrc64(checksum_, bytes_));
  Drain();
  return status_;
}

}  // namespace metastore::rdb

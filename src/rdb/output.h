// Output: where the RDB writer puts its bytes, with the encodings of lengths and strings. A payload
// accumulates up to a limit. A file is handed to a sink as it grows.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"

namespace metastore::rdb {

// May block or throw. During long scans it is also called without bytes, so that it can yield.
using Sink = std::function<Status(std::string_view bytes)>;

class Output {
 public:
  explicit Output(uint64_t max_payload_bytes) : max_bytes_(max_payload_bytes) {}
  explicit Output(Sink sink) : sink_(std::move(sink)) {}

  bool is_file() const { return sink_ != nullptr; }

  void Byte(uint8_t byte) { bytes_.push_back(static_cast<char>(byte)); }
  void Raw(std::string_view bytes) { bytes_.append(bytes); }
  void Little64(uint64_t value);
  void Length(uint64_t length);
  void Bytes(std::string_view bytes);
  // Like Bytes, but shorter for the digits of a small integer.
  void String(std::string_view bytes);

  // Called between elements. False: the sink has failed, or the payload and the `held_bytes` that
  // the caller has yet to append exceed the limit. What it charges to the MemoryBudget is part of
  // the state machine, because scripts can call DUMP.
  bool Continue(uint64_t held_bytes = 0);
  // The same in a loop that writes nothing.
  bool Step();
  std::string_view payload() const { return bytes_; }
  uint64_t max_bytes() const { return max_bytes_; }

  // These append the footer.
  std::string FinishPayload(uint16_t version);
  Status FinishFile();

 private:
  void Drain();

  const Sink sink_;
  const uint64_t max_bytes_ = UINT64_MAX;
  std::string bytes_;
  uint64_t checksum_ = 0;
  Status status_;
};

}  // namespace metastore::rdb

// Decoder: reads the lengths and strings of the RDB format (rdb_format.h), and keeps the cause of
// the first failure. All functions that return bool return false on failure.
//
// A DUMP payload is decoded during apply, under a limit on what it expands to. The amounts passed
// to Spend, and their order relative to validation, decide which error RESTORE returns, and are
// therefore part of the state machine.
#pragma once

#include <cstdint>
#include <forward_list>
#include <functional>
#include <string>
#include <string_view>

#include "base/format.h"
#include "rdb/input.h"

namespace metastore::rdb {

// Owns the bytes of decoded elements. A move does not invalidate views.
class Storage {
 public:
  std::string_view Copy(std::string_view bytes);
  std::string* NewString() { return &strings_.emplace_front(); }
  void Clear();

 private:
  std::forward_list<std::string> blocks_;
  std::forward_list<std::string> strings_;
};

struct StringHeader {
  enum Kind : uint8_t { kPlain, kInteger, kCompressed };
  Kind kind = kPlain;
  uint64_t size = 0;
  uint64_t stored_size = 0;  // the bytes that follow the header
};

class Decoder {
 public:
  // For a file.
  explicit Decoder(Input* in) : in_(*in) {}
  // For a payload in memory.
  Decoder(Input* in, uint64_t max_bytes) : in_(*in), is_payload_(true), bytes_left_(max_bytes) {}

  Input& in() { return in_; }
  Storage& storage() { return storage_; }
  bool is_payload() const { return is_payload_; }

  bool Length(uint64_t* length);
  // A length that counts items of at least one byte each.
  bool Count(uint64_t* count);
  bool SkipLengths(int count);

  // The view is valid until the next read.
  bool String(std::string_view* bytes);
  bool SkipString();
  // A string in two steps: Header, then Body or StreamBody.
  bool Header(StringHeader* header);
  bool Body(const StringHeader& header, std::string_view* bytes);
  // Needs little memory for a string of any size. `read` must take all of its bytes.
  bool StreamBody(const StringHeader& header, const std::function<bool(Input&)>& read);
  // Passes the next string to `read`, and streams it if it is in a file and longer than the limit.
  bool WithString(uint64_t max_whole_bytes, const std::function<bool(Input&)>& read);
  // Makes a string or an element of one last until the storage is cleared.
  std::string_view Keep(std::string_view bytes) {
    return is_payload_ && bytes.size() > kMaxInt64Chars ? bytes : storage_.Copy(bytes);
  }

  // Charges a payload's limit and the MemoryBudget.
  bool Spend(uint64_t bytes);
  void Refund(uint64_t bytes) { bytes_left_ += bytes; }  // to the limit only
  bool over_limit() const { return over_limit_; }

  bool Fail(std::string_view cause);
  std::string_view cause() const;

 private:
  bool LengthAfter(uint8_t head, uint64_t* length);

  Input& in_;
  const bool is_payload_ = false;
  uint64_t bytes_left_ = 0;
  bool over_limit_ = false;
  Storage storage_;
  std::string decompressed_;
  char digits_[kMaxInt64Chars] = {};
  std::string cause_;
};

}  // namespace metastore::rdb

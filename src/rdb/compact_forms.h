// The forms in which Redis packs small collections into one string, as they stand in an RDB
// payload: listpack, and of older versions ziplist, zipmap and intset. Readers take bytes of any
// origin.
//
//   listpack := size:le32 count:le16 (65535: unknown) entry* 0xff
//   entry    := (number | string) back_length       back_length: of what is in front of it
//   ziplist  := size:le32 tail:le32 count:le16 (65535: unknown) entry* 0xff
//   entry    := previous_length (number | string)
//   zipmap   := count:u8 (key_length key value_length unused:u8 value unused_bytes)* 0xff
//   intset   := width:le32 (2, 4 or 8) count:le32 number*     ascending
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/format.h"
#include "rdb/input.h"

namespace metastore::rdb {

enum class Form : uint8_t { kListpack, kZiplist, kZipmap, kIntset };
std::string_view FormName(Form form);

// For an entry of exactly 2^14 - 1, 2^21 - 1 or 2^28 - 1 bytes, Redis 7.0 pads the back length with
// a leading zero, and Redis 8.8 and Valkey 9.1 do not.
enum class BackLengths : uint8_t { kPadded, kShortest };
inline constexpr size_t kMinAmbiguousElementBytes = 16378;

// Iterates over the elements of one form, which must fill all of `in`. Padded back lengths are
// always accepted.
class CompactReader {
 public:
  CompactReader(Form form, Input* in, BackLengths accepted);

  // False at the end, or at invalid bytes. Integers are returned as digits. The view is valid until
  // the next call.
  bool Next(std::string_view* element);
  // Whether Next has reached the end of a valid form.
  bool finished() const { return finished_; }

 private:
  bool ReadHeader();
  bool NextOfListpack();
  bool NextOfZiplist();
  bool NextOfZipmap();
  bool NextOfIntset();
  bool TakeBackLength();
  bool TakeString(uint64_t size);
  bool TakeInteger(size_t width);
  bool SetInteger(int64_t value);
  bool End(bool valid);

  const Form form_;
  Input& in_;
  const BackLengths accepted_;
  bool stopped_ = false;
  bool finished_ = false;
  uint64_t announced_ = 0;
  uint64_t count_ = 0;
  uint64_t entry_offset_ = 0;  // of the last entry
  uint64_t tail_offset_ = 0;   // ziplist
  uint64_t width_ = 0;         // intset
  uint8_t unused_bytes_ = 0;   // zipmap: after the last value
  int64_t integer_ = 0;
  char digits_[kMaxInt64Chars] = {};
  std::string_view element_;
};

class ListpackWriter {
 public:
  explicit ListpackWriter(BackLengths back_lengths = BackLengths::kPadded);
  // As a number where the bytes are one in its usual form.
  void Append(std::string_view element);
  void AppendInteger(int64_t value);

  size_t count() const { return count_; }
  // With the byte that ends it.
  size_t bytes() const { return bytes_.size() + 1; }
  // It is empty again.
  std::string Take();

 private:
  void EndEntry(size_t start);

  const BackLengths back_lengths_;
  std::string bytes_;
  size_t count_ = 0;
};

// All of the numbers, which are ascending and different.
std::string MakeIntset(const std::vector<int64_t>& numbers);

}  // namespace metastore::rdb

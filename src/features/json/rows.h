// How a document is stored. A small one is packed in its record as canonical text. In a larger one
// the root is split into rows of the collection's tree, and so is every large string, array and
// object within it. Smaller values stay inline, as text in their container's row.
//
//   payload := header rest          header.count: the bytes of the document's text
//   rest    := packed: text; spread: the root's tag
//
//   prefix                → head    the root's prefix is empty
//   prefix 0x00           → slot    an array has one such row per element, in order
//   prefix 0x00           → piece   a string's escaped content, in order
//   prefix 0x00 name      → order:varint slot       an object's member; the name is escaped
//   prefix id ...                   the rows of a split child
//
//   head := size:be32 text_bytes:be32 next:be64     text_bytes is 0 for the root
//   slot := text | tag id
//   tag  := 1 string, 2 array, 3 object
//   id   := length:u8 number                        big-endian, in 1 to 8 bytes
//
// The elements of an array share one key and are found by rank, so an insertion renumbers nothing.
// All rows below a value share its prefix, so one cut of the tree removes them. `next` numbers the
// members and split children of a container, and no number is used twice.
#pragma once

#include <bit>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "features/json/text.h"

namespace metastore::json {

// Constants of the state machine.
inline constexpr size_t kMaxPackedBytes = 8192;
// A spread document that shrinks to this size is packed again.
inline constexpr size_t kRepackedBytes = kMaxPackedBytes / 2;
inline constexpr size_t kMaxInlineBytes = 2048;
inline constexpr size_t kMaxPieceBytes = 16384;

struct Head {
  static constexpr size_t kEncodedBytes = 16;

  uint64_t size = 0;  // elements, members, or the bytes of a string's content
  uint64_t text_bytes = 0;
  uint64_t next = 0;

  static Head Decode(std::string_view row) {
    CHECK_EQ(row.size(), kEncodedBytes);
    return {ReadBig32(row.data()), ReadBig32(row.data() + 4), ReadBig64(row.data() + 8)};
  }
  std::string Encode() const {
    std::string row;
    PutBig32(&row, static_cast<uint32_t>(size));
    PutBig32(&row, static_cast<uint32_t>(text_bytes));
    PutBig64(&row, next);
    return row;
  }
};

inline std::string ChildKey(std::string_view prefix, std::string_view name = {}) {
  return std::string(prefix).append(1, '\0').append(name);
}
// The rows of a value's split children are those from the first of these keys to the second.
inline std::string DescendantsBegin(std::string_view prefix) { return std::string(prefix) + '\1'; }
inline std::string DescendantsEnd(std::string_view prefix) { return std::string(prefix) + '\x09'; }

inline std::string EncodeId(uint64_t number) {
  const auto length = static_cast<size_t>(std::bit_width(number | 1) + 7) / 8;
  std::string id(1, static_cast<char>(length));
  PutBig64(&id, number);
  return id.erase(1, sizeof number - length);
}

inline char TagOf(Kind kind) {
  return static_cast<char>(kind == Kind::kString ? 1 : kind == Kind::kArray ? 2 : 3);
}
inline bool IsTag(char c) { return c >= 1 && c <= 3; }
inline Kind KindOfTag(char tag) {
  return tag == 1 ? Kind::kString : tag == 2 ? Kind::kArray : Kind::kObject;
}

}  // namespace metastore::json

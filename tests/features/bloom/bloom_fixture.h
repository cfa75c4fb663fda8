// What the tests of Bloom filters share.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/parse.h"
#include "tests/support/command_harness.h"
#include "types/core/module_type.h"
#include "types/inspect.h"
#include "types/tree/whole_trees.h"

namespace metastore::test {

inline std::string FromHex(std::string_view hex) {
  std::string bytes;
  for (; !hex.empty(); hex.remove_prefix(2)) {
    bytes.push_back(static_cast<char>(HexDigit(hex[0]) * 16 + HexDigit(hex[1])));
  }
  return bytes;
}

// Appends "item:first" to "item:(end - 1)".
inline std::vector<std::string> WithItems(std::vector<std::string> words, int first, int end) {
  for (int i = first; i < end; ++i) words.push_back("item:" + std::to_string(i));
  return words;
}

class BloomTest : public CommandTest {
 protected:
  struct Chunk {
    int64_t cursor;
    std::string bytes;
    bool operator==(const Chunk&) const = default;
  };

  // The header comes first.
  std::vector<Chunk> Chunks(std::string_view key) {
    std::vector<Chunk> chunks;
    for (int64_t cursor = 0;;) {
      const resp::Value reply = Run({"BF.SCANDUMP", key, std::to_string(cursor)});
      cursor = reply.children.at(0).integer;
      if (cursor == 0) return chunks;
      chunks.push_back({cursor, reply.children.at(1).text});
    }
  }

  void Load(std::string_view key, const std::vector<Chunk>& chunks) {
    for (const Chunk& chunk : chunks) {
      ASSERT_EQ(Run({"BF.LOADCHUNK", key, std::to_string(chunk.cursor), chunk.bytes}), Ok());
    }
  }

  std::string BitsOf(std::string_view key) {
    std::string bits;
    for (const Chunk& chunk : Chunks(key)) bits += chunk.cursor == 1 ? "" : chunk.bytes;
    return bits;
  }

  int64_t InfoOf(std::string_view key, std::string_view field) {
    return Run({"BF.INFO", key, field}).children.at(0).integer;
  }

  types::Record RecordOf(std::string_view key) { return types::Find(txn_, 0, key).value(); }

  types::DataDigest DigestOf(std::string_view key) {
    return types::DigestOfValue(txn_, 0, key, RecordOf(key));
  }

  // What `metaStore check` reports, or "".
  std::string Damage(std::string_view key) {
    const types::Record record = RecordOf(key);
    const types::Type type = record.header().type;
    std::string_view rest = record.payload();
    const types::CollectionHeader header = types::CollectionHeader::Take(&rest);
    Status status;
    if (header.paged) status = types::CheckTrees(txn_, header.id, types::TreesOf(type), true);
    if (status.ok()) status = types::ModuleTypeOf(type).Check(txn_, header, rest);
    return status.message();
  }
};

}  // namespace metastore::test

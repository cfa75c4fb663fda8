// Runs JSON commands and shows their replies as short text.
#pragma once

#include <string>
#include <string_view>

#include "features/json/document.h"
#include "tests/support/command_harness.h"
#include "types/core/collection.h"
#include "types/core/module_type.h"
#include "types/tree/whole_trees.h"

namespace metastore::test {

// A bulk string as it is, "nil", ":1", ",1.5", "+OK", "-ERR …" or "(a b)".
inline std::string ShowReply(const resp::Value& value) {
  if (value.IsNull()) return "nil";
  if (value.type == resp::Type::kInteger) return ':' + std::to_string(value.integer);
  if (value.type == resp::Type::kDouble) return ',' + value.text;
  if (value.type == resp::Type::kSimpleString) return '+' + value.text;
  if (value.type == resp::Type::kError) return '-' + value.text;
  if (value.type != resp::Type::kArray) return value.text;
  std::string text;
  for (const resp::Value& child : value.children) text += ' ' + ShowReply(child);
  return '(' + text.erase(0, 1) + ')';
}

inline std::string Repeat(std::string_view text, size_t times, std::string_view separator = {}) {
  std::string all;
  for (size_t i = 0; i < times; ++i) all.append(i == 0 ? "" : separator).append(text);
  return all;
}

class JsonTest : public CommandTest {
 protected:
  std::string Ask(const Words& words) { return ShowReply(Run(words)); }
  void Store(std::string_view text) { ASSERT_EQ(Ask({"JSON.SET", "k", "$", text}), "+OK"); }
  std::string Get(std::string_view path = ".") { return Ask({"JSON.GET", "k", path}); }

  // 0 if the document is packed or missing.
  uint64_t TreeId(std::string_view key = "k") {
    const std::optional<types::Record> record = types::Peek(txn_, db_, key);
    return record ? record->collection_id() : 0;
  }

  // What `metaStore check` finds wrong with the key, or nothing.
  std::string Damage(std::string_view key = "k") {
    const std::optional<types::Record> record = types::Peek(txn_, db_, key);
    if (!record) return "";
    std::string_view rest = record->payload();
    const types::CollectionHeader header = types::CollectionHeader::Take(&rest);
    Status status;
    if (header.spread()) {
      status = types::CheckTrees(txn_, header.id, types::TreesOf(json::kJsonType),
                                 types::HasOrderedTrees(json::kJsonType));
    }
    if (status.ok()) status = types::ModuleTypeOf(json::kJsonType).Check(txn_, header, rest);
    return status.message();
  }
};

}  // namespace metastore::test

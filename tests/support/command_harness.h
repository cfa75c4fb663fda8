// Runs commands against a MemoryTxn: finds the spec, checks the arity, calls the handler by its
// kind and reads the reply back, with a clock that only the test moves.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <iosfwd>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "commands/core/command_spec.h"
#include "commands/scripting.h"
#include "resp/value.h"
#include "tests/support/memory_txn.h"
#include "tests/support/words.h"

namespace metastore::test {

std::vector<std::span<const commands::CommandSpec>> Groups();
// A command's own spec, by its name.
const commands::CommandSpec* FindCommand(std::string_view name);
// Of all groups; a subcommand's spec where args name one.
const commands::CommandSpec* FindSpec(commands::Args args);

inline resp::Value Ok() { return resp::Value::SimpleString("OK"); }
inline resp::Value Int(int64_t value) { return resp::Value::Integer(value); }
inline resp::Value Bulk(std::string_view bytes) { return resp::Value::Bulk(std::string(bytes)); }
inline resp::Value Null() { return resp::Value::Null(); }
inline resp::Value Error(std::string_view line) { return resp::Value::Error(std::string(line)); }
inline resp::Value Array(std::vector<resp::Value> values) {
  return resp::Value::Array(std::move(values));
}
resp::Value Bulks(const Words& texts);

class CommandTest : public testing::Test {
 protected:
  static constexpr int64_t kStartMs = 1'700'000'000'000;

  CommandTest();
  ~CommandTest() override;

  // The encoded reply.
  std::string RunRaw(const Words& words);
  resp::Value Run(const Words& words);

  void Select(int db) { db_ = db; }
  void Advance(int64_t ms) { now_ms_ += ms; }

  // A key of another type.
  void PutList(std::string_view key);

  MemoryTxn txn_;
  int db_ = 0;
  int protocol_ = 2;
  int64_t now_ms_ = kStartMs;
  uint64_t reads_ = 0;
  commands::Scripting scripting_{FindCommand};
};

}  // namespace metastore::test

namespace metastore::resp {
// How gtest shows a reply.
void PrintTo(const Value& value, std::ostream* out);
}  // namespace metastore::resp

// Generator: builds commands from the syntax in their rows of the command table, so that a new
// command is fuzzed without further work. vocabulary.cc has the values of the arguments.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "resp/value.h"
#include "server/commands/command_syntax.h"
#include "tests/routes/input.h"

namespace metastore::routes {

using Words = std::vector<std::string>;

// The key of the change stream, where a sequence turns it on.
inline constexpr std::string_view kChangeStream = "changes";

class Generator {
 public:
  // Runs a read on the present state, for arguments such as revisions and payloads.
  using Ask = std::function<resp::Value(const Words& read)>;
  explicit Generator(Ask ask) : ask_(std::move(ask)) {}

  Words Next(Choices& choices, int64_t now_ms);
  // Makes the command depend on the present revision of the last key.
  void AddCondition(Words* words) const;

 private:
  // One command that is being built. Its repeated arguments all have the same length.
  struct Frame {
    const server::Command& command;
    int depth;
    size_t repeats;
    size_t serial = 0;  // of the repetition, in a long list
  };

  void AddCommand(int depth);
  void AddAll(const std::vector<server::Argument>& arguments, Frame& frame);
  void AddOnce(const server::Argument& argument, Frame& frame);
  void AddValue(const server::Argument& argument, Frame& frame);
  // A tab in `value` separates two words.
  void AddWords(std::string_view value);
  // False if the argument does not depend on the state.
  bool AddFromState(const server::Argument& argument, const Frame& frame);
  std::string Key(const Frame& frame);

  const Ask ask_;
  std::vector<std::string> keys_;  // in the order of their use
  Choices* choices_ = nullptr;
  int64_t now_ms_ = 0;
  Words words_;
};

}  // namespace metastore::routes

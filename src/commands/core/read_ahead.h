// ReadAhead: gathers the keys that the next commands are about to look up, and has them read
// together (View::ReadAhead), which takes much less time than one after the other.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "commands/core/command_spec.h"
#include "engine/core/view.h"

namespace metastore::commands {

class ReadAhead {
 public:
  static constexpr size_t kCommands = 256;   // so many at a time
  static constexpr size_t kMostKeys = 1024;  // of them all

  // Most of the command's keys. What it will not look at after all, or other keys than these,
  // changes nothing; so does a command that makes no sense.
  void Add(const engine::View& view, const CommandSpec& spec, int db, Args args);
  bool full() const { return ends_.size() >= kMostKeys; }
  // Reads what was added, and starts over.
  void Read(const engine::View& view);

 private:
  std::string bytes_;         // the keys of records, one behind the other
  std::vector<size_t> ends_;  // of each
};

}  // namespace metastore::commands

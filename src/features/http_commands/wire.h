// The JSON of /-/commands, which is that of Upstash's REST API (docs/using/http-commands.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace metastore::http_commands {

inline constexpr size_t kMaxCommands = 10'000;
inline constexpr size_t kMaxArguments = 1 << 20;  // of all commands together

inline constexpr std::string_view kBadArgumentError =
    "ERR a command needs a name, and an argument must be a string without half of a surrogate "
    "pair, a boolean or a number below 1e308 with an exponent of at most 308";

// The commands of a request. They take little more memory than their text.
class CommandList {
 public:
  // `json` is one command, or with `is_list` an array of commands. It has less than 4 GB. The
  // message of an error quotes nothing from it. It must be UTF-8. With `is_pipeline`, an empty
  // command, an argument of the wrong type or half of a surrogate pair makes only that one invalid.
  static Result<CommandList> Parse(std::string_view json, bool is_list, bool is_pipeline = false);
  // An invalid command has one empty word.
  bool IsValid(size_t command) const { return commands_[command].is_valid; }

  size_t size() const { return commands_.size(); }
  // Appends the words of a command, of which there is at least one.
  void AppendArgs(size_t command, std::vector<std::string_view>* args) const;
  // The command's array within the text that was parsed.
  std::string_view TextOf(size_t command, std::string_view json) const;

 private:
  class Reader;
  struct Command {
    uint32_t args_end;
    uint32_t text_begin;
    uint32_t text_end;
    bool is_valid;
  };

  std::string bytes_;
  std::vector<uint32_t> ends_;  // of each argument in bytes_
  std::vector<Command> commands_;
};

// Appends {"result": …} or {"error": …} for a whole RESP2 reply. Without `base64`, a string that is
// not UTF-8 gives {"error": …, "result_base64": …}. Returns false, with a part appended, if *json
// would grow beyond `max_bytes`.
bool AppendResult(std::string_view reply, bool base64, size_t max_bytes, std::string* json);

}  // namespace metastore::http_commands

// What arguments each command takes, for COMMAND DOCS, HELP and the command reference.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace metastore::server {

struct Argument {
  std::string name;
  // Redis's word for it: "key", "integer", "pure-token"; "oneof" and "block" have arguments.
  std::string_view type;
  std::string_view token;             // stands in front of it, or is all of it; "": none
  std::string_view since;             // "": as old as the command
  std::optional<int> key_spec_index;  // which of the command's key specifications finds it
  bool optional = false;
  bool multiple = false;
  bool multiple_token = false;  // each time with the token
  std::vector<Argument> arguments;
};

// Requires a valid line in the notation of command_syntax.cc, or an empty one. The result is not
// cached, because it is rarely needed.
std::vector<Argument> ParseSyntax(std::string_view syntax);

// The placeholder that readers see for an argument; usually its name.
std::string_view DisplayTextOf(std::string_view name);

// The syntax for readers: "client|pause" gives "CLIENT PAUSE <timeout> [WRITE | ALL]".
std::string Usage(std::string_view name, const std::vector<Argument>& arguments);

}  // namespace metastore::server

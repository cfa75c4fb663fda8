// Requests as bytes, and replies as text for the messages of failing tests.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "resp/value.h"

namespace metastore::resp {

// Appends a request in the form clients send it: an array of bulk strings.
void WriteCommand(std::string* out, std::span<const std::string_view> args);
void WriteCommand(std::string* out, std::span<const std::string> args);

// As redis-cli prints it: (integer) 1, "text" with escapes, 1) 2) … indented.
std::string ToString(const Value& value);

}  // namespace metastore::resp

// The client's half of the JSON of /-/commands.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "resp/value.h"

namespace metastore::testing_support {

// Bytes that are not UTF-8 are left as they are.
std::string JsonOfCommand(const std::vector<std::string>& words);

// `json` is one result or an array of them, as sent for "Upstash-Encoding: base64". Only OK becomes
// a simple string. Aborts if the JSON is invalid.
std::vector<resp::Value> ResultsOfJson(std::string_view json);

// Drops the differences that the JSON does not keep.
resp::Value AsOverHttp(resp::Value value);

}  // namespace metastore::testing_support

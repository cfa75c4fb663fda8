// The options of Redis and Valkey that are not in the option table, or whose names or values differ
// from it. An option is refused only if ignoring it would weaken access control or lose data.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "config/options.h"

namespace metastore::server {

enum class Dialect : uint8_t {
  kNative,  // --config FILE: `port` is the HTTP port
  kRedis,   // metaStore FILE: `port` is the Redis port
};

// Like FindOption, with the additional names that are valid at start. `name` is in lower case.
const OptionSpec* FindOptionIn(Dialect dialect, std::string_view name);
// The name under which CONFIG REWRITE saves the option.
std::string_view NameIn(Dialect dialect, const OptionSpec& option);
// The level that Redis calls "notice" for info, and so on.
std::string RedisLogLevel(const std::string& level);
// Whether Redis resolves the option's value against `dir`.
bool IsRelativeToDir(const OptionSpec& option);
// The nearest valid value, if `value` is valid only in Redis; otherwise `value`.
std::string NearestValue(const OptionSpec& option, const std::string& value);

struct Treatment {
  enum class Kind : uint8_t { kUnknown, kIgnore, kWarn, kRefuse };
  Kind kind = Kind::kUnknown;
  std::string_view why = {};  // for kWarn and kRefuse: the consequence and the remedy
};

// For a lower-case name that FindOptionIn does not know.
Treatment TreatmentOf(std::string_view name, std::string_view value);

}  // namespace metastore::server

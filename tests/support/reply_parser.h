// Parses RESP2 and RESP3 replies, so that tests can compare them as trees.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "resp/value.h"

namespace metastore::resp {

inline constexpr int64_t kMaxValueBytes = int64_t{1} << 30;

enum class ParseResult { kValue, kNeedMore, kError };

// Reads one value from the front of *in and moves *in behind it. Otherwise *in stays: kNeedMore
// where the bytes are only the beginning of a value, kError (with *error set, if given) where no
// more bytes can make it one. RESP3 attributes are skipped. Needs memory only for bytes that are
// there, and no stack by depth. It starts over at each call: hand it whole replies where it can
// matter.
ParseResult ParseValue(std::string_view* in, Value* value, std::string* error = nullptr);

}  // namespace metastore::resp

// Validates JSON text (RFC 8259) and makes it canonical (text.h).
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/status.h"
#include "features/json/limits.h"

namespace metastore::json {

struct Text {
  std::string canonical;
  size_t depth = 0;  // 0 for a scalar
};

// Of a repeated member name, the first position and the last value are kept. The error is a reply
// line. For invalid text it gives the offset of the first token that cannot be accepted. The result
// is within kMaxDocumentBytes and kMaxDepth. Charging `work` may throw LimitReached.
Result<Text> ParseText(std::string_view text, Work* work);
// The same with a Work of its own, whose limit is an error like the others. The default
// rules leave every canonical text as it is.
Result<Text> ParseText(std::string_view text, const Rules& rules = {.has_unsigned_integers = true});

}  // namespace metastore::json

// Decodes the CBOR (RFC 8949) in which Redis 8.8 saves a JSON document. Besides the data model of
// JSON it has arrays of one numeric type, as tagged little-endian byte strings (RFC 8746).
#pragma once

#include <string>

#include "base/status.h"
#include "rdb/input.h"

namespace metastore::json {

// Takes one item from `in` and returns it as JSON text. The text is not canonical, and its strings
// may not be UTF-8, so it must pass ParseText. kCorruption: the bytes are not CBOR.
// kInvalidArgument: no document can hold the item. Both messages are noun phrases.
Result<std::string> TextOfCbor(rdb::Input& in);

}  // namespace metastore::json

// Skips the values that metaStore cannot store, so that the rest of a file can be read.
//
//   module := id:length (kind:length datum)* 0        id: nine 6-bit characters, 10 bits of version
//   array  := count:length (0 | 1 cursor:length) (index:length kind:length datum)*
//   key metadata := count:length (class:4 bytes (kind:length datum)* 0)*
#pragma once

#include <string>

#include "rdb/decoder.h"

namespace metastore::rdb {

bool SkipModuleValue(Decoder& decoder, std::string* type_name);
bool SkipArray(Decoder& decoder);
// What modules of Redis have attached to the next key.
bool SkipKeyMetadata(Decoder& decoder);

}  // namespace metastore::rdb

// Skips the values that metaStore cannot store, so that the rest of a file can be read.
//
//   module := id:length (kind:length datum)* 0        id: nine 6-bit characters, 10 bits of version
//   array  := count:length (0 | 1 cursor:length) (index:length kind:length datum)*
#pragma once

#include <string>

#include "rdb/decoder.h"

namespace metastore::rdb {

bool SkipModuleValue(Decoder& decoder, std::string* type_name);
bool SkipArray(Decoder& decoder);

}  // namespace metastore::rdb

// The RDB form of JSON documents. The value has one field, a string: JSON text in version 3, which
// is the one that is written, and CBOR (cbor.h) in version 4.
#pragma once

#include "rdb/module_codec.h"

namespace metastore::json {

const rdb::ModuleCodec& JsonCodec();

}  // namespace metastore::json

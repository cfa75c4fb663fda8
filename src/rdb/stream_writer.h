// The streams of value_writer.h; value_reader_streams.cc has the grammar.
#pragma once

#include <cstdint>
#include <functional>

#include "rdb/output.h"
#include "rdb/rdb_format.h"
#include "types/stream.h"

namespace metastore::rdb {

// Calls `begin` before it writes anything.
void WriteStream(const types::Stream& stream, uint16_t version,
                 const std::function<void(RdbType)>& begin, Output& out);

}  // namespace metastore::rdb

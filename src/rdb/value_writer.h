// Writes one value in RDB form, for DUMP and for files. A file needs memory only for the largest
// element. The bytes of a payload, and the reads that make it, are part of the state machine.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/status.h"
#include "engine/core/view.h"
#include "rdb/output.h"
#include "types/core/encoding.h"
#include "types/core/keyspace.h"

namespace metastore::rdb {

// The oldest version of Redis's format that holds all of the value.
uint16_t VersionNeeded(const engine::View& view, types::KeyPlace place,
                       const types::Header& header);
// kInvalidArgument names the key and what `version` would lose of it.
Status CheckVersionHolds(uint16_t version, uint16_t needed, types::KeyPlace place);

// The same for a server that lacks the modules.
Status CheckNeedsNoModule(const types::Header& header, types::KeyPlace place);

// A file also gets the key and its expiry time. What `version` cannot hold is left out, except that
// released stream entries go to a new consumer. False if Output::Continue was.
bool WriteValue(const engine::View& view, types::KeyPlace place, const types::Record& record,
                const types::EncodingLimits& limits, uint16_t version, Output& out);

}  // namespace metastore::rdb

// Applies the chunks of an import (rdb/chunk.h). A key that spans chunks is built outside the
// keyspace and appears with its last piece, so no client sees a part of it. Apply role; needs state
// machine engine::kMigration.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/status.h"
#include "commands/core/context.h"
#include "types/core/loads.h"

namespace metastore::commands {

// What happens to a key or library whose name is taken.
enum class Existing : uint8_t { kKeep, kReplace };

// Applies chunk `number`, counted from 0, of a load that types::BeginLoad started, and returns the
// totals so far. A chunk that was already applied is ignored. Errors are replies, and leave the
// state unchanged: an unknown load, a gap in the numbers, an invalid chunk or library.
Result<types::Load> LoadChunk(WriteContext& ctx, std::string_view load_id, uint64_t number,
                              std::string_view chunk, Existing existing);

}  // namespace metastore::commands

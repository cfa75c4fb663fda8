// Turns the RDB snapshot that follows +FULLRESYNC into steps while it arrives; no file is written.
//
//   transfer := '$' size CRLF rdb  |  "$EOF:" mark:40 CRLF rdb mark:40
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/client.h"
#include "features/migration/node/stream_decoder.h"

namespace metastore::migration {

// Skips the empty lines that a source sends while it prepares a snapshot.
Result<std::string> ReadNonEmptyLine(client::Client* source);

// Emits the steps from kBeginSnapshot to the last kChunk, and returns the database that is selected
// at the start of the stream. kCorruption: the snapshot cannot be imported. With `kept_slots`, the
// keys of other slots are left out. With `is_shadowed`, the old data stays until
// Step::Kind::kPublish.
Result<uint64_t> ReadSnapshot(client::Client* source, std::string_view replication_id,
                              std::string_view slots, const EmitStep& emit,
                              const std::optional<SlotSet>& kept_slots = std::nullopt,
                              bool is_shadowed = false, bool skips_unsupported = false);

}  // namespace metastore::migration

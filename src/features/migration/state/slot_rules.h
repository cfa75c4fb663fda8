// What cluster-strict requires of both kinds of import: they store keys only in database 0 and in
// slots that the shard owns, and they never overlap a slot move of that shard. A shard's slots are
// therefore constant while it imports. Without cluster-strict, every check passes.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/algorithms/slot_set.h"
#include "base/status.h"
#include "commands/core/command_spec.h"
#include "engine/core/view.h"

namespace metastore::migration {

// The IDs in types/core/loads.h of the imports that clients send start with this.
inline constexpr std::string_view kClientLoadPrefix = "client:";

// The errors of these three are replies.
Status CheckImportMayBegin(const engine::View& view);
// Accepts a malformed chunk, which loading it refuses.
Status CheckChunk(const engine::View& view, std::string_view chunk);
// The arity must fit.
Status CheckSourceCommand(const engine::View& view, const commands::CommandSpec& spec, int db,
                          commands::Args args);

// The error is the reason for refusing a move.
Status CheckNoImport(const engine::View& view);

// The slots whose keys a live import keeps. Nullopt: all.
std::optional<SlotSet> KeptSlots(const engine::View& view);

// How the keys that a source's command reads or writes relate to a shard's slots.
enum class Reach : uint8_t { kNoKeys, kInside, kOutside, kBoth };
Reach ReachOf(const commands::CommandSpec& spec, commands::Args args, const SlotSet& slots);

}  // namespace metastore::migration

// Handlers of the sorted-set group that stand in files of their own; the table is in
// sorted_set_commands.cc.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "commands/core/context.h"
#include "types/sorted_set.h"

namespace metastore::commands {

// The sorted set, nothing where the key is absent, or the error.
Result<std::optional<types::SortedSet>> FindSortedSet(const engine::View& view, int db,
                                                      std::string_view key);

// Replaces `key` with a sorted set of `members`, announces `event` and replies with their number.
void StoreMembers(WriteContext& ctx, std::string_view key, std::vector<types::ScoredMember> members,
                  std::string_view event, resp::Writer& reply);

// sorted_set_ranges.cc
enum class By : uint8_t { kRank, kScore, kLex };
Status ZRange(ReadContext& ctx, Args args, resp::Writer& reply);
// The older forms of ZRANGE, whose names fix the kind of range and the direction.
Status ShowRange(ReadContext& ctx, Args args, By by, types::Direction direction,
                 resp::Writer& reply);
Status ZRangeStore(WriteContext& ctx, Args args, resp::Writer& reply);
Status CountRange(ReadContext& ctx, Args args, By by, resp::Writer& reply);
Status RemoveRange(WriteContext& ctx, Args args, By by, std::string_view event,
                   resp::Writer& reply);

// sorted_set_algebra_commands.cc
enum class Algebra : uint8_t { kUnion, kInter, kDiff };
Status ShowCombination(ReadContext& ctx, Args args, Algebra algebra, std::string_view command,
                       resp::Writer& reply);
Status StoreCombination(WriteContext& ctx, Args args, Algebra algebra, std::string_view command,
                        resp::Writer& reply);
Status ZInterCard(ReadContext& ctx, Args args, resp::Writer& reply);

}  // namespace metastore::commands

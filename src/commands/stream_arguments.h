// What the commands of streams share: ids and intervals as Redis reads them, errors, and how
// entries are replied.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "commands/core/context.h"
#include "resp/writer.h"
#include "types/stream.h"

namespace metastore::commands {

// "ms-seq", or "ms" with the sequence number that is missing then.
Result<types::StreamId> ParseStreamId(std::string_view text, uint64_t missing_seq = 0);
// "-" and "+", too, for the first and the last id that there can be.
Result<types::StreamId> ParseStreamIdOrEdge(std::string_view text, uint64_t missing_seq = 0);
Result<std::vector<types::StreamId>> ParseStreamIds(Args args);

// XADD's: "*" as the whole or as the sequence number leaves it to the stream.
struct NewStreamId {
  std::optional<uint64_t> ms;
  std::optional<uint64_t> seq;
};
Result<NewStreamId> ParseNewStreamId(std::string_view text);

// The ends of XRANGE's interval, which "(" excludes: what they come to with both ends included.
Result<types::StreamId> ParseIntervalStart(std::string_view text);
Result<types::StreamId> ParseIntervalEnd(std::string_view text);

// COUNT's number; one below 0 is 0.
Result<uint64_t> ParseCount(std::string_view text);

// Where the word stands among the options of XREAD and XREADGROUP; none: it does not.
std::optional<size_t> FindReadOption(Args args, std::string_view word);
// The same, but the search ends at CLAIM. This is for checks on a script's calls, whose outcome
// must stay the same in entries from before that option existed.
std::optional<size_t> FindReadOptionBeforeClaim(Args args, std::string_view word);

// What the removal of an entry does about the consumer groups that reference it.
enum class ReferencePolicy : uint8_t {
  kKeep,          // KEEPREF: it stays pending
  kDelete,        // DELREF: it is acknowledged in every group
  kAcknowledged,  // ACKED: it is not removed
};
std::optional<ReferencePolicy> ReferencePolicyOf(std::string_view option);

// The count after one more delivery. It stays at the maximum, which XNACK FATAL sets.
uint64_t NextDeliveries(const engine::View& view, uint64_t deliveries);

// `where` follows the text.
Status NoSuchGroup(std::string_view key, std::string_view group, std::string_view where = {});
// XGROUP's and XINFO's, of a stream that is there.
Status NoSuchGroupOfKey(std::string_view key, std::string_view group);

void ReplyId(types::StreamId id, resp::Writer& reply);
// The id and the array of its fields and values.
void ReplyEntry(types::StreamId id, types::StreamFields fields, resp::Writer& reply);
// As XREADGROUP CLAIM shows it.
void ReplyEntry(types::StreamId id, types::StreamFields fields, int64_t idle_ms,
                uint64_t deliveries, resp::Writer& reply);
// An array of at most `count` entries (0: all) from `first` to `last`, or in reverse.
void ReplyEntries(const types::Stream& stream, types::StreamId first, types::StreamId last,
                  uint64_t count, resp::Writer& reply, bool reverse = false);

}  // namespace metastore::commands

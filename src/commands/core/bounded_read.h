// Replies where only so much of them has a place: of reads whose reply may be of any size, and of
// transactions.
//
// The replies of a transaction are made whole and leave as one. Once they take kMaxWholeReplyBytes,
// further reads are refused. Writes run all the same, and their replies are kept, on disk if need
// be (machine/reply_keeper.h).
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>

#include "commands/core/command_spec.h"

namespace metastore::commands {

// What the replies of a transaction may take, and each one of a kLargeReply command in a script.
inline constexpr size_t kMaxWholeReplyBytes = size_t{64} << 20;

// What is left of it for the next reply of a transaction, the earlier ones being that long.
constexpr size_t RoomBehind(size_t bytes) {
  return kMaxWholeReplyBytes - std::min(bytes, kMaxWholeReplyBytes);
}

// Runs a read handler as long as what it adds to *out stays below `limit_bytes` and, with
// `in_a_moment`, as long as it does not walk over much without a reply. False: it was left, by an
// exception of its writer's sink, which goes no further than here. Otherwise *status is the
// handler's.
bool RunBounded(const CommandSpec& spec, ReadContext& context, Args args, int protocol,
                size_t limit_bytes, bool in_a_moment, std::string* out, Status* status,
                size_t earlier_bytes = 0);

// The reply, or the error, of a read whose reply is made whole: inside a transaction or a script,
// and in the log. Without any room it is not run; only a kLargeReply command ends where that ends.
void RunWhole(const CommandSpec& spec, ReadContext& context, Args args, int protocol,
              size_t room_bytes, std::string* out);

// Of a local command that ran without room: its reply, which *out has from `start` on, gives way to
// an error where it is long. What says OK, or why the command failed, is not.
void DropLongReply(size_t start, std::string* out);

// RunWhole's error.
Status ReplyTooLarge();

}  // namespace metastore::commands

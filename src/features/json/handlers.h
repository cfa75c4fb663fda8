// The handlers of the JSON commands, and what they share. They may throw LimitReached, which the
// table in commands.cc catches.
#pragma once

#include <string_view>

#include "commands/core/context.h"
#include "features/json/limits.h"
#include "features/json/parser.h"

namespace metastore::json {

using commands::Args;
using commands::ReadContext;
using commands::WriteContext;

inline Status MissingKey() {
  return Error("ERR could not perform this operation on a key that doesn't exist");
}
inline Status OtherType() { return Error("Existing key has wrong Redis type"); }
inline Status MissingPath() { return Error("ERR Path does not exist"); }

// An optional path, which defaults to the legacy root.
inline std::string_view PathArgument(Args args, size_t at) {
  return at < args.size() ? args[at] : ".";
}

// Checks the word after FORMAT. Replies are always JSON text.
Status CheckFormat(std::string_view format);
// Of canonical text. RESP's integers end at 2^63-1, so a larger one is sent as a big number.
void WriteInteger(std::string_view text, resp::Writer& reply);

Status Get(ReadContext& ctx, Args args, resp::Writer& reply);
Status MGet(ReadContext& ctx, Args args, resp::Writer& reply);
Status TypeOfMatches(ReadContext& ctx, Args args, resp::Writer& reply);
Status StrLen(ReadContext& ctx, Args args, resp::Writer& reply);
Status ArrLen(ReadContext& ctx, Args args, resp::Writer& reply);
Status ArrIndex(ReadContext& ctx, Args args, resp::Writer& reply);
Status ObjLen(ReadContext& ctx, Args args, resp::Writer& reply);
Status ObjKeys(ReadContext& ctx, Args args, resp::Writer& reply);
Status Resp(ReadContext& ctx, Args args, resp::Writer& reply);
Status DebugMemory(ReadContext& ctx, Args args, resp::Writer& reply);

Status Set(WriteContext& ctx, Args args, resp::Writer& reply);
Status MSet(WriteContext& ctx, Args args, resp::Writer& reply);
Status Merge(WriteContext& ctx, Args args, resp::Writer& reply);
Status Del(WriteContext& ctx, Args args, resp::Writer& reply);
Status Clear(WriteContext& ctx, Args args, resp::Writer& reply);

Status NumIncrBy(WriteContext& ctx, Args args, resp::Writer& reply);
Status NumMultBy(WriteContext& ctx, Args args, resp::Writer& reply);
Status NumPowBy(WriteContext& ctx, Args args, resp::Writer& reply);
Status Toggle(WriteContext& ctx, Args args, resp::Writer& reply);
Status StrAppend(WriteContext& ctx, Args args, resp::Writer& reply);
Status ArrAppend(WriteContext& ctx, Args args, resp::Writer& reply);
Status ArrInsert(WriteContext& ctx, Args args, resp::Writer& reply);
Status ArrPop(WriteContext& ctx, Args args, resp::Writer& reply);
Status ArrTrim(WriteContext& ctx, Args args, resp::Writer& reply);

}  // namespace metastore::json

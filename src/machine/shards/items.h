// The kinds of log item that sharding adds. Each has one argument, a request, and replies in RESP2
// with a bulk string or an error line. Malformed requests give an error on every replica alike.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "machine/batch.h"
#include "machine/feature.h"

namespace metastore::shards {

inline constexpr replica::ItemKind kMoveItem{18};
inline constexpr replica::ItemKind kStepsItem{19};
inline constexpr replica::ItemKind kDropItem{20};
inline constexpr replica::ItemKind kDirectoryItem{21};
inline constexpr replica::ItemKind kResumeItem{22};
inline constexpr replica::ItemKind kSharedStateItem{23};
inline constexpr replica::ItemKind kRelayItem{24};
inline constexpr replica::ItemKind kRecoveryItem{25};

// An ItemType::check.
Status CheckOneArgument(const replica::ItemToCheck& item);

// Appends the reply. An error with Code::kBusy means "ask again soon", and keeps that code.
void WriteItemReply(const Result<std::string>& result, std::string* out);
// The reverse. Other errors have Code::kReply, and no prefix such as ERR.
Result<std::string> ParseItemReply(std::string_view reply);

inline Status Refusal(std::string cause) { return {Code::kReply, std::move(cause)}; }
inline Status NotYet(std::string cause) { return {Code::kBusy, std::move(cause)}; }
inline Status Malformed() { return Refusal("a request between shards is malformed"); }

}  // namespace metastore::shards

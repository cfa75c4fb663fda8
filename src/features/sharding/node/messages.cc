// The list of message handlers. A new one adds a row to kHandlers.
#include "features/sharding/node/messages.h"

#include <algorithm>
#include <array>

#include "features/sharding/node/administration.h"
#include "features/sharding/node/gossip.h"
#include "features/sharding/node/moves/mover.h"
#include "features/sharding/node/moves/slot_sender.h"
#include "features/sharding/node/shared/change_feed.h"
#include "features/sharding/node/shared/copier.h"
#include "machine/shards/items.h"

namespace metastore::sharding {
namespace {

struct MessageHandler {
  Method method;
  Result<std::string> (*answer)(Port& port, std::string_view body);
};

constexpr MessageHandler kHandlers[] = {
    {Method::kChangeFeed, AnswerChangeFeed}, {Method::kDigestSlots, AnswerDigest},
    {Method::kExchangeMaps, AnswerExchange}, {Method::kCheckJoined, AnswerCheckJoined},
    {Method::kOfferSlots, AnswerOffer},      {Method::kAskDecision, AnswerDecision},
    {Method::kReadCopy, AnswerCopy},         {Method::kAskRoom, AnswerRoom},
    {Method::kCatchUp, AnswerCatchUp},
};

constexpr std::array kRemoteItems = {shards::kMoveItem,      shards::kStepsItem,
                                     shards::kDirectoryItem, shards::kSharedStateItem,
                                     shards::kRelayItem,     shards::kRecoveryItem};

}  // namespace

std::string MessageFor(Method method, std::string_view body) {
  return std::string(1, static_cast<char>(method)).append(body);
}

std::string MessageFor(replica::ItemKind kind, std::string_view request) {
  return std::string{static_cast<char>(Method::kLog), static_cast<char>(kind)}.append(request);
}

std::optional<LogMessage> AsLogMessage(std::string_view message) {
  if (message.size() < 2 || static_cast<Method>(message[0]) != Method::kLog) return std::nullopt;
  const auto kind = static_cast<replica::ItemKind>(message[1]);
  if (std::ranges::count(kRemoteItems, kind) == 0) return std::nullopt;
  return LogMessage{kind, message.substr(2)};
}

Result<std::string> Answer(Port& port, std::string_view message) {
  if (const std::optional<LogMessage> item = AsLogMessage(message)) {
    return port.Propose(item->kind, item->request);
  }
  for (const MessageHandler& handler : kHandlers) {
    if (message.starts_with(static_cast<char>(handler.method))) {
      return handler.answer(port, message.substr(1));
    }
  }
  return shards::Refusal("this version does not know the message; upgrade all shards");
}

}  // namespace metastore::sharding

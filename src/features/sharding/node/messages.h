// The messages between shards. Any member of the receiving shard answers one.
//
//   message := 0 kind:u8 request       puts an item into the receiver's log, and returns its reply
//            | method:u8 body          runs a handler, which may block
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "features/sharding/node/port.h"

namespace metastore::sharding {

// Never renumber.
enum class Method : uint8_t {
  kLog = 0,
  kExchangeMaps = 1,
  kDigestSlots = 2,
  kOfferSlots = 3,
  kAskDecision = 4,
  kAskRoom = 5,
  kReadCopy = 8,
  kCatchUp = 9,
  kCheckJoined = 16,
  kHttp = 32,  // features/sharding/node/http/forwarder.h
  kChangeFeed = 33,
};

struct LogMessage {
  replica::ItemKind kind;
  std::string_view request;
};

std::string MessageFor(Method method, std::string_view body);
std::string MessageFor(replica::ItemKind kind, std::string_view request);
// Nullopt unless the message is for the log, and shards may send its kind of item.
std::optional<LogMessage> AsLogMessage(std::string_view message);

// Answers any message on the receiving node.
Result<std::string> Answer(Port& port, std::string_view message);

}  // namespace metastore::sharding

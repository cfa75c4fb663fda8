#include "features/sharding/state/shared_state/relay.h"

#include <compare>
#include <optional>

#include "commands/core/published_messages.h"
#include "features/sharding/state/shared_state/outbox.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/published.h"

namespace metastore::sharding {
namespace {

struct LogPlace {
  static std::optional<LogPlace> Decode(std::string_view bytes) {
    LogPlace place;
    if (!TakeFields(&bytes, place.incarnation, place.index, place.ordinal)) return std::nullopt;
    return place;
  }
  friend auto operator<=>(const LogPlace&, const LogPlace&) = default;

  uint64_t incarnation = 0;
  uint64_t index = 0;
  uint64_t ordinal = 0;
};

struct RelayedMessage {
  LogPlace place;
  std::string_view channel;
  std::string_view text;
};

}  // namespace

std::vector<replica::ItemType> Relay::ItemTypes() const {
  return {{shards::kRelayItem, replica::Touches::kNoKeys, shards::CheckOneArgument}};
}

void Relay::Apply(const replica::Item& item, bool /*own*/, std::string* reply) {
  shards::WriteItemReply(Deliver(item.args[0]), reply);
}

Result<std::string> Relay::Deliver(std::string_view request) {
  shards::ShardId origin = 0;
  RelayedMessage next;
  if (engine::SlotStatesOf(txn()) == nullptr ||
      !TakeFields(&request, origin, next.place.incarnation)) {
    return shards::Malformed();
  }
  std::vector<RelayedMessage> messages;
  while (!request.empty()) {
    if (!TakeFields(&request, next.place.index, next.place.ordinal, next.channel, next.text)) {
      return shards::Malformed();
    }
    messages.push_back(next);
  }
  std::string key(kRelayPrefix), record;
  PutBig64(&key, origin);
  LogPlace last;
  if (txn().Get(engine::Family::kSystem, key, &record)) {
    last = LogPlace::Decode(record).value_or(last);
  }
  for (const RelayedMessage& message : messages) {
    if (message.place <= last) continue;
    last = message.place;
    txn().events().Publish(message.channel, message.text);
  }
  txn().Put(engine::Family::kSystem, key,
            shards::EncodeFields(last.incarnation, last.index, last.ordinal));
  return std::string();
}

void Relay::ShareWith(const engine::Interest& interest) { interest.Shared<Outbox>(); }

void Relay::BeginEntry() {
  auto& published = txn().Attached<commands::PublishedMessages>();
  if (published.wanted) published = {};
  if (engine::SlotStatesOf(txn()) == nullptr) return;
  const engine::Interest* const interest = txn().events().listeners();
  published.wanted = interest != nullptr && shards::PublishedOf(*interest).map() != nullptr;
}

void Relay::EndEntry() {
  auto& published = txn().Attached<commands::PublishedMessages>();
  if (!published.wanted) return;
  txn().events().listeners()->Shared<Outbox>().Append(txn().entry_index(), txn().wall_ms(),
                                                      published);
  published = {};
}

std::vector<replica::RecordType> Relay::RecordTypes() const {
  const auto is_valid = [](replica::SystemRecord record) {
    return record.name.size() == sizeof(uint64_t) && LogPlace::Decode(record.value).has_value();
  };
  return {{kRelayPrefix, is_valid, "the position of a shard's relayed messages does not decode"}};
}

}  // namespace metastore::sharding

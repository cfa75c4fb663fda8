// PublishedMessages: what PUBLISH has sent in the current entry, for the relay to other shards
// (features/sharding/state/shared_state/relay.h). It is attached to the Txn, and no replicated
// state depends on it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/charged_bytes.h"
#include "engine/core/txn.h"

namespace metastore::commands {

// Of the messages that wait for the relay. A larger message reaches only its own shard.
inline constexpr size_t kMaxRelayedBytes = 64 << 20;

struct PublishedMessages {
  struct Message {
    size_t bytes() const { return charged_bytes::kPublishedMessage + channel.size() + text.size(); }
    std::string channel;
    std::string text;
  };

  bool wanted = false;
  std::vector<Message> messages;
  size_t bytes = 0;
  uint64_t dropped = 0;
};

inline void NotePublished(engine::Txn& txn, std::string_view channel, std::string_view text) {
  auto& published = txn.Attached<PublishedMessages>();
  if (!published.wanted) return;
  if (published.bytes + channel.size() + text.size() > kMaxRelayedBytes) {
    ++published.dropped;
    return;
  }
  published.messages.push_back({std::string(channel), std::string(text)});
  published.bytes += published.messages.back().bytes();
  txn.OnRollback([&published] {
    published.bytes -= published.messages.back().bytes();
    published.messages.pop_back();
  });
}

}  // namespace metastore::commands

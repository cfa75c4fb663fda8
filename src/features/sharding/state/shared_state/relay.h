// Relay: the replicated side of PUBLISH across shards. It fills the node's Outbox with the messages
// of its own shard's clients, and publishes those that other shards send. It never passes those on.
//
// A message is identified by its place in its origin's log. The receiver stores the last place of
// each origin and skips what is not beyond it, so retries and a new leader repeat no message.
//
//   kRelayItem             := origin incarnation (index ordinal channel:bytes text:bytes)*
//   '+relay:' origin:be64  := incarnation index ordinal                    numbers are varints
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "machine/feature.h"

namespace metastore::sharding {

inline constexpr std::string_view kRelayPrefix = "+relay:";

class Relay final : public replica::Feature {
 public:
  std::vector<replica::ItemType> ItemTypes() const override;
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  void ShareWith(const engine::Interest& interest) override;
  void BeginEntry() override;
  void EndEntry() override;
  std::vector<replica::RecordType> RecordTypes() const override;

 private:
  Result<std::string> Deliver(std::string_view request);
};

}  // namespace metastore::sharding

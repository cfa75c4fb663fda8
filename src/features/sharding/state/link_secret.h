// LinkSecret: the feature that rotates ShardMap::secret. Each shard takes three steps, and each
// step begins when all nodes of all shards have applied the one before it.
//
//   OLD  --accept-->  OLD +NEW  --send-->  NEW -OLD  --drop-->  NEW
//
// A shard sends the first secret and accepts both. Other shards cannot propose the item, so the old
// secret does not reveal the new one.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "machine/feature.h"

namespace metastore::sharding {

// request := step ' ' secret    The reply is the secret that the rotation leads to. That of shard 0
//                               to `accept` is another one if an earlier rotation is unfinished.
inline constexpr replica::ItemKind kLinkSecretItem{26};

struct LinkSecrets {
  // It borrows from `stored`.
  explicit LinkSecrets(std::string_view stored);

  bool is_rotating() const { return !other.empty(); }
  std::string_view newest() const { return is_other_new ? other : sent; }

  std::string_view sent;
  std::string_view other;
  bool is_other_new = false;
};

class LinkSecret final : public replica::Feature {
 public:
  std::vector<replica::ItemType> ItemTypes() const override;
  void Apply(const replica::Item& item, bool own, std::string* reply) override;

 private:
  Result<std::string> Run(std::string_view request);
};

}  // namespace metastore::sharding

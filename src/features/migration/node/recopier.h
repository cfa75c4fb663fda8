// Recopier: replaces stale keys (state/stale_keys.h) with the source's values. One transaction on
// the source reads the values and its offset, and the copy enters the log when the stream reaches
// exactly that offset. A copy is therefore right whatever was skipped before, and a link that ends
// can forget it. Link thread.
#pragma once

#include <chrono>
#include <deque>
#include <set>
#include <string>
#include <vector>

#include "client/client.h"
#include "features/migration/node/stream_decoder.h"
#include "features/migration/state/stale_keys.h"

namespace metastore::migration {

// Of the keys that one round adds, and of those that it repeats from earlier rounds.
inline constexpr size_t kMaxKeysPerRound = 1024;

class Recopier {
 public:
  // With `skips_unsupported`, a key that cannot be stored counts as absent.
  Recopier(EmitStep emit, bool skips_unsupported)
      : emit_(std::move(emit)), skips_unsupported_(skips_unsupported) {}

  bool IsReady() const { return copies_.empty() && std::chrono::steady_clock::now() >= ready_at_; }
  // Reads the keys that have been stale longest. kCorruption: the source refuses, or has keys in a
  // database above 15.
  Status Fetch(client::Client* source, const StaleKeys& stale, std::string_view replication_id,
               bool is_cluster);
  // Call it after each kCommands step, and after Fetch. kCorruption: a value is unsupported.
  Status OnOffset(uint64_t offset);

 private:
  struct Copy {
    std::vector<StaleKeys::Key> keys;
    // To INFO, and to SELECT, DUMP and PEXPIRETIME for each key.
    std::vector<resp::Value> replies = {};
    uint64_t offset = 0;
  };

  void ChooseKeys(const StaleKeys& stale);
  Status Emit(const Copy& copy) const;

  const EmitStep emit_;
  const bool skips_unsupported_;
  std::set<StaleKeys::Key> keys_;  // of the last round
  uint64_t spreads_ = 0;
  std::deque<Copy> copies_;
  std::chrono::steady_clock::time_point ready_at_;
};

}  // namespace metastore::migration

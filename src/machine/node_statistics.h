// NodeStatistics: what this node counts and times while it applies entries. None of it is
// replicated, and no result depends on it. Apply role.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "commands/core/command_spec.h"
#include "machine/batch.h"

namespace metastore::replica {

// Times the commands of this node's clients.
class CommandTimer {
 public:
  explicit CommandTimer(const Clock* clock) : clock_(clock) {}

  void Restart() {
    began_ns_ = clock_->BootNs();
    item_ns_ = 0;
  }
  void EndCommand(const commands::CommandSpec& spec, commands::Args args, int64_t reply_bytes,
                  const OwnClientSettings& limits) {
    const int64_t began_ns = std::exchange(began_ns_, clock_->BootNs());
    const int64_t ns = began_ns_ - began_ns;
    item_ns_ += ns;
    // The arguments of a command that changes users may hold passwords.
    const bool secret = (spec.flags & commands::kChangesUsers) != 0;
    if ((ns >= limits.slow_ns || reply_bytes >= limits.large_reply_bytes) && !secret) {
      slow_.emplace_back(ns, args).reply_bytes = reply_bytes;
    }
  }
  // Reports the commands since the last call as those of the reply's last item.
  void EndItem(BatchReply* reply) {
    reply->ends.back().ns = std::exchange(item_ns_, 0);
    const auto item = static_cast<uint32_t>(reply->ends.size() - 1);
    for (commands::SlowCommand& slow : slow_) reply->slow.push_back({item, std::move(slow)});
    slow_.clear();
  }

 private:
  const Clock* clock_;
  int64_t began_ns_ = 0;
  int64_t item_ns_ = 0;
  std::vector<commands::SlowCommand> slow_;
};

struct NodeStatistics {
  CommandTimer timer;
  uint64_t expired_keys = 0;
  uint64_t expired_fields = 0;
};

}  // namespace metastore::replica

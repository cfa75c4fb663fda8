// UsageExchange: keeps the usage tables of all nodes alike, so that any leader knows the hot keys.
//
// Each node reports its reads to its peers. Reports can be lost, so it also tells them how many it
// has sent. A node that has missed reports, has just started or has installed a snapshot copies
// the sender's table, one page at a time. Raft role.
//
//   body := report                               its last byte is 0 or 1 (usage_table.h)
//         | reports_sent:be64 'n'                this and the rest: from state machine 10 on
//         | cursor:be64 'q'                      requests a page
//         | cursor:be64 next:be64 page 'p'
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "features/eviction/usage_table.h"
#include "raft/membership.h"

namespace metastore::eviction {

inline constexpr int64_t kReportCountIntervalMs = 250;

class UsageExchange {
 public:
  // Frames to one peer arrive in order or not at all.
  using Send = std::function<void(raft::NodeId to, std::string_view body)>;

  // `seed` must differ between runs, so that peers notice a restart.
  UsageExchange(UsageTable* table, raft::NodeId self, uint64_t seed, Send send)
      : table_(table), self_(self), send_(std::move(send)), reports_sent_(seed) {}

  // Call it every few milliseconds. Each call requests at most one page from each peer.
  void OnTick(const raft::Membership& membership, int64_t now_ms);
  // False if the body is malformed.
  bool OnFrame(raft::NodeId from, std::string_view body, int64_t now_ms);

 private:
  struct Peer {
    uint64_t reports_received = 0;
    std::optional<uint64_t> copied_at_gap;  // UsageTable::gaps() when the last valid copy began
    std::optional<uint64_t> cursor;         // of the copy in progress
    bool must_request = false;
  };

  void OnCount(Peer& peer, uint64_t reports_sent);
  void SendPage(raft::NodeId to, uint64_t cursor, int64_t now_ms);

  UsageTable* const table_;
  const raft::NodeId self_;
  const Send send_;
  uint64_t reports_sent_;
  int64_t next_count_ms_ = 0;
  std::map<raft::NodeId, Peer> peers_;
};

}  // namespace metastore::eviction

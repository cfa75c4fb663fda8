// Route: the connections to one other shard. Replies come in order on each, so a caller gets a
// connection of its own where possible, and a slow message delays no other caller. Thread of Links
// only.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "features/sharding/node/links/connection.h"

namespace metastore::sharding {

// What all routes share.
struct Dialing {
  std::function<client::Endpoint()> defaults;  // the TLS options
  TaskPool* pool = nullptr;
  std::function<void()> wake;
  std::function<std::string(std::string_view cluster)> make_claim;  // may be null; see claim.h
};

class Route {
 public:
  static constexpr size_t kMaxConnections = 6;

  struct Entry {
    Entry(shards::ShardId to, std::string token, std::vector<client::Endpoint> members,
          const Dialing& dialing, int64_t now_ms, std::vector<std::string> reminders)
        : connection(to, std::move(token), std::move(members), dialing.pool, dialing.wake, now_ms,
                     std::move(reminders)) {}

    Connection connection;
    bool is_retired = false;  // it takes no more calls
    bool is_ready = true;     // it has something to do
  };

  Route(shards::ShardId to, const Dialing* dialing) : to_(to), dialing_(dialing) {}

  // Call it before the first Send, and when the map has changed.
  void Follow(const shards::ShardMap& map);
  void Send(const std::shared_ptr<LinkCall>& call, int64_t now_ms);
  // Advances the connections that are ready or being established, or all, and closes useless ones.
  void Advance(bool all, int64_t now_ms);

  std::list<Entry>& entries() { return entries_; }

 private:
  Entry* Choose(uint64_t caller, int64_t now_ms);
  Entry* Open(int64_t now_ms);
  // Returns why the connection is to be closed, if it is.
  Status Tend(Entry* entry, int64_t now_ms);
  bool Claims() const { return !claiming_cluster_.empty() && dialing_->make_claim; }
  bool IsDown(const client::Endpoint& member) const;
  Status Unreachable(const Status& cause) const;

  const shards::ShardId to_;
  const Dialing* const dialing_;
  std::string token_;
  std::string reminder_;
  std::string claiming_cluster_;  // empty while either shard is not in service
  replica::Topology topology_;
  std::list<Entry> entries_;
  std::string avoided_;  // the member that failed last, which is tried last
  Status dial_failure_;
  int64_t dial_failed_ms_ = 0;
};

}  // namespace metastore::sharding

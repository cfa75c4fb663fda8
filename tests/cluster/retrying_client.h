// A client that retries as go-redis and redis-py do: after a timeout, a lost connection or
// CLUSTERDOWN, it sends its writes to another node. Each attempt pushes its own ID to one list.
// It uses plain sockets, because hiredis cannot read the replies that arrive after a timeout.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/cluster/attempts.h"
#include "tests/cluster/harness.h"

namespace metastore::cluster_test {

// Belongs to the thread that calls Run. Other threads may read the results after Run returns.
class RetryingClient {
 public:
  static constexpr char kListKey[] = "attempts";

  struct Options {
    std::string name;
    std::vector<int> ports;
    Millis timeout;
    // False leaves a connection open after a timeout, as a proxy or a paused machine would.
    bool closes;
    uint64_t seed;
  };

  // `event` names the latest fault, and must outlive the client.
  RetryingClient(Options options, const std::atomic<const char*>* event);
  ~RetryingClient();

  void Run(const std::atomic<bool>& stop);

  const std::vector<Attempt>& attempts() const { return attempts_; }
  // The first reply that no fault explains, or "".
  const std::string& unexpected_reply() const { return unexpected_reply_; }

 private:
  struct Connection;

  // Sends `writes` to the current node as one pipeline, and returns those that need a retry.
  std::vector<std::string> Try(const std::vector<std::string>& writes);
  void Send(const std::vector<std::string>& writes, Connection* connection);
  // Returns false if the connection is still open and owes replies at the deadline.
  bool Receive(Connection* connection, int64_t deadline_ms);
  void RecordReply(const std::string& reply, Connection* connection);
  void MoveToAnotherNode();

  const Options options_;
  const std::atomic<const char*>* const event_;
  Random random_;
  size_t node_;
  std::vector<std::unique_ptr<Connection>> pool_;  // by node; null if not connected
  std::vector<std::unique_ptr<Connection>> abandoned_;
  std::vector<Attempt> attempts_;
  std::string unexpected_reply_;
};

}  // namespace metastore::cluster_test

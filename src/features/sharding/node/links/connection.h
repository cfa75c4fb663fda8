// Connection: one pipelined connection to a member of another shard, and the calls that wait on it.
// It never blocks; a thread of a pool establishes it. Thread of Links only.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "base/task_pool.h"
#include "client/socket.h"
#include "machine/shards/shard_map.h"

namespace metastore::sharding {

// Shared by the caller and the thread of Links.
struct LinkCall {
  enum class Interest : uint8_t {
    kAwaited,
    kForgotten,  // it is still sent
    kTimedOut,   // it is not sent any more, and its member is suspected to hang
  };

  shards::ShardId to = 0;
  uint64_t caller = 0;  // the calls of one caller share a connection while any is unanswered
  std::string message;
  // On this node's monotonic clock, without the time that sending takes. The receiver refuses the
  // message after it. 0: never.
  int64_t expires_ms = 0;
  // Called at most once, usually on the thread of Links. It must not block.
  std::function<void(Result<std::string>)> done;
  std::atomic<bool> was_sent{false};  // at least in part
  std::atomic<Interest> interest{Interest::kAwaited};
};

struct GreetedSocket {
  std::unique_ptr<client::Socket> socket;
  // Converts LinkCall::expires_ms to a deadline on the member's clock.
  int64_t deadline_offset_ms = 0;
};

class Connection {
 public:
  // Beyond either, Add refuses. One message may be larger.
  static constexpr size_t kMaxUnsentBytes = 64 << 20;
  static constexpr size_t kMaxCalls = 16'384;

  // Connects to the first of the members that accepts the token, and then calls `wake`. Those that
  // refuse it are sent the `reminders` (wire.h).
  Connection(shards::ShardId to, std::string token, std::vector<client::Endpoint> members,
             TaskPool* dialers, std::function<void()> wake, int64_t now_ms,
             std::vector<std::string> reminders = {});
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  Status Add(std::shared_ptr<LinkCall> call, int64_t now_ms);
  // Does all that is possible without waiting. After an error, call Close.
  Status Advance(int64_t now_ms);
  // Fails all calls.
  void Close(const Status& cause);

  // These two are for poll(2). The descriptor is -1 until the connection is established.
  int fd() const { return socket_ != nullptr ? socket_->fd() : -1; }
  bool has_output() const { return written_ < output_.size(); }

  // Null until then.
  const client::Endpoint* member() const { return socket_ ? &socket_->endpoint() : nullptr; }
  // For the messages that are not written yet.
  void set_token(const std::string& token) { token_ = token; }
  size_t calls() const { return unsent_.size() + sent_.size(); }
  bool Serves(uint64_t caller) const;
  bool IsAwaited() const;
  // Whether its member has let a call time out, or could not answer one.
  bool is_suspect() const { return is_suspect_; }
  int64_t opened_ms() const { return opened_ms_; }
  int64_t last_progress_ms() const { return last_progress_ms_; }

 private:
  using Dialed = Result<GreetedSocket>;

  Status Write(int64_t now_ms);
  Status Read(int64_t now_ms);
  Status TakeReplies();

  const shards::ShardId to_;
  std::string token_;
  // The dialing thread shares it, and may outlive the connection.
  const std::shared_ptr<std::atomic<bool>> closed_ = std::make_shared<std::atomic<bool>>(false);
  std::future<Dialed> dialed_;
  std::unique_ptr<client::Socket> socket_;
  int64_t deadline_offset_ms_ = 0;
  std::deque<std::shared_ptr<LinkCall>> unsent_;
  size_t unsent_bytes_ = 0;
  std::deque<std::shared_ptr<LinkCall>> sent_;  // at least into output_
  std::string output_;
  size_t written_ = 0;
  std::string input_;
  bool is_suspect_ = false;
  int64_t last_progress_ms_;
  const int64_t opened_ms_ = last_progress_ms_;
};

}  // namespace metastore::sharding

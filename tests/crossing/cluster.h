// Three simulated nodes, of which the first has a Front, and clients of that.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "tests/crossing/front.h"
#include "tests/crossing/http_link.h"

namespace metastore::crossing {

using replica::timed::kMs;
using replica::timed::kSecond;

// The words of a command are separated by spaces. Its keys should have the hash tag {a}.
using Line = std::string;

class Cluster final : public replica::timed::World {
 public:
  // Node 2 leads unless the first does. Node 3 always follows at first.
  explicit Cluster(bool front_leads);

  Front& front() { return *front_; }
  int64_t now_ns() const { return time.now_ns(); }
  // False if that took more than `most_ns`.
  bool RunUntil(const std::function<bool()>& done, int64_t most_ns = 20 * kSecond);
  void Transfer();
  void Isolate(bool is_cut);

  // A write through node 3, which is repeated until it is applied, and then calls `done`.
  void Write(const Line& line, std::function<void()> done = nullptr);
  void WriteNow(const Line& line);
  // Makes this the shard that owns {a}. The steps of a move are freeze, abort, release and return.
  void BecomeShard();
  void Move(const std::string& step, std::function<void()> done = nullptr);
  bool has_writes() const { return !writes_.empty(); }
  // The number that a read finds in the state of node 3; 0 for a missing key.
  int64_t Read(const Line& line);

  int snapshots() const { return snapshots_; }

 private:
  struct Pending {
    std::string item;
    std::function<void()> done;
  };

  void Submit(Pending write);
  void OnAnswer(raft::NodeId id, uint64_t ticket, const replica::BatchReply* reply,
                bool failed) override;
  void OnSnapshot(raft::NodeId /*to*/, int64_t /*took_ns*/) override { ++snapshots_; }
  void OnTick(replica::timed::Node& /*node*/) override {}

  std::unique_ptr<Front> front_ = std::make_unique<Front>(this);
  std::map<uint64_t, Pending> writes_;  // by ticket
  uint64_t next_ticket_ = 1;
  bool is_shard_ = false;
  int snapshots_ = 0;
};

// A connection that reads all it is sent.
class Client {
 public:
  explicit Client(Cluster* cluster, bool uses_http = false);
  ~Client() { Close(); }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  bool CanSend(const Line& line) const;
  // In one segment.
  void Send(const std::vector<Line>& lines);
  // Runs the cluster until the reply has come, and removes that from replies().
  std::string Ask(const Line& line);
  // True if something has arrived.
  bool Receive();
  void EndInput() const;
  void Close();

  const std::vector<std::string>& replies() const { return replies_; }  // encoded
  bool is_open() const { return fd_ >= 0; }

 private:
  void Write(std::string_view bytes);

  Cluster& cluster_;
  int fd_;
  std::optional<HttpLink> http_;
  std::string unparsed_;
  std::vector<std::string> replies_;
};

}  // namespace metastore::crossing

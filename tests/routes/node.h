// Node: a state machine and its engine, without Raft, and the requests that it applies.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "machine/state_machine.h"
#include "tests/routes/generator.h"
#include "tests/routes/probe.h"
#include "tests/support/fake_clock.h"

namespace metastore::engine {
class ScratchDirectory;
}

namespace metastore::routes {

// What a client has selected.
struct Client {
  int db = 0;
  int protocol = 2;
  std::optional<std::string> user;
};

struct Call {
  // Nothing if a node would not put these words into the log.
  static std::optional<Call> Of(Words words);
  std::vector<std::string_view> args() const { return {words.begin(), words.end()}; }

  Words words;
  const commands::CommandSpec* spec = nullptr;
  bool is_read = false;
};

// One batch of the log: a command, a transaction, or items of background work.
struct Request {
  static Request Command(const Client& client, const Call& call);
  static Request Transaction(const Client& client, const std::vector<Call>& calls);
  static Request Items(std::string name, std::string body, uint32_t count);
  bool is_command() const { return calls.size() == 1 && !is_transaction; }
  std::string ToString() const;

  Client client;
  std::vector<Call> calls;
  bool is_transaction = false;
  std::string name;  // of background work
  std::string body;
  uint32_t count = 1;
  uint64_t ticket = 0;  // see Probe::stops
  bool low_disk = false;
};

struct Entry {
  int64_t now_ms = 0;
  uint64_t command_memory_bytes = 0;
  std::vector<Request> requests;
};

// All rows but those that depend on how requests were divided into batches.
using Rows = std::map<std::string, std::string>;

class Node {
 public:
  enum class Storage : uint8_t { kMaps, kRocksDb };
  // kAccepting has the clients of all requests. kBare has no clients at all.
  enum class Role : uint8_t { kAccepting, kBare };

  explicit Node(Storage storage, Role role = Role::kAccepting);
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // Each entry must be encoded exactly once, and in order.
  raft::Entry Encode(const Entry& entry);
  // Returns the reply to each request, if the node is the accepting one.
  std::vector<replica::BatchReply> Apply(const raft::Entry& entry, bool commits = true);
  std::vector<replica::BatchReply> Apply(const Entry& entry) { return Apply(Encode(entry)); }
  // Lets apply defer reads, until the next restart.
  void SetLane(const replica::LaneSink* lane) {
    machine_->set_lanes([lane](replica::Lane) { return lane; });
  }
  void Restart();
  void InstallSnapshotOf(Node& other);

  std::unique_ptr<engine::View> NewView() const { return engine_->NewView(/*now_ms=*/0); }
  Rows AllRows();
  // What `metaStore check` reports.
  std::string Damage();

  engine::Engine& engine() { return *engine_; }
  engine::Interest& interest() { return interest_; }
  Probe& probe() { return machine_->feature<Probe>(); }
  uint64_t digest() { return engine_->txn().digest().value(); }
  // Of the last commit; null if it had none.
  const engine::CommitEvents* events() const { return events_.get(); }

 private:
  void OpenEngine();
  void StartMachine();

  const Storage storage_;
  const Role role_;
  test::FakeClock clock_;
  engine::Interest interest_;
  std::unique_ptr<engine::ScratchDirectory> directory_;
  std::unique_ptr<engine::Engine> engine_;
  std::unique_ptr<replica::StateMachine> machine_;
  std::shared_ptr<const engine::CommitEvents> events_;
  uint64_t index_ = 0;
  uint64_t seq_ = 0;
};

// Runs a read as an I/O thread does.
std::string RunRead(const engine::View& view, const Client& client, const Call& call,
                    commands::Scripting* scripting);
resp::Value Parse(std::string_view reply);
// Quoted, and cut short if it is long.
std::string Show(std::string_view bytes);

}  // namespace metastore::routes

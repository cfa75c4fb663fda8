// Cell: one way in which a command waits or runs (a Row), crossed with one interruption (a Column).
// A client pipelines commands with unique replies before and behind the row's, and the cell checks:
//
//   - reply n belongs to command n, and a client that stays gets all of them or a closed
//   connection;
//   - a write that was refused has no effect, one that succeeded has one, and none has two;
//   - nothing makes a library repeat a part of a pipeline that has taken effect;
//   - no write runs more than 2 s after its client has given up and written elsewhere;
//   - a harmless interruption causes neither an error nor a closed connection.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tests/crossing/cluster.h"

namespace metastore::crossing {

class Cell;

struct Command {
  Line line;
  // Its reply must contain one of these, or be an error that refuses it. Only the first means that
  // a write has run.
  std::vector<std::string> replies;
  Line probe = {};  // for a write: a read that finds `unit` times the number of its runs
  int64_t unit = 1;
};

struct Row {
  std::string name;
  // Prepares the cluster, and ends with Cell::Pipeline or Cell::Alone.
  std::function<void(Cell&)> play;
};

struct Column {
  enum Trait : uint8_t {
    kHarmless = 1,
    kAway = 2,     // no write may be late even if its client stays
    kCutsOff = 4,  // the connection may end in mid-pipeline, by its own fault or choice
    kSharded = 8,
  };
  std::string name;
  int traits = 0;
  int64_t lasts_ns = 0;
  std::function<void(Cell&)> begin;
};

struct Variant {
  int protocol = 2;
  bool leads = false;     // the client's node
  bool is_early = false;  // the interruption begins just before the pipeline is sent
  bool gives_up = false;  // the client closes after a timeout, and writes elsewhere
  // Over /-/commands, the interruption begins at most this long after the row's request was sent.
  std::optional<int64_t> http_delay_ns = {};
};

class Cell {
 public:
  using Condition = std::function<bool(const server::Session&)>;

  Cell(const Column& column, Variant variant);
  // Returns what went wrong, if anything.
  std::vector<std::string> Run(const Row& row);
  // Whether the command got into the state that its row is about.
  bool has_reached() const { return has_reached_; }

  // These two send the commands. The interruption begins when `reached` holds for the first time.
  // With Alone, the commands before are answered first, and those behind are sent a moment later.
  void Pipeline(const std::vector<Command>& commands, Condition reached);
  void Alone(const std::vector<Command>& commands, Condition reached);
  // Likewise, and `just_before` is called when the earlier commands have been answered.
  void Alone(const std::function<void()>& just_before, const std::vector<Command>& commands,
             Condition reached);
  void After(int64_t ns, std::function<void()> event) { cluster.time.After(ns, std::move(event)); }
  // A command of another client of the same node.
  void Administer(const Line& line) { admin.Send({line}); }
  void ChangeLimits(const std::function<void(server::Settings&)>& change);

  Command Write();
  Command Read();
  uint64_t client_id() const { return client_id_; }

  Cluster cluster;
  Client client;
  Client admin{&cluster};

 private:
  void Send(const std::vector<Command>& commands);
  std::vector<Command> Behind();
  void Cross(const std::vector<Command>& commands, bool is_alone, Condition reached);
  void Observe(const Condition& reached);
  void Interrupt();
  void GiveUp();
  bool is_waiting() const { return client.is_open() && client.replies().size() < sent_.size(); }
  std::vector<int64_t> CountRuns();
  void CheckReplies(const std::vector<int64_t>& runs);
  void CheckRepeats(const std::vector<int64_t>& runs);
  void Fail(size_t command, std::string_view what);

  const Column& column_;
  const Variant variant_;
  uint64_t client_id_ = 0;
  int64_t next_number_ = 1;
  std::vector<Command> sent_;
  size_t pipeline_begins_ = 0;  // in sent_
  size_t received_ = 0;         // the node had so many commands when it could first drop the client
  bool has_reached_ = false;
  bool has_given_up_ = false;
  bool awaits_bound_ = false;
  std::optional<int64_t> interrupted_ns_;
  std::optional<std::vector<int64_t>> runs_at_bound_;
  std::vector<std::string> faults_;
};

std::vector<Row> AllRows();
std::vector<Column> AllColumns();

}  // namespace metastore::crossing

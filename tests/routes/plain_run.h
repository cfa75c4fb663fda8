// PlainRun: turns the fuzzer's input into log entries, and applies them in the plainest way. Its
// replies and its state are the oracle for all other routes.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tests/routes/contents.h"
#include "tests/routes/node.h"

namespace metastore::routes {

// What a route needs of the sequence.
struct Shape {
  Node::Storage storage = Node::Storage::kMaps;
  bool shares_entries = true;  // an entry may hold several requests
  bool has_limits = true;  // the disk, maxmemory, once-max-bytes and command-memory may be small
  Words opening = {};      // the first command of each entry that has commands
};

class PlainRun {
 public:
  struct Step {
    Entry entry;
    std::vector<std::string> replies;
    uint64_t digest = 0;
  };

  PlainRun(std::string_view input, Shape shape);
  // Each line is a command in an entry of its own, or a number of milliseconds that pass.
  PlainRun(const std::vector<std::string>& lines, uint64_t seed);
  ~PlainRun();
  PlainRun(const PlainRun&) = delete;
  PlainRun& operator=(const PlainRun&) = delete;

  const std::vector<Step>& steps() const { return steps_; }
  Node::Storage storage() const { return shape_.storage; }
  Node& node() { return node_; }
  // For the choices of a route.
  Random& random() { return random_; }

  // Each of these prints the sequence and aborts unless the route agrees with the oracle.
  void Expect(bool holds, std::string_view rule, const std::string& detail) const;
  void ExpectReply(const Request& request, std::string_view oracle, std::string_view other) const;
  void ExpectStep(const Step& step, const std::vector<replica::BatchReply>& replies,
                  uint64_t digest) const;
  // Rows that begin with `except` may differ.
  void ExpectState(Node& other, std::string_view except = {});
  void ExpectContents(std::string_view rule, Contents oracle, Contents other) const;
  // Adds a line to what a failure prints.
  void Note(std::string line) { notes_.push_back(std::move(line)); }
  void Print() const;

 private:
  void Take(Choices choices);
  void AddCall(const Call& call, bool joins_entry);
  void EndTransaction();
  void EndEntry();
  void Add(Request request);
  void ChangeSetting(Choices& choices);
  void RunJobs();

  const Shape shape_;
  Random random_;
  Node node_;
  commands::Scripting scripting_{server::FindCommandSpec};
  Generator generator_;
  Client client_;
  Entry entry_;
  std::vector<Call> history_;
  std::vector<Call> queued_;
  size_t to_queue_ = 0;
  std::vector<Step> steps_;
  std::vector<std::string> notes_;
};

// Whether the reply may depend on the node: on its random numbers, its caches or its key usage.
bool DependsOnNode(const Request& request);
// Prints the sequence that is running. For a crash.
void PrintCurrentRun();

}  // namespace metastore::routes

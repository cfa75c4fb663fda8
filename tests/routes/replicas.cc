// The routes on which a replica applies the same log under other circumstances.
#include <fmt/format.h>

#include <algorithm>

#include "tests/routes/routes.h"
#include "tests/routes/standby.h"
#include "tests/support/missing_data.h"

namespace metastore::routes {
namespace {

void ListenToAll(Node* node) {
  engine::Interest& interest = node->interest();
  interest.AddKeys(1);
  interest.AddMessages(1);
  interest.AddTrackers(1);
  interest.AddMonitors(1);
  interest.SetNotifyClasses(~0U);
}

}  // namespace

void CheckDryRuns(PlainRun& plain) {
  Node node(plain.storage());
  for (const PlainRun::Step& step : plain.steps()) {
    const raft::Entry entry = node.Encode(step.entry);
    if (!step.entry.requests.empty() && plain.random().OneIn(2)) {
      test::RunDryWithMissingData(*node.NewView(), entry, plain.random().Next());
    }
    const std::vector<replica::BatchReply> replies = node.Apply(entry);
    plain.ExpectStep(step, replies, node.digest());
  }
  plain.ExpectState(node);
}

// A snapshot reaches a node that has missed entries, so what it has cached is out of date.
void CheckRestarts(PlainRun& plain) {
  Node node(plain.storage());
  Node leader(plain.storage(), Node::Role::kBare);
  Random& random = plain.random();
  const uint64_t odds = plain.storage() == Node::Storage::kMaps ? 3 : plain.steps().size();
  bool is_behind = false;
  for (const PlainRun::Step& step : plain.steps()) {
    const raft::Entry entry = node.Encode(step.entry);
    leader.Apply(entry);
    is_behind = is_behind || random.OneIn(2 * odds);
    if (!is_behind) {
      const std::vector<replica::BatchReply> replies = node.Apply(entry);
      plain.ExpectStep(step, replies, node.digest());
      if (!random.OneIn(odds)) continue;
      plain.Note(fmt::format("restart after entry {}", entry.index));
      node.Restart();
    } else if (random.OneIn(2) || &step == &plain.steps().back()) {
      plain.Note(fmt::format("snapshot after entry {}", entry.index));
      node.InstallSnapshotOf(leader);
      is_behind = false;
    }
  }
  plain.ExpectState(node);
}

void CheckBusyReplica(PlainRun& plain) {
  Node busy(plain.storage());
  Node bare(plain.storage(), Node::Role::kBare);
  ListenToAll(&busy);
  const StandbyFeed standby(&busy, plain.random());
  for (const PlainRun::Step& step : plain.steps()) {
    const raft::Entry entry = busy.Encode(step.entry);
    std::vector<std::string> on_busy;
    std::vector<std::string> on_bare;
    busy.probe().charges = &on_busy;
    bare.probe().charges = &on_bare;
    const std::vector<replica::BatchReply> replies = busy.Apply(entry);
    bare.Apply(entry, /*commits=*/false);
    const auto [left, right] = std::ranges::mismatch(on_busy, on_bare);
    if (left != on_busy.end() || right != on_bare.end()) {
      plain.Expect(
          false, "all replicas charge the same",
          fmt::format("entry {}\nbusy: {}\nbare: {}", entry.index,
                      left == on_busy.end() ? "" : *left, right == on_bare.end() ? "" : *right));
    }
    plain.ExpectStep(step, replies, busy.digest());
    if (plain.random().OneIn(4)) busy.engine().DropCaches();
    if (plain.random().OneIn(plain.steps().size())) busy.Restart();
  }
  plain.ExpectState(busy);
  plain.ExpectState(bare);
}

}  // namespace metastore::routes

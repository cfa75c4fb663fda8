// The route of a standby, which runs the recorded stream and lets nothing expire by itself.
#include "tests/routes/standby.h"

#include <algorithm>

#include "commands/core/rule_set.h"
#include "commands/run/run_command.h"
#include "commands/source_commands.h"
#include "features/migration/state/standby/recorder.h"
#include "rdb/rdb_format.h"
#include "tests/routes/routes.h"
#include "tests/support/memory_engine.h"
#include "tests/support/reply_parser.h"

namespace metastore::routes {
namespace {

constexpr uint64_t kRecordingId = 1;

class Standby {
 public:
  void Run(std::string_view stream, int64_t now_ms, PlainRun& plain) {
    for (resp::Value command; resp::ParseValue(&stream, &command) == resp::ParseResult::kValue;) {
      std::vector<std::string_view> args;
      std::string text = "standby:";
      for (const resp::Value& word : command.children) {
        args.emplace_back(word.text);
        if (args.size() < 12) text += " " + Show(word.text);
      }
      plain.Note(text);
      if (args[0] == "SELECT") db_ = std::stoi(std::string(args[1]));
      if (args[0] == "SELECT" || args[0] == "MULTI" || args[0] == "EXEC") continue;
      const Status status = Run(args, now_ms);
      plain.Expect(status.ok(), "the standby runs its stream", text + " -> " + status.message());
    }
  }
  engine::Txn& BeginEntry(int64_t now_ms) {
    engine::Txn& txn = engine_.txn();
    txn.BeginEntry(++index_, now_ms, /*seed=*/0);
    return txn;
  }

 private:
  Status Run(commands::Args args, int64_t now_ms) {
    const Result<const commands::CommandSpec*> spec =
        commands::FindSourceCommand(server::FindCommandSpec, args, engine::kMachineVersion);
    if (!spec.ok() || *spec == nullptr) return spec.status();
    engine::Txn& txn = BeginEntry(now_ms);
    txn.SuspendExpiry(true);
    commands::RulesOf(txn).follows_source = true;
    txn.Attached<commands::SourceRules>().set = commands::RuleSet::kRedis88;
    const commands::Route route = {.kind = commands::Route::kUnmetered,
                                   .view = &txn,
                                   .txn = &txn,
                                   .sender = {.scripting = &scripting_}};
    std::string reply;
    resp::Writer writer(&reply, 2);
    Status status = commands::RunCommand(route, **spec, db_, args, writer).status;
    txn.removals().clear();
    engine_.Commit();
    return status;
  }

  testing_support::MemoryEngine engine_;
  commands::Scripting scripting_{server::FindCommandSpec};
  uint64_t index_ = 0;
  int db_ = 0;
};

// With `are_stored`, expired data counts too. The standby must not hold any that the cluster has
// deleted, because a later write would find it there.
void ExpectSameKeys(PlainRun& plain, engine::Txn& cluster, engine::Txn& standby, bool are_stored) {
  cluster.SuspendExpiry(are_stored);
  standby.SuspendExpiry(are_stored);
  Contents expected = ContentsOf(cluster);
  Contents found = ContentsOf(standby);
  cluster.SuspendExpiry(false);
  const std::string own_key = "0 " + engine::SettingsOf(cluster).change_stream;
  std::erase_if(expected, [&](const auto& key) {
    return key.first == own_key || (are_stored && !found.contains(key.first));
  });
  plain.ExpectContents("the standby has the same keys", expected, found);
}

}  // namespace

StandbyFeed::StandbyFeed(Node* node, Random& random) : node_(*node) {
  auto& recording = node_.interest().Shared<migration::Recording>();
  recording.queue.Open(kRecordingId);
  recording.abilities = random.OneIn(4)
                            ? migration::Abilities{rdb::kFieldDeadlinesVersion, random.OneIn(2)}
                            : migration::Abilities{rdb::kReleasedEntriesVersion, true};
  recording.id = kRecordingId;
}

std::optional<std::string> StandbyFeed::Take() {
  const auto entries =
      node_.interest().Shared<migration::Recording>().queue.Take(kRecordingId, UINT64_MAX);
  if (!entries.ok()) return std::nullopt;
  std::string stream;
  for (const replica::SpoolQueue::Entry& entry : *entries) stream += entry.steps;
  return stream;
}

void CheckStandby(PlainRun& plain) {
  Node node(plain.storage());
  StandbyFeed feed(&node, plain.random());
  Standby standby;
  for (const PlainRun::Step& step : plain.steps()) {
    node.Apply(step.entry);
    const std::optional<std::string> stream = feed.Take();
    if (!stream) return;
    standby.Run(*stream, step.entry.now_ms, plain);
    if (&step != &plain.steps().back() && !plain.random().OneIn(8)) continue;
    for (const bool are_stored : {false, true}) {
      ExpectSameKeys(plain, node.engine().txn(), standby.BeginEntry(step.entry.now_ms), are_stored);
    }
  }
}

}  // namespace metastore::routes

#include "tests/support/machine_node.h"

#include <cstdlib>
#include <tuple>

#include "base/coding.h"
#include "base/parse.h"
#include "cli/tools/check.h"
#include "commands/core/command_table.h"
#include "commands/run/bounded_read.h"
#include "machine/settings_item.h"
#include "machine/state_machine.h"
#include "replica/prefetch/prefetcher.h"
#include "tests/support/missing_data.h"
#include "tests/support/reply_parser.h"
#include "types/core/keyspace_rows.h"

namespace metastore::machine_node {
namespace {

using replica::ItemKind;

std::vector<std::string_view> ViewsOf(const Command& command) {
  return {command.begin(), command.end()};
}

resp::Value LastValue(std::string_view bytes) {
  resp::Value value;
  while (!bytes.empty()) CHECK(resp::ParseValue(&bytes, &value) == resp::ParseResult::kValue);
  return value;
}

replica::BatchBuilder BatchOf(const std::vector<Command>& commands, int protocol, int db) {
  replica::BatchBuilder batch;
  for (const Command& command : commands) {
    const std::vector<std::string_view> args = ViewsOf(command);
    const commands::CommandSpec* spec =
        commands::FindSubcommand(server::FindCommandSpec(args[0]), args);
    batch.Add(spec->handler.write != nullptr ? ItemKind::kWrite : ItemKind::kRead, protocol, db,
              args);
  }
  return batch;
}

}  // namespace

Command Split(std::string_view line) {
  Command words;
  CHECK(SplitWords(line, &words));
  return words;
}

std::string Show(const resp::Value& reply) {
  using resp::Type;
  if (reply.type == Type::kInteger) return std::to_string(reply.integer);
  if (reply.IsNull()) return "nil";
  const bool is_map = reply.type == Type::kMap;
  if (!is_map && reply.type != Type::kArray && reply.type != Type::kSet) return reply.text;
  std::string text = is_map ? "{" : "[";
  for (const resp::Value& child : reply.children) {
    text.append(&child == &reply.children.front() ? "" : " ").append(Show(child));
  }
  return text.append(is_map ? "}" : "]");
}

Command DoomedScript(const std::vector<Command>& calls) {
  constexpr std::string_view kSource = R"(
  local at = 1
  while ARGV[at] do
    redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
    at = at + ARGV[at] + 1
  end
  return string.rep('x', 2 ^ 30))";

  Command script = {"EVAL", std::string(kSource), "0"};
  for (const Command& call : calls) {
    script.push_back(std::to_string(call.size()));
    script.insert(script.end(), call.begin(), call.end());
  }
  return script;
}

int FromEnvironment(const char* name, int otherwise) {
  const char* given = std::getenv(name);
  return given == nullptr ? otherwise : std::stoi(given);
}

Node::Node() {
  CHECK_OK(engine::DataDirectory::Open(directory_.path(), "one", 1).status());
  Start();
}

Node::~Node() = default;

void Node::Start() {
  engine_ = std::move(*engine::Engine::Open({.directory = directory_.path()}));
  machine_ = std::make_unique<replica::StateMachine>(engine_.get(), 1, 1, server::FindCommandSpec);
}

raft::Entry Node::NextEntry(replica::BatchBuilder batch) {
  if (machine_->must_commit()) machine_->Commit();
  const raft::Index index = machine_->applied().index + 1;
  const auto count = static_cast<uint32_t>(batch.count());
  std::string data;
  replica::BeginEntry(now_ms_, index, &data, {}, version, 0, budget_bytes);
  data += replica::EncodeBatch({.node = 1, .incarnation = 1, .seq = ++batches_, .count = count},
                               batch.Take());
  return {1, index, raft::EntryType::kNormal, std::make_shared<const std::string>(std::move(data))};
}

std::string Node::ApplyBatch(replica::BatchBuilder batch) {
  std::vector<replica::LaneReply> lanes;
  machine_->Apply(NextEntry(std::move(batch)), &lanes);
  return lanes.empty() ? std::string() : std::move(lanes[0].reply.bytes);
}

resp::Value Node::Apply(const std::vector<Command>& commands) {
  return LastValue(ApplyUnparsed(commands));
}

std::string Node::ApplyUnparsed(const std::vector<Command>& commands) {
  return ApplyBatch(BatchOf(commands, protocol, db));
}

Node::DiskReads Node::ApplyOnSlowDisk(const std::vector<Command>& commands) {
  const raft::Entry entry = NextEntry(BatchOf(commands, protocol, db));
  engine::PretendSlowDisk(1'000'000'000);
  replica::Prefetcher prefetcher(engine_.get(), 1, server::FindCommandSpec);
  machine_->set_pace([&](size_t unread_bytes) { prefetcher.Reach(unread_bytes); });
  prefetcher.BeginEntry({&entry, 1});
  const engine::SlowReadListener::Scope listening(&prefetcher);
  std::vector<replica::LaneReply> lanes;
  machine_->Apply(entry, &lanes);
  machine_->set_pace(nullptr);
  engine::PretendSlowDisk(0);
  return {prefetcher.reads(), prefetcher.rounds()};
}

void Node::RunDryWithMissingData(const std::vector<Command>& commands, uint64_t seed) {
  test::RunDryWithMissingData(*engine_->NewView(0), NextEntry(BatchOf(commands, protocol, db)),
                              seed);
  --batches_;
}

void Node::ApplyItem(ItemKind kind, const Command& args) {
  replica::BatchBuilder batch;
  batch.Add(kind, 2, 0, ViewsOf(args));
  ApplyBatch(std::move(batch));
}

void Node::Configure(const engine::SettingValues& values) {
  const std::string action(1, static_cast<char>(replica::SettingsAction::kSet));
  std::string node;
  PutBig64(&node, 1);
  ApplyItem(ItemKind::kSettings, {action, node, engine::EncodeSettingValues(values)});
}

resp::Value Node::Read(const engine::View& view, const Command& command) const {
  return LastValue(ReadUnparsed(view, command));
}

std::string Node::ReadUnparsed(const engine::View& view, const Command& command) const {
  std::string bytes;
  std::ignore = commands::RunWhole({.kind = commands::Route::kRead, .view = &view},
                                   *server::FindCommandSpec(command[0]), db, ViewsOf(command),
                                   protocol, &bytes);
  return bytes;
}

std::unique_ptr<engine::View> Node::NewView(int64_t ahead_ms) {
  machine_->Commit();
  return engine_->NewView(now_ms_ + ahead_ms);
}

void Node::Advance(int64_t ms) {
  now_ms_ += ms;
  ApplyBatch({});
}

void Node::DeleteExpired() {
  for (const char tag : {types::kExpiryTag, types::kFieldExpiryTag}) {
    Command due;
    {
      const std::unique_ptr<engine::View> view = NewView();
      const std::string prefix = types::ExpiryPrefix(tag, types::PrefixOf(*view, 0));
      const auto it = view->NewIterator(engine::Family::kIndex, prefix, engine::PrefixEnd(prefix));
      for (it->Seek(prefix); it->Valid(); it->Next()) {
        due.push_back(prefix.substr(1).append(it->key().substr(prefix.size() + sizeof(uint64_t))));
        due.push_back(std::to_string(ReadBig64(it->key().data() + prefix.size())));
      }
    }
    ApplyItem(tag == types::kExpiryTag ? ItemKind::kExpire : ItemKind::kExpireFields, due);
  }
}

int Node::FinishJobs() {
  std::vector<std::unique_ptr<replica::jobs::Job>> jobs;
  for (const replica::Feature* feature : replica::Features()) feature->AddJobs({}, &jobs);
  const replica::jobs::Conditions conditions;
  for (int steps = 0, before = -1;; before = steps) {
    for (const auto& job : jobs) {
      const std::unique_ptr<engine::View> view = NewView();
      if (job->Measure({conditions, *view}).size == 0) continue;
      ApplyBatch(job->Plan({conditions, *view}, /*shares=*/1, /*stuck=*/false).items);
      if (job->traits().name.starts_with("index")) ++steps;
      before = -1;
    }
    if (before == steps) return steps;
  }
}

void Node::Persist() {
  machine_->Commit();
  CHECK_OK(engine_->Flush());
  persisted_batches_ = batches_;
}

void Node::DiscardUncommitted() {
  txn().Discard();
  machine_.reset();
  engine_.reset();
  batches_ = persisted_batches_;
  Start();
}

Node::SavedState Node::SaveState() {
  machine_->Commit();
  SavedState state = {saved_states_ / std::to_string(++saves_), batches_};
  CHECK_OK(engine_->Checkpoint(state.directory));
  return state;
}

void Node::Install(const SavedState& state) {
  machine_->Commit();
  CHECK_OK(engine_->Install(state.directory));
  machine_->Reload();
  batches_ = state.batches;
}

Lines Node::RestartAndCheck() {
  Persist();
  machine_.reset();
  engine_.reset();
  Lines lines;
  {
    engine::Findings findings(10, [&](const std::string& line) { lines.push_back(line); });
    const auto node = engine::StoppedNode::Open(directory_.path(), &findings, [](const auto&) {});
    CHECK((*node)->OpenDatabase());
    replica::CheckState(node->get(), &findings);
  }
  Start();
  return lines;
}

}  // namespace metastore::machine_node

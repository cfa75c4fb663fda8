// Applies each log of tests/server/scenarios in every state-machine version, and compares the
// digest, the work and the replies of each entry with a recording. The README there describes the
// format. A recording of a released version is never replaced.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/parse.h"
#include "commands/core/command_table.h"
#include "engine/engine.h"
#include "features/coordination/state/handover.h"
#include "features/migration/state/records.h"
#include "features/migration/state/steps.h"
#include "machine/presence/items.h"
#include "machine/proposal.h"
#include "machine/settings_item.h"
#include "machine/state_machine.h"
#include "tests/server/move_script.h"
#include "tests/server/released_version.h"
#include "tests/server/repair_script.h"
#include "tests/server/scenario_referee.h"
#include "tests/support/backlog.h"
#include "tests/support/missing_data.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"
#include "types/core/keyspace.h"
#include "types/core/watch.h"

namespace metastore::server {
namespace {

using replica::ItemKind;
using Tokens = std::vector<std::string>;

constexpr char kScenarios[] = "tests/server/scenarios/";
// Of the versions before this one, only a hash of the transcript is recorded.
constexpr int kFirstTranscript = engine::kCoordination;
constexpr size_t kShownBytes = 160;

std::string FileText(const std::string& path) {
  std::stringstream text;
  text << std::ifstream(path, std::ios::binary).rdbuf();
  return text.str();
}

std::string HashOf(std::string_view bytes) {
  return fmt::format("{:016x}", XXH64(bytes.data(), bytes.size(), 0));
}

// One printable line. Long text is cut, and its hash stands for the rest.
std::string Shown(std::string_view bytes) {
  std::string shown;
  for (const char c : bytes.substr(0, kShownBytes)) {
    if (c == '\r') continue;
    if (c == '\n') {
      shown += ' ';
    } else {
      shown += c >= ' ' && c <= '~' ? std::string(1, c) : fmt::format("\\x{:02x}", c & 0xff);
    }
  }
  if (bytes.size() > kShownBytes) shown += "... " + HashOf(bytes);
  while (shown.ends_with(' ')) shown.pop_back();
  return shown;
}

std::vector<std::string_view> ViewsOf(const Tokens& words) { return {words.begin(), words.end()}; }
Tokens From(const Tokens& words, int first) { return {words.begin() + first, words.end()}; }

struct ScenarioNode {
  ScenarioNode(raft::NodeId id, int late_polls)
      : engine(std::move(*engine::Engine::Open(
            {.directory = directory.path(), .record_cache_bytes = id == 1 ? 1u << 20 : 0u}))),
        referee(late_polls),
        machine(engine.get(), id, 1, FindCommandSpec) {
    machine.set_interest(&interest);
    machine.set_referee(&referee);
  }

  engine::ScratchDirectory directory;
  engine::Interest interest;
  std::unique_ptr<engine::Engine> engine;
  ScenarioReferee referee;
  replica::StateMachine machine;
};

// Nodes 1 and 2 have the clients. Node 3 has none, reloads its state after every entry, and runs
// aborted scripts to their end, so that its work does not depend on how often a script is polled.
class ScenarioRun {
 public:
  explicit ScenarioRun(int version) : tested_version_(version) { numbers_["version"] = version; }

  void Play(const std::string& text) {
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) {
      if (line.empty() || line.starts_with('#')) continue;
      transcript_ += line.substr(0, 100) + "\n";
      Tokens words;
      CHECK_MSG(SplitWords(line, &words), line);
      for (std::string& word : words) Expand(&word);
      Execute(words);
    }
  }
  const std::string& transcript() const { return transcript_; }
  const std::set<ItemKind>& kinds() const { return kinds_; }

 private:
  void Expand(std::string* word) const {
    int64_t size = 0;
    if (word->starts_with('%') && ParseInt64(word->substr(1), &size)) word->assign(size, 'x');
    if (word->starts_with('$') && saved_.contains(*word)) *word = saved_.at(*word);
  }

  void Execute(const Tokens& words) {
    if (!words[0].starts_with('@')) {
      Command(words);
    } else if (!Control(words) && !BackgroundItem(words)) {
      CHECK_MSG(NodeItem(words), "unknown directive " + words[0]);
    }
    if (!shares_entry_ && batch_.count() > 0) ApplyBatch();
  }

  void Command(const Tokens& words) {
    const int db = static_cast<int>(numbers_["db"]);
    const int protocol = static_cast<int>(numbers_["protocol"]);
    if (words[0] == "WATCH") {
      watched_.push_back({db, types::WatchToken(*Now(), db, words[1]), words[1]});
    } else if (words[0] == "MULTI") {
      in_multi_ = true;
    } else if (words[0] == "EXEC") {
      in_multi_ = false;
      kinds_.insert(ItemKind::kTransaction);
      batch_.AddTransaction(protocol, std::exchange(watched_, {}), &queued_);
    } else {
      const ItemKind kind = IsWrite(words) ? ItemKind::kWrite : ItemKind::kRead;
      kinds_.insert(kind);
      (in_multi_ ? queued_ : batch_).Add(kind, protocol, db, ViewsOf(words), user_, is_over_http_);
    }
  }

  static bool IsWrite(const Tokens& words) {
    return replica::CheckItem({.args = ViewsOf(words)}, FindCommandSpec).ok();
  }

  // The directives that add no item of their own.
  bool Control(const Tokens& words) {
    const std::string name = words[0].substr(1);
    if (numbers_.contains(name)) {
      numbers_[name] = std::stoll(words[1]);
    } else if (name == "upgrade") {
      numbers_["version"] = tested_version_;
    } else if (name == "sleep") {
      now_ms_ += std::stoll(words[1]);
    } else if (name == "user") {
      user_ = words.size() > 1 ? std::optional(words[1]) : std::nullopt;
    } else if (name == "http") {
      is_over_http_ = words.size() > 1;
    } else if (name == "begin" || name == "end") {
      shares_entry_ = name == "begin";
    } else if (name == "hold") {
      first_held_ = index_ + 1;
    } else if (name == "release") {
      for (const raft::Entry& entry : std::exchange(held_, {})) ApplyEverywhere(entry);
      first_held_.reset();
    } else if (name == "save") {
      const size_t start = reply_[0] == '$' ? reply_.find('\n') + 1 : 1;
      saved_["$" + words[1]] = reply_.substr(start, reply_.size() - start - 2);
    } else if (name == "repeat") {
      Condense([&] {
        for (int i = std::stoi(words[1]); i > 0; --i) Execute(From(words, 2));
      });
    } else if (name == "include") {
      Include(words[1], std::stoi(words[2]), From(words, 3));
    } else if (name == "resend") {
      ApplyEntry(raft::EntryType::kNormal, EntryHeader() + last_batch_);
    } else if (name == "members") {
      raft::Membership membership;
      for (const std::string& id : From(words, 1)) membership.voters.push_back(std::stoull(id));
      ApplyEntry(raft::EntryType::kConfChange, raft::EncodeMembership(membership));
    } else {
      return name == "since";
    }
    return true;
  }

  // The items that the leader proposes by itself.
  bool BackgroundItem(const Tokens& words) {
    const std::string& name = words[0];
    Tokens args;
    if (name == "@expire" || name == "@expire-fields") {
      const bool keys = name == "@expire";
      const int64_t due_ms = now_ms_ + numbers_["expiry-offset"];
      for (const types::ExpiredKey& key : keys ? types::CollectExpired(*Now(), due_ms, 100)
                                               : types::CollectExpiredFields(*Now(), due_ms, 100)) {
        args.insert(args.end(), {key.meta_key, std::to_string(key.deadline_ms)});
      }
      Add(keys ? ItemKind::kExpire : ItemKind::kExpireFields, args);
    } else if (name == "@evict") {
      for (size_t i = 1; i < words.size(); i += 2) {
        args.push_back(types::MetaKey(Now()->databases().prefix[numbers_["db"]], words[i]));
        PutBig64(&args.emplace_back(), std::stoull(words[i + 1]));
      }
      Add(ItemKind::kEvict, args);
    } else if (name == "@reclaim") {
      Add(ItemKind::kReclaim, {});
    } else if (name == "@convert") {
      Add(ItemKind::kConvert, {});
    } else if (name == "@sweep") {
      Add(ItemKind::kSweep, {});
    } else {
      return false;
    }
    return true;
  }

  // The items by which a node reports on itself, its clients or a live import.
  bool NodeItem(const Tokens& words) {
    const std::string& name = words[0];
    if (name == "@config" || name == "@declare" || name == "@record" || name == "@fill") {
      engine::SettingValues values;
      for (size_t i = 1; i < words.size(); i += 2) values[words[i]] = words[i + 1];
      Tokens args = {name == "@config" ? "s" : name.substr(1, 1), "",
                     engine::EncodeSettingValues(values)};
      PutBig64(&args[1], numbers_["node"]);
      Add(ItemKind::kSettings, args);
    } else if (name == "@wait") {
      Tokens args = {"", user_.value_or("default")};
      PutVarint(&args[0], std::stoull(words[1]));
      args.insert(args.end(), words.begin() + 2, words.end());
      Add(ItemKind::kWait, args);
    } else if (name == "@shape") {
      Tokens args = {"", user_.value_or("default")};
      PutVarint(&args[0], std::stoull(words[1]));
      args[0].push_back('\0');
      args.insert(args.end(), words.begin() + 2, words.end());
      Add(ItemKind::kWait, args);
    } else if (name == "@vary") {
      std::string head;
      replica::EncodeWaitRequest(
          {.id = std::stoull(words[1]), .shape = std::stoull(words[2]), .variation = words[3]},
          &head);
      Add(ItemKind::kWait, {head});
    } else if (name == "@renew") {
      Add(ItemKind::kPresence,
          {replica::EncodeRenewals(
              {{std::stoull(words[1]), std::stoull(words[2]), std::stoull(words[3]), words[4]}})});
    } else if (name == "@presence") {
      Add(ItemKind::kPresence, {PresenceReport(words)});
    } else if (name == "@handover") {
      handover_page_ = coordination::ReadHandoverPage(*Now(), "");
    } else if (name == "@follow") {
      Add(ItemKind::kFollow, {FollowRequest(words)});
    } else if (name == "@topology") {
      Add(ItemKind::kTopology, From(words, 1));
    } else if (name == "@move" && words[1] == "copy") {
      moves_.Export(*Now(), nodes_[0].interest);
    } else if (name == "@move") {
      const auto [kind, request] = moves_.Next(words, *Now(), nodes_[0].interest);
      Add(kind, {request});
    } else if (name == "@repair" && words[1] == "copy") {
      repairs_.RememberCopy(*Now());
    } else if (name == "@repair") {
      const auto [kind, request] = repairs_.Next(words[1], *Now());
      Add(kind, {request});
    } else if (name == "@verdict") {
      const replica::RunId run = {first_held_.value() + std::stoull(words[1]),
                                  std::stoull(words[2])};
      Add(ItemKind::kVerdict, {replica::EncodeVerdict({run, words.size() > 3 ? words[3] : ""})});
    } else if (name == "@drop") {
      const replica::CommandRange range = {std::stoull(words[1]), std::stoull(words[2]),
                                           std::stoull(words[3])};
      Add(ItemKind::kVerdict, {replica::EncodeDropRequest({0, {range}})});
    } else if (name == "@item") {
      Add(static_cast<ItemKind>(std::stoi(words[1])), From(words, 2));
    } else {
      return false;
    }
    return true;
  }

  std::string PresenceReport(const Tokens& words) const {
    const Tokens ops = {"cancel", "vouch", "confirm",     "give-up",
                        "forget", "reset", "subscribers", "pause"};
    const auto op =
        static_cast<replica::PresenceOp>(std::ranges::find(ops, words[1]) - ops.begin());
    if (op == replica::PresenceOp::kSubscribers) {
      std::string report = replica::EncodeReport(op);
      replica::AppendCount({static_cast<engine::ChannelKind>(std::stoi(words[2])), words[3],
                            static_cast<uint32_t>(std::stoi(words[4]))},
                           &report);
      return report;
    }
    std::vector<uint64_t> numbers;
    for (const std::string& word : From(words, 2)) {
      numbers.push_back(word == "now" ? index_ : std::stoull(word));
    }
    return replica::EncodeReport(op, numbers);
  }

  std::string FollowRequest(const Tokens& words) {
    using migration::ImportRequest;
    if (words[1] == "start") {
      migration::Plan plan;
      plan.sources = {{"source", 1, ""}};
      plan.flush = words.size() > 2;
      plan.skips_unsupported = words.back() == "skip";
      return EncodeRequest(ImportRequest::kStart, plan.Encode());
    }
    const migration::Import current = migration::ReadImport(*Now()).value();
    const migration::ImportProgress& progress = current.progress[0];
    const uint64_t generation = current.plan.generation;
    if (words[1] == "adopt") {
      return EncodeRequest(ImportRequest::kAdopt, generation, true) + handover_page_;
    }
    if (words[1] == "stop" && words.back() == "adopted")
      return EncodeRequest(ImportRequest::kStop, generation, false, true);
    if (words[1] == "stop")
      return EncodeRequest(ImportRequest::kStop, generation, words.size() > 2);
    if (words[1] == "attach") return EncodeRequest(ImportRequest::kAttach, generation, 0, index_);
    std::string request = EncodeRequest(ImportRequest::kSteps, 0, progress.token, progress.steps);
    if (words[1] == "command") {
      std::string body;
      migration::AppendCommand(numbers_["db"], ViewsOf(From(words, 2)), &body);
      migration::Step{migration::Step::Kind::kCommands, body, progress.offset + 1}.AppendTo(
          &request);
    } else {
      const auto kind = static_cast<migration::Step::Kind>(std::stoi(words[2]));
      const uint64_t extra = words.size() > 5 ? std::stoull(words[5]) : 0;
      migration::Step{kind, words[3], std::stoull(words[4]), extra}.AppendTo(&request);
    }
    return request;
  }

  // Applies the writes among the first lines of a file, each in one entry with `companion`.
  void Include(const std::string& path, int lines, const Tokens& companion) {
    constexpr int kLinesPerHash = 100;
    std::ifstream file(path, std::ios::binary);
    for (; lines > 0; lines -= kLinesPerHash) {
      Condense([&] {
        std::string line;
        for (int i = 0; i < std::min(lines, kLinesPerHash) && std::getline(file, line); ++i) {
          Tokens words;
          if (!SplitWords(line, &words) || !IsWrite(words)) continue;
          Command(words);
          if (!companion.empty()) Command(companion);
          ApplyBatch();
        }
      });
    }
  }

  // Replaces what `run` adds to the transcript by its hash.
  template <class Run>
  void Condense(Run run) {
    const size_t start = transcript_.size();
    run();
    const std::string hash = HashOf(std::string_view(transcript_).substr(start));
    transcript_.resize(start);
    transcript_ += fmt::format("  up to {}: {}\n", index_, hash);
  }

  void Add(ItemKind kind, const Tokens& args) {
    kinds_.insert(kind);
    batch_.Add(kind, static_cast<int>(numbers_["protocol"]), static_cast<int>(numbers_["db"]),
               ViewsOf(args));
  }

  std::unique_ptr<engine::View> Now() const { return nodes_[2].engine->NewView(now_ms_); }

  std::string EntryHeader() {
    std::string data;
    const script::Limits settings = {static_cast<uint64_t>(numbers_["script-steps"]),
                                     static_cast<uint64_t>(numbers_["script-memory"])};
    replica::BeginEntry(now_ms_, /*seed=*/index_, &data, settings,
                        static_cast<uint8_t>(numbers_["version"]), numbers_["expiry-offset"],
                        numbers_["command-memory"]);
    return data;
  }

  void ApplyBatch() {
    replica::BatchHeader header;
    header.node = numbers_["node"];
    header.incarnation = numbers_["incarnation"];
    header.seq = ++sequences_[{header.node, header.incarnation}];
    header.ticket = numbers_["ticket"];
    header.count = batch_.count();
    last_batch_ = replica::EncodeBatch(header, batch_.Take());
    ApplyEntry(raft::EntryType::kNormal, EntryHeader() + last_batch_);
  }

  void ApplyEntry(raft::EntryType type, std::string data) {
    const raft::Entry entry = {1, ++index_, type,
                               std::make_shared<const std::string>(std::move(data))};
    ++now_ms_;
    if (!first_held_) return ApplyEverywhere(entry);
    for (ScenarioNode& node : nodes_) node.referee.Foresee(entry);
    held_.push_back(entry);
  }

  void ApplyEverywhere(const raft::Entry& entry) {
    // The recording then also shows that a dry run changes nothing.
    if (tested_version_ == engine::kMachineVersion) {
      test::RunDryWithMissingData(*nodes_[1].engine->NewView(0), entry, seed_ + entry.index);
    }
    engine::Txn& observed = nodes_[2].engine->txn();
    const uint64_t work_before = observed.work();
    std::vector<replica::LaneReply> replies;
    for (ScenarioNode& node : nodes_) node.machine.Apply(entry, &replies);
    const uint64_t digest = observed.digest().value();
    transcript_ +=
        fmt::format("  {} {:016x} work {}\n", entry.index, digest, observed.work() - work_before);
    const std::string runs = nodes_[2].referee.TakeRuns();
    if (first_held_) transcript_ += runs;
    for (const replica::LaneReply& answer : replies) NoteReplies(answer.reply);
    for (ScenarioNode& node : nodes_) {
      EXPECT_EQ(node.engine->txn().digest().value(), digest)
          << "replicas differ at " << entry.index;
      node.machine.Commit();
      if (const auto events = node.machine.TakeEvents()) NoteEndedWaits(*events);
    }
    nodes_[2].machine.Reload();
  }

  void NoteReplies(const replica::BatchReply& reply) {
    size_t start = 0;
    for (const replica::BatchReply::End& end : reply.ends) {
      reply_ = reply.bytes.substr(start, end.at - start);
      start = end.at;
      if (!reply_.empty()) transcript_ += "  > " + Shown(reply_) + "\n";
    }
  }

  void NoteEndedWaits(const engine::CommitEvents& events) {
    for (size_t i = 0; i < events.size(); ++i) {
      if (events[i].kind != engine::EventKind::kWaitEnded) continue;
      transcript_ += fmt::format("  wait {} > [{}]\n", ReadBig64(events[i].key.data()),
                                 Shown(events[i].message));
    }
  }

  const int tested_version_;
  const uint64_t seed_ = test::Seed();
  std::array<ScenarioNode, 3> nodes_ = {ScenarioNode(1, 0), ScenarioNode(2, 20),
                                        ScenarioNode(3, INT_MAX)};
  std::string handover_page_;
  std::map<std::string, int64_t> numbers_ = {{"node", 1},
                                             {"incarnation", 1},
                                             {"ticket", 0},
                                             {"db", 0},
                                             {"protocol", 2},
                                             {"expiry-offset", 0},
                                             {"command-memory", 64 << 20},
                                             {"script-steps", 100'000'000},
                                             {"script-memory", 256 << 20}};
  std::optional<std::string> user_;
  bool is_over_http_ = false;
  std::map<std::string, std::string> saved_;
  std::map<std::pair<uint64_t, uint64_t>, uint64_t> sequences_;
  int64_t now_ms_ = 1'700'000'000'000;
  uint64_t index_ = 0;
  std::optional<uint64_t> first_held_;  // between @hold and @release
  std::vector<raft::Entry> held_;
  replica::BatchBuilder batch_;
  replica::BatchBuilder queued_;
  std::vector<replica::WatchedKey> watched_;
  bool in_multi_ = false;
  bool shares_entry_ = false;
  std::string last_batch_;
  std::string reply_;
  std::string transcript_;
  std::set<ItemKind> kinds_;
  MoveScript moves_;
  RepairScript repairs_;
};

Tokens ScenarioNames() {
  Tokens names;
  std::error_code missing;
  for (const auto& file : std::filesystem::directory_iterator(kScenarios, missing)) {
    if (file.path().extension() == ".txt") names.push_back(file.path().stem());
  }
  std::ranges::sort(names);
  return names;
}

void ExpectRecorded(const std::string& file, bool released, const std::string& computed) {
  const std::string path = kScenarios + ("recorded/" + file);
  if (std::getenv("NEW_DIGESTS") != nullptr && !(released && std::filesystem::exists(path))) {
    std::ofstream(path, std::ios::binary) << computed;
  }
  std::istringstream recorded_lines(FileText(path));
  std::istringstream computed_lines(computed);
  for (int number = 1; recorded_lines || computed_lines; ++number) {
    std::string recorded_line;
    std::string computed_line;
    std::getline(recorded_lines, recorded_line);
    std::getline(computed_lines, computed_line);
    ASSERT_EQ(computed_line, recorded_line)
        << path << ":" << number
        << (released ? ": a released version has changed; see engine/core/machine_version.h"
                     : ": if the change is intended, record it with NEW_DIGESTS=1");
  }
}

class KnownLogScenarioTest : public testing::TestWithParam<std::string> {};

TEST_P(KnownLogScenarioTest, EachVersionComputesTheRecordedDigestsAndReplies) {
  const std::string text = FileText(kScenarios + GetParam() + ".txt");
  const size_t since = text.find("@since ");
  ASSERT_NE(since, std::string::npos) << "the scenario does not name its first version";
  std::string older;
  for (int version = std::stoi(text.substr(since + 7)); version <= engine::kMachineVersion;
       ++version) {
    if (engine::IsUnreleasedVersion(version)) continue;
    ScenarioRun run(version);
    run.Play(text);
    if (version < kFirstTranscript) {
      older += fmt::format("version {}: {}\n", version, HashOf(run.transcript()));
    } else {
      ExpectRecorded(fmt::format("{}.v{}", GetParam(), version), version <= kNewestReleased,
                     run.transcript());
    }
  }
  if (!older.empty()) ExpectRecorded(GetParam() + ".older", /*released=*/true, older);
}

INSTANTIATE_TEST_SUITE_P(KnownLog, KnownLogScenarioTest, testing::ValuesIn(ScenarioNames()),
                         [](const auto& scenario) { return scenario.param; });

TEST(KnownLogTest, TheScenariosApplyEveryReleasedKindOfItem) {
  std::set<ItemKind> kinds;
  for (const char* name :
       {"upgrade", "live_import", "verdicts", "indexes", "slot_moves", "link_secret"}) {
    ScenarioRun run(kNewestReleased);
    run.Play(FileText(kScenarios + std::string(name) + ".txt"));
    kinds.insert(run.kinds().begin(), run.kinds().end());
  }
  EXPECT_EQ(kinds.size(), 26u);
}

}  // namespace
}  // namespace metastore::server

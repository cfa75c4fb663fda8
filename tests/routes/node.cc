#include "tests/routes/node.h"

#include <fmt/format.h>

#include <tuple>

#include "acl/user_store.h"
#include "commands/core/keys.h"
#include "commands/core/needs_user.h"
#include "commands/run/bounded_read.h"
#include "machine/prefix.h"
#include "tests/support/memory_engine.h"
#include "tests/support/reply_parser.h"
#include "tests/support/scratch.h"
#include "tests/support/state_check.h"

namespace metastore::routes {
namespace {

using engine::Family;
using replica::ItemKind;
using testing_support::MemoryEngine;

constexpr raft::NodeId kAcceptingNode = 1;
constexpr script::Limits kScriptLimits{20'000'000, 16 << 20};
constexpr size_t kCacheBytes = 1 << 20;

std::unique_ptr<engine::Engine> OpenRocksDb(const std::string& path) {
  Result<std::unique_ptr<engine::Engine>> opened =
      engine::Engine::Open({path, kCacheBytes, kCacheBytes, kCacheBytes, 8 * kCacheBytes});
  CHECK_OK(opened.status());
  return std::move(*opened);
}

// Copying an empty database is much faster than creating one.
std::unique_ptr<engine::ScratchDirectory> NewDirectory() {
  static const engine::ScratchDirectory empty;
  if (std::filesystem::is_empty(empty.path())) OpenRocksDb(empty.path());
  auto directory = std::make_unique<engine::ScratchDirectory>();
  std::filesystem::copy(empty.path(), directory->path(), std::filesystem::copy_options::recursive);
  return directory;
}

void AddCall(const Client& client, const Call& call, replica::BatchBuilder* items) {
  const bool has_user = commands::NeedsUser(*call.spec) || replica::IsPrefix(*call.spec);
  items->Add(call.is_read ? ItemKind::kRead : ItemKind::kWrite, client.protocol, client.db,
             call.args(), has_user ? client.user : std::nullopt);
}

}  // namespace

std::optional<Call> Call::Of(Words words) {
  Call call{std::move(words)};
  const std::vector<std::string_view> args = call.args();
  call.spec = commands::FindSubcommand(server::FindCommandSpec(args[0]), args);
  const commands::Handler& handler = call.spec->handler;
  call.is_read = handler.write == nullptr;
  if (!commands::ArityFits(*call.spec, args)) return std::nullopt;
  if (call.is_read && handler.is_read != nullptr && !handler.is_read(args)) return std::nullopt;
  if (call.spec->seal == nullptr) return call;
  Result<Words> sealed = call.spec->seal(args);
  if (!sealed.ok()) return std::nullopt;
  call.words = std::move(*sealed);
  return call;
}

Request Request::Command(const Client& client, const Call& call) {
  replica::BatchBuilder items;
  AddCall(client, call, &items);
  return {client, {call}, false, "", items.Take()};
}

Request Request::Transaction(const Client& client, const std::vector<Call>& calls) {
  replica::BatchBuilder commands;
  replica::BatchBuilder items;
  for (const Call& call : calls) AddCall(client, call, &commands);
  items.AddTransaction(client.protocol, {}, &commands);
  return {client, calls, true, "", items.Take()};
}

Request Request::Items(std::string name, std::string body, uint32_t count) {
  return {{}, {}, false, std::move(name), std::move(body), count};
}

std::string Request::ToString() const {
  constexpr size_t kShownWords = 24;
  if (calls.empty()) return "(" + name + ")";
  std::string text = fmt::format("db {} RESP{} {}{}", client.db, client.protocol,
                                 client.user.value_or(""), is_transaction ? " MULTI;" : "");
  for (const Call& call : calls) {
    for (size_t i = 0; i < std::min(kShownWords, call.words.size()); ++i) {
      text += " " + Show(call.words[i]);
    }
    text += call.words.size() > kShownWords ? fmt::format(" ({} words);", call.words.size()) : ";";
  }
  return text;
}

Node::Node(Storage storage, Role role) : storage_(storage), role_(role) {
  static const bool has_probe = [] {
    replica::SetExtraFeatures([](replica::FeatureSet* features) { features->Add<Probe>(); });
    return true;
  }();
  CHECK(has_probe);
  if (storage == Storage::kRocksDb) directory_ = NewDirectory();
  OpenEngine();
  StartMachine();
}

Node::~Node() = default;

void Node::OpenEngine() {
  if (storage_ == Storage::kMaps) {
    engine_ = std::make_unique<MemoryEngine>();
    return;
  }
  engine_ = OpenRocksDb(directory_->path());
}

void Node::StartMachine() {
  const raft::NodeId id = role_ == Role::kAccepting ? kAcceptingNode : kAcceptingNode + 1;
  machine_ = std::make_unique<replica::StateMachine>(engine_.get(), id, /*incarnation=*/1,
                                                     server::FindCommandSpec, &clock_);
  machine_->set_referee(&probe());
  if (role_ == Role::kAccepting) machine_->set_interest(&interest_);
}

raft::Entry Node::Encode(const Entry& entry) {
  std::string data;
  ++index_;
  replica::BeginEntry(entry.now_ms, /*seed=*/index_, &data, kScriptLimits, engine::kMachineVersion,
                      /*expiry_offset_ms=*/0, entry.command_memory_bytes);
  for (const Request& request : entry.requests) {
    replica::BatchBuilder first;
    if (request.low_disk) first.Add(ItemKind::kLowDisk, 2, 0, {});
    const uint32_t count = first.count() + request.count;
    data += replica::EncodeBatch({kAcceptingNode, 1, ++seq_, 0, request.ticket, count},
                                 first.Take() + request.body);
  }
  clock_.Advance(entry.now_ms - clock_.WallMs());
  return {1, index_, raft::EntryType::kNormal,
          std::make_shared<const std::string>(std::move(data))};
}

std::vector<replica::BatchReply> Node::Apply(const raft::Entry& entry, bool commits) {
  std::vector<replica::LaneReply> answers;
  machine_->Apply(entry, &answers);
  machine_->OnRepliesDelivered();
  if (commits || machine_->must_commit()) {
    machine_->Commit();
    events_ = machine_->TakeEvents();
  } else if (entry.index % 3 == 0) {
    machine_->Stage();
  }
  std::vector<replica::BatchReply> replies;
  replies.reserve(answers.size());
  for (replica::LaneReply& answer : answers) replies.push_back(std::move(answer.reply));
  return replies;
}

void Node::Restart() {
  machine_->Commit();
  machine_.reset();
  CHECK_OK(engine_->Flush());
  const std::unique_ptr<engine::Engine> old =
      storage_ == Storage::kMaps ? std::move(engine_) : nullptr;
  engine_.reset();
  OpenEngine();
  if (old) static_cast<MemoryEngine&>(*engine_).Replace(static_cast<MemoryEngine&>(*old).tables());
  StartMachine();
}

void Node::InstallSnapshotOf(Node& other) {
  machine_->Commit();
  if (storage_ == Storage::kMaps) {
    static_cast<MemoryEngine&>(*engine_).Replace(
        static_cast<MemoryEngine&>(*other.engine_).tables());
  } else {
    CHECK_OK(other.engine_->Checkpoint(*directory_ / "snapshot"));
    CHECK_OK(engine_->Install(*directory_ / "snapshot"));
  }
  machine_->Reload();
  events_ = machine_->TakeReplacement();
}

Rows Node::AllRows() {
  machine_->Commit();
  const std::unique_ptr<engine::View> view = NewView();
  Rows rows;
  for (const Family family : {Family::kMeta, Family::kData, Family::kIndex, Family::kSystem}) {
    const std::unique_ptr<engine::Iterator> it = view->NewIterator(family, "", "");
    for (it->Seek(""); it->Valid(); it->Next()) {
      const bool is_position =
          it->key() == engine::kAppliedKey || it->key().starts_with(engine::kSessionPrefix);
      if (family == Family::kSystem && is_position) continue;
      rows.emplace("MDIS"[static_cast<int>(family)] + std::string(it->key()), it->value());
    }
  }
  return rows;
}

std::string Node::Damage() {
  machine_->Commit();
  return test::DamageOf(*NewView());
}

std::string RunRead(const engine::View& view, const Client& client, const Call& call,
                    commands::Scripting* scripting) {
  commands::Route route = {
      .kind = commands::Route::kRead, .view = &view, .sender = {.scripting = scripting}};
  scripting->set_limits(kScriptLimits);
  std::optional<commands::User> user;
  if (client.user && commands::NeedsUser(*call.spec)) {
    user = commands::FindUser(view, *client.user, server::FindCommandSpec);
    route.sender.user = user ? &*user : &user.emplace(*client.user);
  }
  std::string reply;
  std::ignore =
      commands::RunWhole(route, *call.spec, client.db, call.args(), client.protocol, &reply);
  return reply;
}

resp::Value Parse(std::string_view reply) {
  resp::Value value;
  CHECK_MSG(resp::ParseValue(&reply, &value) == resp::ParseResult::kValue && reply.empty(),
            "a malformed reply: " + Show(reply));
  return value;
}

std::string Show(std::string_view bytes) {
  constexpr size_t kShownBytes = 160;
  const bool is_long = bytes.size() > kShownBytes;
  std::string text;
  resp::AppendQuoted(bytes.substr(0, is_long ? kShownBytes / 2 : kShownBytes), &text);
  return is_long ? fmt::format("{}({} bytes)", text, bytes.size()) : text;
}

}  // namespace metastore::routes

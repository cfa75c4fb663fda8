#include "tests/crossing/cluster.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <sstream>

#include "base/os/sockets.h"
#include "features/sharding/state/move_source.h"
#include "machine/settings_item.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/published.h"
#include "tests/support/reply_parser.h"
#include "tests/support/resp_text.h"

namespace metastore::crossing {
namespace {

constexpr raft::NodeId kWitness = 3;
constexpr int kSlot = 15495;  // of {a}

std::vector<std::string> WordsOf(const Line& line) {
  std::istringstream in(line);
  return {std::istream_iterator<std::string>(in), {}};
}

std::string ItemOf(replica::ItemKind kind, const Line& line) {
  const std::vector<std::string> words = WordsOf(line);
  replica::BatchBuilder batch;
  batch.Add(kind, 2, 0, std::vector<std::string_view>(words.begin(), words.end()));
  return batch.Take();
}

// The source's part of a slot move, as items of the log. A step that does not fit is left out,
// because a row and a column may both move the slot.
class MoveSteps final : public replica::Feature {
 public:
  static constexpr replica::ItemKind kItem{100};

  std::vector<replica::ItemType> ItemTypes() const override { return {{kItem}}; }
  void Apply(const replica::Item& item, bool /*own*/, std::string* /*reply*/) override {
    const std::string_view step = item.args[0];
    const SlotSet slots(kSlot, kSlot);
    sharding::MoveSource source(txn(), host().features);
    if (step == "map") {
      shards::ShardMap map;
      map.shards.resize(2);
      map.shards[1].id = 1;
      map.shards[1].topology = {1, 1, 5, {{5, std::string(40, 'f'), "other", 7000, false, 7001}}};
      return WriteShardMap(txn(), map);
    }
    if (step == "freeze") {
      std::ignore = source.Begin(shards::EncodeFields(1, slots.Encode(), 0, 0), /*own=*/false);
    }
    const auto move = shards::ReadOutgoing(txn());
    // No job drops the keys here, so the slot returns with them.
    if (step == "return" && !move) shards::SetSlotStates(txn(), slots, engine::SlotState::kOwned);
    if (!move || step == "return") return;
    if (step == "freeze") {
      std::ignore = source.Freeze(shards::EncodeFields(move->id));
      return;
    }
    if (step == "abort") source.AbortCurrent("a test");
    if (step == "release") {
      const std::string prepared = shards::Prepared{txn().now_ms(), {}}.Encode();
      std::ignore = source.Release(shards::EncodeFields(move->id, prepared));
    }
    std::ignore = source.Forget(shards::EncodeFields(move->id));
  }
};

}  // namespace

Cluster::Cluster(bool front_leads) : World(/*seed=*/1, /*nodes=*/3) {
  replica::SetExtraFeatures([](replica::FeatureSet* features) { features->Add<MoveSteps>(); });
  replica::RaftRoleOptions options = replica::timed::DefaultOptions();
  options.driver.log_retain_bytes = 1;
  options.driver.limits.meter_step_bytes = 1;
  for (raft::NodeId id = 1; id <= size(); ++id) {
    Configure(id, options);
    machine(id).sync_ns = kMs;
    for (raft::NodeId to = 1; to <= size(); ++to) {
      link(id, to).latency_ns = kMs / 4;
      link(id, to).max_queue_bytes = 64 << 20;
    }
  }
  for (raft::NodeId id = 1; id <= size(); ++id) Start(id);
  WriteNow("SET {a}ready 1");
  const raft::NodeId wanted = front_leads ? kFrontNode : 2;
  At(node(kWitness)->driver().node().leader(), 0,
     [wanted](replica::timed::Node& leader) { leader.driver().TransferLeadership(wanted); });
  // A node counts absences only after it has led for a while.
  RunFor(1500 * kMs);
  CHECK(node(wanted)->leads());
  front_->Start();
}

bool Cluster::RunUntil(const std::function<bool()>& done, int64_t most_ns) {
  for (const int64_t end_ns = now_ns() + most_ns; !done(); time.RunNext()) {
    if (now_ns() > end_ns) return false;
  }
  return true;
}

void Cluster::Transfer() {
  const bool front_leads = node(kFrontNode)->leads();
  At(front_leads ? kFrontNode : 2, 0, [front_leads](replica::timed::Node& leader) {
    leader.driver().TransferLeadership(front_leads ? 2 : kFrontNode);
  });
}

void Cluster::Isolate(bool is_cut) {
  for (const raft::NodeId peer : {2, 3}) {
    SetCut(kFrontNode, peer, is_cut);
    SetCut(peer, kFrontNode, is_cut);
  }
}

void Cluster::Write(const Line& line, std::function<void()> done) {
  Submit({ItemOf(replica::ItemKind::kWrite, line), std::move(done)});
}

void Cluster::WriteNow(const Line& line) {
  Write(line);
  CHECK(RunUntil([this] { return !has_writes(); }));
  RunFor(5 * kMs);
}

void Cluster::BecomeShard() {
  if (std::exchange(is_shard_, true)) return;
  Submit({SettingsBatch(replica::SettingsAction::kSet, raft::kNoNode, {{"cluster-strict", "yes"}}),
          [this] { Move("map"); }});
  WriteNow("SET {a}ready 2");
}

void Cluster::Move(const std::string& step, std::function<void()> done) {
  Submit({ItemOf(MoveSteps::kItem, step), std::move(done)});
}

void Cluster::Submit(Pending write) {
  const uint64_t ticket = next_ticket_++;
  At(kWitness, 0, [ticket, item = write.item](replica::timed::Node& node) {
    CHECK(node.role().replies().OpenWrite(0, ticket));
    node.role().Submit(0, ticket, item, 1);
  });
  writes_[ticket] = std::move(write);
}

void Cluster::OnAnswer(raft::NodeId /*id*/, uint64_t ticket, const replica::BatchReply* reply,
                       bool failed) {
  Pending write = std::move(writes_.extract(ticket).mapped());
  if (failed || reply->outcome != replica::BatchOutcome::kApplied) return Submit(std::move(write));
  if (write.done) write.done();
}

int64_t Cluster::Read(const Line& line) {
  const std::vector<std::string> words = WordsOf(line);
  const std::unique_ptr<engine::View> view = machine(kWitness).disk.engine.NewView(0);
  commands::ReadContext context(*view, 0, /*seed=*/0);
  std::string reply;
  resp::Writer writer(&reply, 3);
  CHECK_OK(server::FindCommandSpec(words[0])->handler.read(
      context, std::vector<std::string_view>(words.begin(), words.end()), writer));
  return reply[0] == '_' ? 0 : std::stoll(reply.substr(reply[0] == '$' ? reply.find('\n') : 1));
}

Client::Client(Cluster* cluster, bool uses_http)
    : cluster_(*cluster), fd_(os::OpenSocket(AF_UNIX)) {
  sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  if (uses_http) http_.emplace();
  cluster->front().path(uses_http).copy(address.sun_path, sizeof address.sun_path - 1);
  CHECK_EQ(connect(fd_, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
}

bool Client::CanSend(const Line& line) const { return !http_ || HttpLink::CanSend(WordsOf(line)); }

void Client::Send(const std::vector<Line>& lines) {
  std::vector<HttpLink::Words> commands(lines.size());
  std::ranges::transform(lines, commands.begin(), WordsOf);
  if (http_) {
    http_->Add(commands);
    return Write(http_->TakeRequest());
  }
  std::string bytes;
  for (const auto& words : commands) resp::WriteCommand(&bytes, words);
  Write(bytes);
}

void Client::Write(std::string_view bytes) {
  // The node may have closed already.
  if (is_open()) send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  cluster_.front().Wake();
}

std::string Client::Ask(const Line& line) {
  const size_t before = replies_.size();
  Send({line});
  CHECK(cluster_.RunUntil([&] { return Receive(), replies_.size() > before; }));
  std::string reply = std::move(replies_.back());
  replies_.pop_back();
  return reply;
}

bool Client::Receive() {
  std::array<char, 64 << 10> buffer;
  const size_t before = unparsed_.size();
  while (is_open()) {
    const ssize_t size = recv(fd_, buffer.data(), buffer.size(), 0);
    if (size < 0 && errno == EAGAIN) break;
    size > 0 ? void(unparsed_.append(buffer.data(), size)) : Close();
  }
  if (unparsed_.size() == before) return false;
  if (http_) {
    http_->TakeResponse(&unparsed_, &replies_);
    Write(http_->TakeRequest());
    return true;
  }
  std::string_view rest = unparsed_;
  for (resp::Value value; true;) {
    const std::string_view from = rest;
    if (resp::ParseValue(&rest, &value) != resp::ParseResult::kValue) break;
    replies_.emplace_back(from.substr(0, from.size() - rest.size()));
  }
  unparsed_.erase(0, unparsed_.size() - rest.size());
  cluster_.front().Wake();
  return true;
}

void Client::EndInput() const {
  shutdown(fd_, SHUT_WR);
  cluster_.front().Wake();
}

void Client::Close() {
  if (!is_open()) return;
  close(std::exchange(fd_, -1));
  cluster_.front().Wake();
}

}  // namespace metastore::crossing

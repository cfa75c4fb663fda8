// maxmemory: the usage of keys, and the choice of victims.
#include <optional>

#include "config/config.h"
#include "features/eviction/eviction.h"
#include "features/eviction/node/database_report.h"
#include "features/eviction/node/options.h"
#include "features/eviction/usage_exchange.h"
#include "features/eviction/usage_file.h"
#include "machine/feature_spec.h"
#include "replica/peers/peer_router.h"
#include "replica/threaded_replica.h"
#include "server/node/node_service.h"
#include "server/node/server.h"
#include "server/report/report.h"

namespace metastore::eviction {
namespace {

constexpr int64_t kUsageIntervalNs = 20'000'000;

NodeState& StateOf(server::Server& server) {
  return server.replica().interest().Shared<NodeState>();
}

// Keeps the usage table across restarts, and in line with those of the peers.
class UsageService final : public server::NodeService, private replica::Part {
 public:
  UsageService(const server::NodeParts& parts, const replica::PartHost& host)
      : server_(parts.server),
        state_(StateOf(parts.server)),
        exchange_(&state_.usage, host.id, host.seed, std::bind_front(Send, host.transport)) {
    OnSettingsChanged(*server_.settings());
    state_.usage.NoteGap(NowMs());
    keeper_.emplace(server_.config().settings()->data_dir, &state_.usage, &server_.clock());
    host.peers->Handle({replica::wire::FrameType::kKeyUses}, [this](auto from, auto& frame) {
      return exchange_.OnFrame(from, frame.body, NowMs());
    });
    parts.replica.AddPart(this);
  }

  void OnSettingsChanged(const server::Settings& settings) override {
    state_.usage.SetCapacity(settings.usage_table_bytes);
    state_.writes.SetCapacity(settings.usage_table_bytes);
  }
  void OnStatsReset() override { state_.evicted_keys_at_reset = state_.evicted_keys.load(); }

 private:
  // Heartbeats must not queue behind it.
  static void Send(replica::Transport* transport, raft::NodeId to, std::string_view body) {
    using replica::wire::FrameType;
    transport->Send(to, replica::wire::Channel::kAppend, MakeFrame(FrameType::kKeyUses, body));
  }

  void OnTurn(const raft::Node& node, int64_t now_ns) override {
    if (now_ns - last_tick_ns_ < kUsageIntervalNs) return;
    last_tick_ns_ = now_ns;
    exchange_.OnTick(node.membership(), NowMs());
  }
  int64_t NowMs() const { return server_.clock().BootNs() / 1'000'000; }

  server::Server& server_;
  NodeState& state_;
  UsageExchange exchange_;
  std::optional<UsageKeeper> keeper_;
  int64_t last_tick_ns_ = 0;
};

void AddState(replica::FeatureSet* features) {
  features->Add<Eviction>(160);  // after all that change the size of the data
}

std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts) {
  return std::make_unique<UsageService>(parts, parts.replica.MakePartHost());
}

void Describe(server::Server& server, server::Report* out) {
  const NodeState& state = StateOf(server);
  DescribeDatabases(server, out);
  if (out->Begin("memory")) {
    out->Field("mem_usage_table", state.usage.memory_bytes()).Holds("usage-table", "Usage of keys");
  }
  if (!out->Begin("stats")) return;
  out->Field("evicted_keys", state.evicted_keys - state.evicted_keys_at_reset)
      .WithTotal(state.evicted_keys)
      .Counter("Keys evicted because of maxmemory.", "evicted_keys_total");
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.add_state = AddState,
                                               .options = &kOptionGroup,
                                               .make_service = MakeService,
                                               .describe = Describe,
                                               .info_section = "Databases"};

}  // namespace metastore::eviction

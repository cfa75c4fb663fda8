// Warm followers: the leader sends them samples of its clients' reads, which they repeat. Writes
// reach the caches of all replicas anyway, but without this a new leader would have to read the
// rest of the hot data from its files.
#include <memory>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "base/shortcuts.h"
#include "base/task_pool.h"
#include "engine/core/released_versions.h"
#include "engine/read_sample.h"
#include "machine/feature_spec.h"
#include "replica/peers/peer_router.h"
#include "replica/threaded_replica.h"
#include "server/node/node_service.h"
#include "server/node/server.h"

namespace metastore::warming {
namespace {

using replica::wire::FrameType;

constexpr int64_t kIntervalMs = 250;
// A follower drops the rest of a sample after this long, so that a slow disk stays free for its
// log.
constexpr int64_t kMaxReadingNs = 25'000'000;

class WarmingService final : public server::NodeService, private replica::Part {
 public:
  explicit WarmingService(const server::NodeParts& parts)
      : server_(parts.server), host_(parts.replica.MakePartHost()) {
    host_.peers->Handle({FrameType::kReadSample}, [this](auto /*from*/, auto& frame) {
      const MutexLock lock(mutex_);
      if (std::exchange(received_, frame.body).empty()) reader_.Post([this] { RepeatReads(); });
      return true;
    });
    parts.replica.AddPart(this);
  }

 private:
  void OnTurn(const raft::Node& node, int64_t now_ns) override {
    if (now_ns < next_turn_ns_ || !shortcuts::kWarming) return;
    next_turn_ns_ = now_ns + kIntervalMs * 1'000'000;
    if (node.role() != raft::Role::kLeader || node.membership().peers.size() < 2) return;
    const std::string sample = host_.engine->TakeReadSample();
    if (sample.empty()) return;
    for (const raft::Peer& peer : node.membership().peers) {
      if (peer.id == host_.id) continue;
      // Heartbeats must not queue behind it.
      host_.transport->Send(peer.id, replica::wire::Channel::kAppend,
                            MakeFrame(FrameType::kReadSample, sample));
    }
  }

  void RepeatReads() {
    std::string sample;
    {
      const MutexLock lock(mutex_);
      std::swap(sample, received_);
    }
    if (sample.empty()) return;
    const std::unique_ptr<engine::View> view = host_.engine->NewView(0);
    const int64_t end_ns = server_.clock().BootNs() + kMaxReadingNs;
    std::string_view rest = sample;
    while (engine::ReadSample::Repeat(*view, &rest) && server_.clock().BootNs() < end_ns) {
    }
  }

  server::Server& server_;
  const replica::PartHost host_;
  int64_t next_turn_ns_ = 0;
  Mutex mutex_;
  std::string received_ GUARDED_BY(mutex_);
  TaskPool reader_{"warming", 1};
};

std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts) {
  return std::make_unique<WarmingService>(parts);
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.make_service = MakeService};

}  // namespace metastore::warming

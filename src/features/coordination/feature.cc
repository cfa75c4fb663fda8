// ONCE tokens, locks and conditional writes.
#include "features/coordination/node/coordination_commands.h"
#include "features/coordination/node/options.h"
#include "features/coordination/state/coordination.h"
#include "features/coordination/state/lock.h"
#include "features/coordination/state/lock_sweep.h"
#include "machine/feature_spec.h"
#include "server/node/node_service.h"
#include "server/node/server.h"
#include "server/report/report.h"

namespace metastore::coordination {
namespace {

void AddState(replica::FeatureSet* features) { features->Add<Coordination>(90); }

void AddCommands(server::CommandGroups* groups) { groups->Add(CoordinationCommands()); }

void Describe(server::Server& server, server::Report* out) {
  if (!out->Begin("stats")) return;
  const std::unique_ptr<engine::View> view = server.replica().NewView();
  const TokenQueue queue = TokenQueue::Read(*view);
  out->Field("once_tokens", queue.tokens).Gauge("Stored ONCE tokens.");
  out->Field("once_bytes", queue.bytes).Gauge("Space that ONCE tokens take.");
  out->Field("lock_claims", CountClaims(*view)).Gauge("Holders and waiters of all locks.");
  out->metrics.Gauge("once_max_bytes", "Space at which new ONCE tokens are refused.",
                     TokenLimits::Of(engine::ReadClusterSettings(*view)).max_bytes);
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.add_state = AddState,
                                               .options = &kOptionGroup,
                                               .add_commands = AddCommands,
                                               .describe = Describe};

}  // namespace metastore::coordination

// ONCE tokens, locks and conditional writes.
#include "base/text/json.h"
#include "features/coordination/node/coordination_commands.h"
#include "features/coordination/node/options.h"
#include "features/coordination/state/coordination.h"
#include "features/coordination/state/lock.h"
#include "features/coordination/state/lock_sweep.h"
#include "machine/feature_spec.h"
#include "net/keys/viewer.h"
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
  const uint64_t max_bytes = TokenLimits::Of(engine::ReadClusterSettings(*view)).max_bytes;
  out->metrics.Gauge("once_max_bytes", "Space at which new ONCE tokens are refused.", max_bytes);
  if (queue.bytes >= max_bytes) {
    out->alarms.push_back({"once_tokens_full",
                           "Writes with a new ONCE token or Idempotency-Key are refused. Raise "
                           "once-max-bytes or lower once-retention."});
  }
  if (CountClaims(*view) >= kMaxClaims) {
    out->alarms.push_back({"locks_full",
                           "New locks are refused, because the holders and waiters have reached "
                           "their limit. Release locks or let them expire."});
  }
}

bool ShowLock(const net::Viewer& viewer, std::string_view name, JsonObject* json) {
  if (name.size() > kMaxLockNameBytes || !viewer.May("lock", "info", name)) return false;
  const Lock lock(viewer.view, viewer.db, name);
  const std::optional<Claim> holder = lock.Holder();
  if (!holder || holder->deadline_ms <= viewer.view.now_ms()) return false;
  JsonObject shown;
  shown.AddBytes("owner", holder->owner);
  shown.AddNumber("token", holder->number);
  shown.AddNumber("expires_at_ms", viewer.view.ToWallClock(holder->deadline_ms));
  shown.AddNumber("waiters", lock.CountWaiters());
  json->AddJson("lock", shown.Finish());
  return true;
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.add_state = AddState,
                                               .options = &kOptionGroup,
                                               .add_commands = AddCommands,
                                               .describe = Describe,
                                               .show_name = ShowLock};

}  // namespace metastore::coordination

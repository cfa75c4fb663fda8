#include "features/migration/cli/cutover/switchover.h"

#include <algorithm>
#include <set>
#include <string>
#include <thread>

#include "cli/subcommands/progress.h"
#include "features/migration/cli/cutover/guard.h"
#include "features/migration/cli/cutover/target.h"

namespace metastore::cutover {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds kCatchUpInterval(5);
// Longer than REPLICAOF NO ONE can take.
constexpr milliseconds kGuardGrace(15'000);
// Lets commands that a killed process had already sent arrive before they are undone.
constexpr milliseconds kInFlightDelay(100);
// For the shards that an interrupted cutover has not reached.
constexpr milliseconds kCompletionTime(5000);
constexpr int kLiftAttempts = 3;

std::vector<const Server*> Reachable(const Deployment& source, bool masters_first) {
  std::vector<const Server*> servers;
  for (const bool masters : {masters_first, !masters_first}) {
    for (const Server& server : source.servers) {
      if (server.failure.ok() && server.is_master == masters) servers.push_back(&server);
    }
  }
  return servers;
}

std::set<std::string> NamesOf(const std::vector<const Server*>& servers) {
  std::set<std::string> names;
  for (const Server* server : servers) names.insert(server->endpoint.Name());
  return names;
}

// A server that restarts loses its fence.
Status CheckFences(const Deployment& source) {
  for (const Server* server : Reachable(source, true)) {
    Remote remote(server->endpoint);
    const Result<std::optional<FenceTag>> fence = ReadFence(&remote);
    RETURN_IF_ERROR(fence.status());
    if (!*fence) return {Code::kBusy, remote.name() + " has no fence"};
  }
  return Status::Ok();
}

// Returns the deployment with its final offsets. The replicas come first, so that no failover can
// produce a writable master once the old one is fenced.
Result<Deployment> FenceAll(const Switchover& plan) {
  for (const Server* server : Reachable(plan.source, false)) {
    Remote remote(server->endpoint);
    RETURN_IF_ERROR(RaiseFence(&remote, plan.tag));
  }
  Result<Deployment> fenced = plan.explorer->Explore();
  RETURN_IF_ERROR(fenced.status());
  RETURN_IF_ERROR(fenced->CheckRoles());
  if (NamesOf(fenced->Masters()) != NamesOf(plan.source.Masters()) ||
      NamesOf(Reachable(*fenced, true)) != NamesOf(Reachable(plan.source, true))) {
    return Status(Code::kBusy, "the source's servers changed during the cutover");
  }
  return fenced;
}

Status AwaitLastWrites(const Switchover& plan, Target* target, Switchover::Deadline deadline) {
  const Result<Deployment> fenced = FenceAll(plan);
  RETURN_IF_ERROR(fenced.status());
  for (;; std::this_thread::sleep_for(kCatchUpInterval)) {
    const Result<TargetState> state = target->Read();
    if (state.ok() && state->HasReached(*fenced)) break;
    if (steady_clock::now() < deadline) continue;
    RETURN_IF_ERROR(state.status());
    return Status::IoError("the target did not catch up within --max-pause");
  }
  RETURN_IF_ERROR(plan.verify(deadline));
  return CheckFences(*fenced);
}

Status EndImport(Target* target, Switchover::Deadline deadline) {
  for (;; std::this_thread::sleep_for(kCatchUpInterval)) {
    Status status = target->EndImport();
    if (status.ok() || steady_clock::now() >= deadline) return status;
  }
}

// After a failure, returns whether the cutover has happened anyway, and otherwise lifts the fences.
// A target that does not answer counts as not cut over: no application has been told to move yet.
// If only some shards have cut over, the others follow.
bool Settle(const Switchover& plan, bool has_last_writes) {
  std::this_thread::sleep_for(kInFlightDelay);
  if (has_last_writes) {
    Target target(plan.target, plan.max_pause);
    const Result<TargetState> state = target.Read();
    if (state.ok() && state->links.empty()) return true;
    if (state.ok() && state->IsPartial() &&
        EndImport(&target, steady_clock::now() + kCompletionTime).ok()) {
      return true;
    }
  }
  Status lifted;
  for (int attempt = 0; attempt < kLiftAttempts; ++attempt) {
    lifted = LiftFences(plan.source);
    if (lifted.ok()) break;
    std::this_thread::sleep_for(kInFlightDelay);
  }
  PrintNotice(lifted.ok() ? "The cutover was cancelled, and the source takes writes."
                          : "The source may still refuse writes: " + lifted.message() +
                                ". Run the command again with --rollback.");
  return false;
}

}  // namespace

Status Switchover::Run() const {
  Guard guard;
  RETURN_IF_ERROR(guard.Start(max_pause + kGuardGrace, [&](bool has_last_writes) {
    if (!Settle(*this, has_last_writes)) return;
    PrintNotice("The cutover has happened. Run the command again to finish.");
  }));
  const Deadline deadline = steady_clock::now() + max_pause;
  Target remote(target, max_pause);
  Status status = AwaitLastWrites(*this, &remote, deadline);
  if (status.ok()) status = guard.Mark();
  const bool has_last_writes = status.ok();
  if (status.ok()) status = EndImport(&remote, deadline);
  if (!status.ok() && !Settle(*this, has_last_writes)) return status;

  const Status held = CheckFences(source);
  if (held.code() != Code::kBusy) return Status::Ok();
  static_cast<void>(Settle(*this, /*has_last_writes=*/false));
  return Status::Corruption(held.message() +
                            ", so the target may lack writes; empty it and run the command again");
}

Status LiftFences(const Deployment& source, bool was_saved) {
  Status first;
  for (const Server* server : Reachable(source, true)) {
    Remote remote(server->endpoint);
    const Result<bool> lifted = LiftFence(&remote);
    if (first.ok()) first = lifted.status();
    // An earlier run may have lifted the fence without saving that.
    if (!lifted.ok() || (!was_saved && (!*lifted || source.sentinel_name.empty()))) continue;
    const Status saved = SaveSettings(&remote);
    if (saved.ok() || saved.code() == Code::kNotFound) continue;
    PrintNotice("Warning: " + saved.message() +
                ". Check min-replicas-to-write in its configuration file.");
  }
  return first;
}

}  // namespace metastore::cutover

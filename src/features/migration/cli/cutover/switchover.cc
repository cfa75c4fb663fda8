#include "features/migration/cli/cutover/switchover.h"

#include <unistd.h>

#include <algorithm>
#include <set>
#include <string>
#include <thread>

#include "cli/subcommands/progress.h"
#include "client/time_limit.h"
#include "features/migration/cli/cutover/guard.h"
#include "features/migration/cli/cutover/target.h"
#include "features/migration/cli/transfer/parallel.h"

namespace metastore::migration {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds kCatchUpInterval(5);
constexpr milliseconds kMinReserve(500);
constexpr milliseconds kMaxReserve(5000);
// Lets commands that a killed process had already sent arrive before they are undone.
constexpr milliseconds kInFlightDelay(100);
constexpr int kLiftAttempts = 10;

// The replicas come first.
std::vector<const Server*> Reachable(const Deployment& source) {
  std::vector<const Server*> servers;
  for (const bool masters : {false, true}) {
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

// A server that restarts before it has saved its fence loses it.
Status CheckFences(const Deployment& source) {
  for (const Server* server : Reachable(source)) {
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
  for (const Server* server : Reachable(plan.source)) {
    Remote remote(server->endpoint);
    RETURN_IF_ERROR(RaiseFence(&remote, plan.tag));
  }
  Result<Deployment> fenced = plan.explorer->Explore();
  RETURN_IF_ERROR(fenced.status());
  RETURN_IF_ERROR(fenced->CheckRoles());
  if (NamesOf(fenced->Masters()) != NamesOf(plan.source.Masters()) ||
      NamesOf(Reachable(*fenced)) != NamesOf(Reachable(plan.source))) {
    return Status(Code::kBusy, "the source's servers changed during the cutover");
  }
  return fenced;
}

// This and the next function need a TimeLimit.
Status AwaitLastWrites(const Switchover& plan, Target* target) {
  const Result<Deployment> fenced = FenceAll(plan);
  RETURN_IF_ERROR(fenced.status());
  for (;; std::this_thread::sleep_for(kCatchUpInterval)) {
    const Result<TargetState> state = target->Read();
    if (state.ok() && state->HasReached(*fenced)) break;
    if (client::TimeLimit::Exceeded() == nullptr) continue;
    return Status::IoError("the target did not catch up within --max-pause");
  }
  if (const Status equal = plan.verify(); !equal.ok()) {
    if (client::TimeLimit::Exceeded() == nullptr) return equal;
    return Status::IoError(
        "comparing the busy keys takes longer than --max-pause; raise it, or use --no-compare");
  }
  // A server that restarts must come back fenced. The command warns of failures later.
  for (const Server* server : Reachable(*fenced)) {
    Remote remote(server->endpoint);
    std::ignore = SaveSettings(&remote);
  }
  return CheckFences(*fenced);
}

Status EndImport(Target* target) {
  for (;; std::this_thread::sleep_for(kCatchUpInterval)) {
    Status status = target->EndImport();
    const bool is_refused = status.message().find("ERR cannot cut over") != std::string::npos;
    if (status.ok() || is_refused || client::TimeLimit::Exceeded() != nullptr) return status;
  }
}

Status Attempt(const Switchover& plan, const Guard& guard, steady_clock::time_point deadline) {
  const client::TimeLimit limit(deadline, "--max-pause");
  Target target(plan.target, plan.max_pause);
  RETURN_IF_ERROR(AwaitLastWrites(plan, &target));
  RETURN_IF_ERROR(guard.Mark());
  return EndImport(&target);
}

// A target that does not answer counts as not cut over: no application has been told to move yet.
// If only some shards have cut over, the others follow.
bool HasCutOverAnyway(const Switchover& plan, steady_clock::time_point deadline) {
  const client::TimeLimit limit(deadline, "--max-pause");
  std::this_thread::sleep_for(kInFlightDelay);
  Target target(plan.target, plan.max_pause);
  const Result<TargetState> state = target.Read();
  return state.ok() && (state->links.empty() || (state->IsPartial() && EndImport(&target).ok()));
}

// Lifts the fences at once, and again after the commands that were in flight.
void Cancel(const Deployment& source) {
  Status lifted = LiftFences(source);
  for (int attempt = 1; attempt < (lifted.ok() ? 2 : kLiftAttempts); ++attempt) {
    std::this_thread::sleep_for(kInFlightDelay);
    lifted = LiftFences(source);
  }
  PrintNotice(lifted.ok() ? "The cutover was cancelled, and the source takes writes."
                          : "The source may still refuse writes: " + lifted.message() +
                                ". Run the command again with --rollback.");
}

// Once the target reads another node, the fence may be that of a later run.
void UndoLateFence(const Switchover& plan) {
  if (!plan.source.is_metastore || !plan.source.members.ClosesLate()) return;
  const Result<TargetState> state = Target(plan.target, plan.max_pause).Read();
  if (!state.ok() || !state->Follows(plan.source)) return;
  Remote node(plan.source.servers[0].endpoint);
  if (node.Call({"CONFIG", "SET", "read-only", "no"}).ok()) return;
  PrintNotice("The source refuses writes again; CONFIG SET read-only no lets it take them.");
}

}  // namespace

milliseconds ReserveOf(milliseconds max_pause) {
  return std::clamp(max_pause / 4, kMinReserve, kMaxReserve);
}

Status Switchover::Run() const {
  const milliseconds reserve = ReserveOf(max_pause);
  const steady_clock::time_point deadline = steady_clock::now() + max_pause - reserve;
  const auto settle = [&, command = ::getpid()](bool has_last_writes) {
    if (!has_last_writes || !HasCutOverAnyway(*this, deadline + reserve / 2)) {
      Cancel(source);
      return false;
    }
    if (::getpid() != command && ::getppid() != command) {
      PrintNotice("The cutover has happened. Run the command again to finish.");
    }
    return true;
  };
  Guard guard;
  RETURN_IF_ERROR(guard.Start(deadline, settle));
  const Status status = Attempt(*this, guard, deadline);
  const std::optional<bool> outcome = guard.Finish(status.ok());
  if (!(outcome ? *outcome : status.ok() || settle(true))) {
    // After a stall, this process may have raised a fence that the guard did not see.
    std::ignore = LiftFences(source);
    UndoLateFence(*this);
    return status.ok() ? Status::IoError("the cutover took longer than --max-pause") : status;
  }
  const Status held = CheckFences(source);
  if (held.code() != Code::kBusy) return Status::Ok();
  Cancel(source);
  return Status::Corruption(held.message() +
                            ", so the target may lack writes; empty it and run the command again");
}

Status LiftFences(const Deployment& source, bool always_saves) {
  if (source.is_metastore) {
    return source.members.OnAny([](Remote* node) { return LiftFence(node).status(); });
  }
  const std::vector<const Server*> servers = Reachable(source);
  if (servers.empty()) return Status::Ok();
  return RunInParallel(servers.size(), [&](size_t i, const auto& /*has_failed*/) {
    Remote remote(servers[i]->endpoint);
    const Result<bool> lifted = LiftFence(&remote);
    // An earlier run may have lifted the fence without saving that.
    if (lifted.ok() && (always_saves || *lifted)) {
      if (const Status saved = SaveSettings(&remote);
          !saved.ok() && saved.code() != Code::kNotFound) {
        PrintNotice("Warning: " + saved.message() +
                    ". Check min-replicas-to-write in its configuration file.");
      }
    }
    return lifted.status();
  });
}

}  // namespace metastore::migration

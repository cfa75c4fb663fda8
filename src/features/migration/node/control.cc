#include "features/migration/node/control.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "base/log.h"
#include "base/parse.h"
#include "client/master_slots.h"
#include "commands/core/errors.h"
#include "engine/core/released_versions.h"
#include "features/migration/state/requests.h"
#include "features/migration/state/slot_rules.h"
#include "features/migration/state/steps.h"
#include "resp/refusal.h"
#include "server/dispatch/version_gate.h"

namespace metastore::migration {
namespace {

using commands::errors::Custom;
using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr int64_t kDiscoveryTimeoutMs = 5000;
constexpr int64_t kCutoverProbeTimeoutMs = 2000;
constexpr milliseconds kCatchUpTimeout(5000);
constexpr milliseconds kCatchUpPollInterval(2);
constexpr size_t kMaxHostBytes = 255;

// Host names appear in INFO, logs and metric labels.
bool IsHostName(std::string_view host) {
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view(".-_:%").find(c) != std::string_view::npos;
  };
  return !host.empty() && host.size() <= kMaxHostBytes &&
         std::all_of(host.begin(), host.end(), is_allowed);
}

// Any node may come to lead, but CONFIG SET has changed only this one. Credentials from the
// configuration file stay out of the log.
void AdoptNodeOptions(const ImportNode& node, Plan* plan) {
  const client::Endpoint now = node.defaults();
  const bool changed =
      now.user != node.defaults_at_start.user || now.password != node.defaults_at_start.password;
  if (!changed || !plan->user.empty() || !plan->password.empty()) return;
  plan->user = now.user;
  plan->password = now.password;
}

// A shard that needs no keys follows one master all the same, for its functions.
void KeepOverlapping(const SlotSet& slots, std::vector<client::Master>* masters) {
  const client::Master first = masters->front();
  std::erase_if(*masters, [&](const auto& one) { return !client::SlotsOf(one).Overlaps(slots); });
  if (masters->empty()) masters->push_back(first);
}

Status Discover(const ImportNode& node, const std::optional<SlotSet>& kept, Plan* plan) {
  client::Endpoint endpoint = node.EndpointOf(*plan, 0);
  endpoint.timeout_ms = kDiscoveryTimeoutMs;
  const auto source = node.Connect(endpoint);
  RETURN_IF_ERROR(source.status());
  Result<client::ClusterNodes> nodes = AskClusterNodes(source->get());
  RETURN_IF_ERROR(nodes.status());
  if (nodes->is_resharding) return Status::InvalidArgument("finish its resharding first");
  if (kept) KeepOverlapping(*kept, &nodes->masters);
  if (nodes->masters.size() > kMaxSources) {
    return Status::InvalidArgument(fmt::format("it has more than {} masters", kMaxSources));
  }
  plan->sources = std::move(nodes->masters);
  return Status::Ok();
}

Status RequireMachineVersion(replica::LogAccess* log, uint8_t version) {
  const engine::Interest& interest = log->replica().interest();
  if (interest.machine_version() < version) RETURN_IF_ERROR(log->CommitEmptyEntry());
  if (interest.machine_version() >= version) return Status::Ok();
  return server::NeedsUpgrade("replicaof", version, &log->replica());
}

Result<std::string> Propose(replica::LogAccess* log, const std::string& request) {
  const Result<resp::Value> reply = log->Await(log->Submit(request));
  RETURN_IF_ERROR(reply.status());
  return reply->text;
}

// Apply refuses the request if these slots are out of date.
Result<std::optional<SlotSet>> ReadKeptSlots(replica::LogAccess* log) {
  const auto view = log->Read();
  RETURN_IF_ERROR(view.status());
  return KeptSlots(**view);
}

Result<std::optional<Import>> ReadCurrent(replica::LogAccess* log) {
  const auto view = log->Read();
  RETURN_IF_ERROR(view.status());
  return ReadImport(**view);
}

Result<Position> AskEnd(const ImportNode& node, const Plan& plan, size_t source) {
  client::Endpoint endpoint = node.EndpointOf(plan, source);
  endpoint.timeout_ms = kCutoverProbeTimeoutMs;
  const auto connection = node.Connect(endpoint);
  RETURN_IF_ERROR(connection.status());
  return ProbeSource(connection->get(), plan.sources[source].slots);
}

Status Refusal(const std::string& source, const std::string& cause, bool may_pass = true) {
  const std::string reason = fmt::format(
      "cannot cut over from {}: {}; REPLICAOF NO ONE FORCE accepts the loss of missing writes",
      source, Printable(cause));
  return may_pass ? resp::Refusal{resp::Cause::kTryAgain, reason}.ToStatus()
                  : Custom("ERR " + reason);
}

// Succeeds when the import has reached the end of the source's stream, or the source is gone. An
// idle link proves neither: a large command or a slow commit also keeps the offset still.
Status CatchUp(const ImportNode& node, const Import& started, size_t source, bool* is_gone) {
  const std::string name = started.SourceName(source);
  const Result<Position> end = AskEnd(node, started.plan, source);
  if (end.code() == Code::kCorruption)
    return Refusal(name, end.status().message(), /*may_pass=*/false);
  const std::string unknown_end = "its final offset is unknown: " + end.status().message();
  // A source that rejects the probe is alive, and may have writes that the import lacks.
  if (end.code() == Code::kReply || end.code() == Code::kInvalidArgument) {
    return Refusal(name, unknown_end);
  }
  *is_gone = !end.ok();
  const auto deadline = steady_clock::now() + kCatchUpTimeout;
  for (;; std::this_thread::sleep_for(kCatchUpPollInterval)) {
    const auto read = ReadCurrent(node.log);
    RETURN_IF_ERROR(read.status());
    const std::optional<Import>& current = *read;
    // Apply decides what a concurrent REPLICAOF means.
    if (!current || current->plan.generation != started.plan.generation) return Status::Ok();
    RETURN_IF_ERROR(CheckCutover(*current));
    const ImportProgress& progress = current->progress[source];
    // A link reports its error after all commands that it has decoded. Without an error, a link
    // that is down has yet to be tried by a new leader.
    const bool is_broken = progress.link == LinkState::kDown && !progress.error.empty();
    const bool is_final = end.ok() ? end->replication_id == progress.replication_id : is_broken;
    const uint64_t wanted = end.ok() ? end->offset : progress.source_offset;
    if (is_final && progress.SettledOffset() >= wanted) {
      if (!end.ok()) log::warn("cutting over from {} although {}", name, Printable(unknown_end));
      return Status::Ok();
    }
    if (steady_clock::now() < deadline && !node.log->stopping()) continue;
    if (!end.ok() && !is_broken) return Refusal(name, unknown_end);
    return Refusal(
        name, fmt::format("the import has not caught up ({}, offset {} of {})", progress.Phase(),
                          progress.SettledOffset(), std::max(progress.offset, wanted)));
  }
}

Status CheckNoLocks(client::Client* source) {
  const Result<resp::Value> info = source->Call({"INFO", "stats"});
  RETURN_IF_ERROR(info.status());
  uint64_t claims = 0;
  if (!ParseUint64(client::InfoField(info->text, "lock_claims"), &claims) || claims == 0)
    return Status::Ok();
  return Status::InvalidArgument(
      "it has locks, which cannot be copied until both clusters are upgraded; upgrade them or "
      "release the locks");
}

// Copies the locks and ONCE tokens of a metaStore source, and updates *generation.
Status AdoptLocks(const ImportNode& node, const Plan& plan, uint64_t* generation) {
  client::Endpoint endpoint = node.EndpointOf(plan, 0);
  endpoint.timeout_ms = kCutoverProbeTimeoutMs;
  const auto source = node.Connect(endpoint);
  RETURN_IF_ERROR(source.status());
  const Status known = (*source)->Call({"REPLCONF", "handover", "1"}).status();
  if (known.code() != Code::kReply) RETURN_IF_ERROR(known);
  if (!known.ok() || node.log->replica().interest().machine_version() < engine::kNewHistories) {
    return CheckNoLocks(source->get());
  }
  std::string cursor;
  bool is_read_only = false;
  do {
    const Result<resp::Value> page = (*source)->Call({"PSYNC", "handover", cursor});
    RETURN_IF_ERROR(page.status());
    const bool is_first = cursor.empty(), was_read_only = is_read_only;
    std::string_view head = page->text;
    if (!TakeFields(&head, cursor, is_read_only)) return Status::IoError("it has sent no locks");
    if (was_read_only && !is_read_only) return Status::IoError("it takes writes again");
    const Result<resp::Value> adopted = node.log->Await(
        node.log->Submit(EncodeRequest(ImportRequest::kAdopt, *generation, is_first) + page->text));
    RETURN_IF_ERROR(adopted.status());
    *generation = static_cast<uint64_t>(adopted->integer);
  } while (!cursor.empty());
  return Status::Ok();
}

}  // namespace

Result<std::string> StartImport(const ImportNode& node, Plan plan, bool whole_cluster,
                                bool plaintext) {
  if (plan.skips_unsupported) {
    RETURN_IF_ERROR(RequireMachineVersion(node.log, engine::kOneConfiguration));
  }
  plan.uses_tls |= !plaintext && node.UsesTls();
  AdoptNodeOptions(node, &plan);
  std::optional<SlotSet> kept;
  if (whole_cluster) {
    const Result<std::optional<SlotSet>> slots = ReadKeptSlots(node.log);
    RETURN_IF_ERROR(slots.status());
    kept = *slots;
    if (const Status found = Discover(node, kept, &plan); !found.ok()) {
      return Custom("ERR cannot follow the Redis Cluster: " + Printable(found.message()));
    }
  }
  for (const client::Master& source : plan.sources) {
    if (!IsHostName(source.host)) return Custom("ERR Invalid master host");
  }
  plan.cluster = node.cluster;
  std::string request = EncodeRequest(ImportRequest::kStart, plan.Encode());
  if (kept) PutFields(&request, kept->Encode());
  return Propose(node.log, request);
}

Result<std::string> CutOver(const ImportNode& node, bool force) {
  const auto read = ReadCurrent(node.log);
  RETURN_IF_ERROR(read.status());
  const std::optional<Import>& current = *read;
  if (!current) return std::string("OK");
  uint64_t generation = current->plan.generation;
  if (!force && !current->IsUntouched()) {
    bool is_gone = false;
    RETURN_IF_ERROR(CheckCutover(*current));
    for (size_t source = 0; source < current->progress.size(); ++source) {
      RETURN_IF_ERROR(CatchUp(node, *current, source, &is_gone));
    }
    if (!is_gone && current->progress[0].is_of_metastore()) {
      if (const Status adopted = AdoptLocks(node, current->plan, &generation); !adopted.ok()) {
        const bool may_pass =
            adopted.code() == Code::kIoError || adopted.code() == Code::kUnavailable;
        return Refusal(current->SourceName(0), adopted.message(), may_pass);
      }
    }
  }
  std::string request = EncodeRequest(ImportRequest::kStop, generation, force);
  if (generation != current->plan.generation) PutFields(&request, true);
  Result<std::string> reply = Propose(node.log, request);
  if (!reply.ok()) return reply;
  log::info("the live import has ended{}; accepting writes", force ? " by FORCE" : "");
  return reply;
}

}  // namespace metastore::migration

// `metaStore shard attach`: lets restored shards serve again, as a cluster of their own or within
// the one that kept running. Each step can be repeated, so running it again completes it.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "base/parse.h"
#include "features/backup/cli/surveyed_shard.h"
#include "features/sharding/cli/actions.h"
#include "features/sharding/cli/requests.h"
#include "machine/fields.h"
#include "machine/new_history.h"
#include "server/routing/members.h"

namespace metastore::sharding {
namespace {

using backup::SurveyedShard;
using backup::SurveyedShards;
using shards::ShardId;

constexpr int64_t kOldMemberTimeoutMs = 3000;
// Less than a MoveHold lasts.
constexpr auto kMaxSurveyTime = std::chrono::seconds(20);
// For a counter that is ahead of the clock.
constexpr uint64_t kMinRevisionGap = uint64_t{1} << 32;

struct AttachOptions {
  client::Endpoint cluster;  // also has the credentials for all other addresses
  bool dry_run = false;
  bool accept_loss = false;
  std::optional<uint64_t> revision;
  backup::LeftOut left_out;
};

bool IsDetached(const SurveyedShards::value_type& shard) {
  return shard.second.survey.map.detached;
}

Result<SurveyedShards> OpenGiven(const cli::Arguments& addresses, const client::Endpoint& like) {
  SurveyedShards given;
  for (const std::string& address : addresses) {
    client::Endpoint endpoint = like;
    RETURN_IF_ERROR(client::ParseUrl(address, &endpoint));
    Result<SurveyedShard> shard = SurveyedShard::Open(endpoint);
    if (!shard.ok()) return shard.status();
    const ShardId id = shard->survey.id();
    if (!given.emplace(id, std::move(*shard)).second) {
      return Status::InvalidArgument(fmt::format("two addresses are of shard {}; give one", id));
    }
  }
  return given;
}

// Prints the plan, and fails if it loses data without consent.
Status Present(const backup::AttachPlan& plan, const SurveyedShards& all,
               const AttachOptions& options, std::string_view remedy) {
  for (const std::string& note : plan.notes) cli::PrintLine(note);
  if (!plan.losses.empty() && !options.accept_loss) {
    return Status::InvalidArgument(fmt::format(
        "the restored states do not fit, so nothing was changed.\n  {}\n{} With --accept-loss, the "
        "newer of two copies is kept, and slots without data start empty.",
        fmt::join(plan.losses, "\n  "), remedy));
  }
  for (const std::string& loss : plan.losses) cli::PrintLine("Accepted: " + loss);
  for (const auto& shard : all) {
    if (!IsDetached(shard)) continue;
    const SlotSet slots = plan.attachments.at(shard.first).map.SlotsOf(shard.first);
    cli::PrintLine(fmt::format("Shard {} at {} gets {}.", shard.first,
                               shard.second.client->endpoint().Name(),
                               slots.empty() ? "no slots" : "slots " + slots.ToString()));
  }
  if (const uint64_t raised = plan.attachments.begin()->second.raised_revision; raised > 0) {
    cli::PrintLine(fmt::format(
        "Revisions and fencing tokens of the restored shards continue above {}, and their locks "
        "are released.",
        raised));
  }
  if (options.dry_run) cli::PrintLine("This was a dry run; nothing was changed.");
  return Status::Ok();
}

// The newest users and options of all shards. Those of a restored shard 0 would otherwise replace
// them everywhere. Empty if no shard can tell.
Result<std::string> NewestCopy(const SurveyedShards& all) {
  std::string newest;
  std::pair<uint64_t, uint64_t> highest;
  for (const auto& [id, shard] : all) {
    const Result<resp::Value> copy = shard.Call({"SHARD", "RECOVER", "COPY"});
    const auto first = all.find(shards::kFirstShard);
    if (!copy.ok() && (first == all.end() || !IsDetached(*first))) continue;
    if (!copy.ok()) {
      return Status(copy.code(), fmt::format("cannot read the users and options of shard {}: {}",
                                             id, copy.status().message()));
    }
    std::string_view fields = copy->text;
    std::pair<uint64_t, uint64_t> version;
    if (!TakeFields(&fields, version.first, version.second) || version <= highest) continue;
    highest = version;
    newest = copy->text;
  }
  return newest;
}

Status CommitAll(const SurveyedShards& all, const std::string& cluster) {
  const Result<std::string> copy = NewestCopy(all);
  RETURN_IF_ERROR(copy.status());
  for (const auto& shard : all) {
    if (!IsDetached(shard)) continue;
    RETURN_IF_ERROR(shard.second.Call({"SHARD", "RECOVER", "COMMIT", cluster, *copy}).status());
    cli::PrintLine(fmt::format("Shard {} is attached.", shard.first));
  }
  return Status::Ok();
}

// Shards that are attached may still have lost each other's addresses.
Status Reconnect(const SurveyedShards& all, const AttachOptions& options) {
  std::vector<client::Endpoint> endpoints;
  for (const auto& [id, shard] : all) endpoints.push_back(shard.client->endpoint());
  if (!options.dry_run) RETURN_IF_ERROR(Introduce(endpoints));
  cli::PrintLine(options.dry_run || all.size() == 1
                     ? "These shards are attached already."
                     : "These shards are attached already, and reach each other.");
  return Status::Ok();
}

// No shard serves before all have accepted their part.
Status CarryOut(const backup::AttachPlan& plan, const SurveyedShards& all) {
  for (const bool detached : {true, false}) {
    for (const auto& shard : all) {
      if (IsDetached(shard) != detached) continue;
      const std::string part = plan.attachments.at(shard.first).Encode();
      const std::string_view step = detached ? "STAGE" : "ADMIT";
      RETURN_IF_ERROR(shard.second.Call({"SHARD", "RECOVER", step, part}).status());
    }
  }
  return CommitAll(all, plan.attachments.begin()->second.map.cluster);
}

// Some of the shards serve already, which only an interrupted or finished run explains.
Status FinishFounding(const SurveyedShards& given, const AttachOptions& options) {
  const auto& [id, attached] = *std::ranges::find_if_not(given, IsDetached);
  const std::string& cluster = attached.survey.map.cluster;
  for (const auto& [other, shard] : given) {
    const shards::ShardMap& map = shard.survey.map;
    if (map.detached ? map.cluster != cluster && shard.survey.staged_cluster == cluster
                     : map.cluster == cluster) {
      continue;
    }
    return Status::InvalidArgument(fmt::format(
        "shard {} at {} is running in a cluster that shard {} is not part of; to return restored "
        "shards to that cluster, give it as --url",
        id, attached.client->endpoint().Name(), other));
  }
  if (std::ranges::none_of(given, IsDetached)) return Reconnect(given, options);
  cli::PrintLine("An earlier run was interrupted; its plan still holds.");
  return options.dry_run ? Status::Ok() : CommitAll(given, cluster);
}

Status FoundCluster(const SurveyedShards& given, const AttachOptions& options) {
  if (!std::ranges::all_of(given, IsDetached)) return FinishFounding(given, options);
  Result<backup::AttachPlan> plan =
      backup::PlanAttach(backup::SurveysOf(given), options.revision.value_or(0));
  if (!plan.ok()) return plan.status();
  const shards::ShardMap known = backup::MergedMap(backup::SurveysOf(given));
  for (const ShardId id : backup::ShardsWithData(known)) {
    if (given.contains(id) || !known.SlotsOf(id).empty()) continue;
    plan->losses.push_back(
        fmt::format("Shard {} is missing, and may have gained slots since.", id));
  }
  RETURN_IF_ERROR(Present(*plan, given, options,
                          "Give an address of every shard, restored from one metaStore backup or "
                          "to one time. If the other shards still run, give their --url."));
  if (options.dry_run) return Status::Ok();
  const std::string name = backup::RandomHex(40);
  const std::string secret = backup::RandomHex(64);
  for (auto& [id, attachment] : plan->attachments) {
    attachment.map.cluster = name;
    attachment.map.secret = secret;
  }
  return CarryOut(*plan, given);
}

// SHARD MAP needs no quorum, so it also finds members that could regain one.
bool MayServeAs(const client::Endpoint& endpoint, ShardId id, const std::string& cluster) {
  const Result<std::unique_ptr<client::Client>> member = client::Client::Connect(endpoint);
  if (!member.ok()) return member.code() == Code::kReply;
  const Result<resp::Value> reply = (*member)->Call({"SHARD", "MAP"});
  if (!reply.ok()) return reply.code() == Code::kReply;
  const std::optional<shards::ShardMap> map = shards::ShardMap::Decode(reply->text);
  return map && !map->detached && map->own == id && map->cluster == cluster;
}

Status StillRunning(const client::Endpoint& endpoint, ShardId id) {
  return Status::InvalidArgument(fmt::format(
      "{} still answers as a member of shard {}; stop all old members of that shard first",
      endpoint.Name(), id));
}

Status CheckOldMembersAreGone(const SurveyedShards& all, client::Endpoint like) {
  like.timeout_ms = kOldMemberTimeoutMs;
  backup::Surveys running = backup::SurveysOf(all);
  std::erase_if(running, [](const auto& shard) { return shard.second.map.detached; });
  const shards::ShardMap map = backup::MergedMap(running);
  for (const shards::Shard& shard : map.shards) {
    if (!all.contains(shard.id) || running.contains(shard.id)) continue;
    for (const client::Endpoint& member : server::MembersLike(shard.topology, like)) {
      if (MayServeAs(member, shard.id, map.cluster)) return StillRunning(member, shard.id);
    }
  }
  return Status::Ok();
}

uint64_t RevisionAboveAllIssued(const backup::Surveys& surveys) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto now_ms = std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
  const uint64_t by_clock = replica::RevisionAt(now_ms);
  uint64_t revision = by_clock;
  for (const auto& [id, survey] : surveys) {
    if (survey.revision <= by_clock) continue;
    revision = std::max(revision, survey.revision + kMinRevisionGap);
  }
  return std::min(revision, shards::kMaxRevision);
}

// A shard that is merely down may have slots that no other knows of, so the operator must name it.
Status ReachAllBut(const backup::LeftOut& lost, client::Endpoint like, SurveyedShards* all) {
  if (const Status reached = backup::ReachOthers(like, all, lost); !reached.ok()) {
    return {reached.code(),
            reached.message() +
                "\nIf that shard is lost too, name it with --without, and give it up afterwards"};
  }
  like.timeout_ms = kOldMemberTimeoutMs;
  const shards::ShardMap map = backup::MergedMap(backup::SurveysOf(*all));
  for (const ShardId id : lost) {
    if (map.Find(id) == nullptr || all->contains(id)) {
      return Status::InvalidArgument(fmt::format("{} is not the number of a lost shard", id));
    }
    for (const client::Endpoint& member : server::MembersLike(map.Find(id)->topology, like)) {
      if (MayServeAs(member, id, map.cluster)) return StillRunning(member, id);
    }
  }
  return Status::Ok();
}

// Adds the shards of the running cluster to the detached ones in *all. Without a detached one, it
// adds only the shard of `cluster`.
Status AddRunningShards(const AttachOptions& options, SurveyedShards* all) {
  const client::Endpoint& cluster = options.cluster;
  Result<SurveyedShard> running = SurveyedShard::Open(cluster);
  if (!running.ok()) return running.status();
  const shards::ShardMap& map = running->survey.map;
  if (map.detached) {
    return Status::InvalidArgument(cluster.Name() + " is detached itself; give it without --url");
  }
  for (const auto& [id, shard] : *all) {
    if (shard.survey.map.cluster == map.cluster) continue;
    return Status::InvalidArgument(fmt::format(
        "shard {} is from another cluster than {}, or from before all its shards were restored; "
        "restore a later backup",
        id, cluster.Name()));
  }
  const ShardId id = map.own;
  if (std::ranges::none_of(*all, IsDetached)) {
    all->emplace(id, std::move(*running));
    return Status::Ok();
  }
  std::erase_if(*all, std::not_fn(IsDetached));
  if (!all->emplace(id, std::move(*running)).second) return StillRunning(cluster, id);
  return ReachAllBut(options.left_out, cluster, all);
}

// A slot that moved between two surveys would seem to have no owner.
Status SurveyAtRest(backup::MoveHold* hold, SurveyedShards* all, const backup::LeftOut& lost) {
  const auto began = std::chrono::steady_clock::now();
  RETURN_IF_ERROR(hold->Begin());
  for (auto& [id, shard] : *all) RETURN_IF_ERROR(shard.Refresh());
  const auto is_surveyed = [&](ShardId id) { return all->contains(id) || lost.contains(id); };
  const shards::ShardMap map = backup::MergedMap(backup::SurveysOf(*all));
  if (std::chrono::steady_clock::now() - began > kMaxSurveyTime ||
      !std::ranges::all_of(backup::ShardsWithData(map), is_surveyed)) {
    return {Code::kUnavailable, "the cluster changed while it was examined; run the command again"};
  }
  return Status::Ok();
}

// The link secret may have been rotated since the backup. Only a restored shard takes this one.
Status AddLinkSecret(const SurveyedShards& all, backup::AttachPlan* plan) {
  const auto running = std::ranges::find_if_not(all, IsDetached);
  if (running == all.end()) return Status::Ok();
  const Result<resp::Value> secret = running->second.Call({"SHARD", "SECRET"});
  RETURN_IF_ERROR(secret.status());
  for (const auto& shard : all) {
    if (IsDetached(shard)) plan->attachments.at(shard.first).map.secret = secret->text;
  }
  return Status::Ok();
}

Status ReturnToCluster(SurveyedShards all, const AttachOptions& options) {
  RETURN_IF_ERROR(AddRunningShards(options, &all));
  if (std::ranges::none_of(all, IsDetached)) return Reconnect(all, options);
  RETURN_IF_ERROR(CheckOldMembersAreGone(all, options.cluster));

  backup::MoveHold hold(&all);
  RETURN_IF_ERROR(SurveyAtRest(&hold, &all, options.left_out));
  const backup::Surveys surveys = backup::SurveysOf(all);
  Result<backup::AttachPlan> plan = backup::PlanAttach(
      surveys, options.revision.value_or(RevisionAboveAllIssued(surveys)), options.left_out);
  if (!plan.ok()) return plan.status();
  RETURN_IF_ERROR(AddLinkSecret(all, &*plan));
  RETURN_IF_ERROR(Present(*plan, all, options, "Restore a later state of the shard if you can."));
  return options.dry_run ? Status::Ok() : CarryOut(*plan, all);
}

cli::TakeValue IntoRevision(std::optional<uint64_t>* revision) {
  return [revision](const std::string& value) {
    RETURN_IF_ERROR(cli::Into(&revision->emplace())(value));
    if (**revision <= shards::kMaxRevision) return Status::Ok();
    return Status::InvalidArgument("a revision is at most 2^52");
  };
}

}  // namespace

void AddWithoutFlag(cli::CommandLine* line, std::set<ShardId>* left_out) {
  const auto take = [left_out](const std::string& value) {
    uint64_t id = 0;
    if (!ParseUint64(value, &id) || id >= shards::kMaxShards) {
      return Status::InvalidArgument("give a shard's number");
    }
    left_out->insert(static_cast<ShardId>(id));
    return Status::Ok();
  };
  line->Add("--without SHARD", take, "another shard that is lost for good; repeatable");
}

Status GiveUpLostShard(const ClusterLinks& links, ShardId lost, std::set<ShardId> left_out,
                       bool is_dry_run) {
  if (lost == shards::kFirstShard) {
    return Status::InvalidArgument("shard 0 holds the users and the list of shards; restore it");
  }
  for (client::Endpoint member : links.EndpointsOf(lost)) {
    member.timeout_ms = kOldMemberTimeoutMs;
    if (!MayServeAs(member, lost, links.map().cluster)) continue;
    return Status::InvalidArgument(fmt::format(
        "{} still answers as a member of shard {}; remove the shard without --accept-loss, recover "
        "it with metaStore new-cluster, or stop all its members",
        member.Name(), lost));
  }
  Result<std::unique_ptr<client::Client>> first = links.Connect(shards::kFirstShard);
  RETURN_IF_ERROR(first.status());
  SurveyedShards all;
  SurveyedShard& directory = all[shards::kFirstShard];
  directory.client = std::move(*first);
  RETURN_IF_ERROR(directory.Refresh());
  left_out.insert(lost);
  RETURN_IF_ERROR(ReachAllBut(left_out, links.endpoint(), &all));
  backup::MoveHold hold(&all);
  RETURN_IF_ERROR(SurveyAtRest(&hold, &all, left_out));
  left_out.erase(lost);
  const backup::Surveys surveys = backup::SurveysOf(all);
  const Result<backup::AttachPlan> plan =
      backup::PlanGiveUp(surveys, lost, RevisionAboveAllIssued(surveys), left_out);
  RETURN_IF_ERROR(plan.status());
  for (const std::string& note : plan->notes) cli::PrintLine(note);
  for (const std::string& loss : plan->losses) cli::PrintLine(loss + " They start empty.");
  if (!is_dry_run) {
    RETURN_IF_ERROR(directory.Call({"SHARD", "GIVEUP", std::to_string(lost)}).status());
    for (const auto& [id, shard] : all) {
      const std::string part = plan->attachments.at(id).Encode();
      RETURN_IF_ERROR(shard.Call({"SHARD", "RECOVER", "ADMIT", part}).status());
    }
  }
  cli::PrintLine(fmt::format("Shard {} {} given up.", lost, is_dry_run ? "would be" : "was"));
  return Status::Ok();
}

int RunShardAttach(cli::CommandLine* line) {
  AttachOptions options;
  cli::Arguments addresses(shards::kMaxShards);
  for (std::string& address : addresses) line->AddOperand(&address);
  line->Add("--dry-run", cli::Into(&options.dry_run), "only show what would be done");
  line->Add("--accept-loss", cli::Into(&options.accept_loss),
            "go on although slots have no data, or two copies");
  line->Add("--raise-revision N", IntoRevision(&options.revision),
            "run RAISEREV N on the restored shards, whose counters rise even without it");
  AddWithoutFlag(line, &options.left_out);
  cli::ServerFlags server(line);
  if (const auto exit_code = line->Parse()) return *exit_code;
  std::erase(addresses, "");
  if (addresses.empty()) return line->Refuse("give the client address of each restored shard");
  const bool has_cluster = !server.url.empty();
  if (!has_cluster && !options.left_out.empty()) return line->Refuse("--without needs --url");
  // Then the first address supplies the scheme and the credentials.
  if (!has_cluster) server.url = addresses.front();
  const Result<client::Endpoint> endpoint = server.Resolve();
  if (!endpoint.ok()) return line->Refuse(endpoint.status().message());
  options.cluster = *endpoint;
  Result<SurveyedShards> given = OpenGiven(addresses, *endpoint);
  if (!given.ok()) return line->Finish(given.status());
  return line->Finish(has_cluster ? ReturnToCluster(std::move(*given), options)
                                  : FoundCluster(*given, options));
}

}  // namespace metastore::sharding

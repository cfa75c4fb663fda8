#include "tests/shard_simulator/repairs.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "cli/tools/detaching_entry.h"
#include "features/sharding/node/commands/recovery_commands.h"
#include "features/sharding/node/shared/copier.h"
#include "features/sharding/state/directory_requests.h"
#include "machine/shards/copy.h"
#include "machine/shards/items.h"
#include "tests/shard_simulator/operator.h"

namespace metastore::sharding {
namespace {

using shards::EncodeFields;
using Step = shards::RecoveryRequest;

constexpr int64_t kBusyPauseMs = 20;
constexpr int64_t kBusyPatienceMs = 20'000;
constexpr int64_t kMaxSurveyMs = 20'000;
constexpr int64_t kHoldMs = 30'000;
constexpr uint64_t kHoldId = 1;
constexpr uint64_t kRevisionGap = uint64_t{1} << 32;

Result<std::string> Call(World* world, ShardId shard, const PortWork& work) {
  for (const int64_t end_ms = world->now_ms() + kBusyPatienceMs;;) {
    Result<std::string> reply = RunOn(world, shard, work);
    if (reply.code() != Code::kBusy || world->now_ms() > end_ms) return reply;
    world->tasks().Wait(kBusyPauseMs);
  }
}

Status Propose(World* world, ShardId shard, const std::string& request) {
  const auto work = [request](Port& port) { return port.Propose(shards::kRecoveryItem, request); };
  return Call(world, shard, work).status();
}

Status Refresh(World* world, backup::Surveys* surveys) {
  for (const ShardId shard : world->RunningShards()) {
    const Result<std::string> reply = Call(world, shard, TakeSurvey);
    RETURN_IF_ERROR(reply.status());
    (*surveys)[shard] = backup::Survey::Decode(*reply).value();
  }
  return Status::Ok();
}

Status SurveyAtRest(World* world, backup::Surveys* surveys) {
  const int64_t began_ms = world->now_ms();
  for (const auto& [id, survey] : *surveys) {
    if (survey.map.detached) continue;
    RETURN_IF_ERROR(Propose(world, id, EncodeFields(Step::kHold, kHoldId, kHoldMs)));
  }
  RETURN_IF_ERROR(Refresh(world, surveys));
  if (world->now_ms() - began_ms <= kMaxSurveyMs) return Status::Ok();
  return {Code::kUnavailable, "the survey took too long"};
}

Status Admit(World* world, const backup::Surveys& surveys, const backup::AttachPlan& plan) {
  for (const auto& [id, survey] : surveys) {
    if (survey.map.detached) continue;
    const auto work = [part = plan.attachments.at(id).Encode()](Port& port) {
      return AdmitAttachment(port, part);
    };
    RETURN_IF_ERROR(Call(world, id, work).status());
  }
  return Status::Ok();
}

Result<std::string> NewestCopy(World* world, const backup::Surveys& surveys) {
  std::string newest;
  shards::CopyVersion highest;
  for (const auto& [id, survey] : surveys) {
    const Result<std::string> copy =
        Call(world, id, [](Port& port) { return AnswerCopy(port, {}); });
    RETURN_IF_ERROR(copy.status());
    std::string_view fields = *copy;
    shards::CopyVersion version;
    CHECK(TakeFields(&fields, version.incarnation, version.changes));
    if (version <= highest) continue;
    highest = version;
    newest = *copy;
  }
  return newest;
}

Status Attach(World* world, const backup::Surveys& surveys, uint64_t revision) {
  const Result<backup::AttachPlan> plan = backup::PlanAttach(surveys, revision);
  RETURN_IF_ERROR(plan.status());
  for (const auto& [id, survey] : surveys) {
    if (!survey.map.detached) continue;
    const std::string part = plan->attachments.at(id).Encode();
    RETURN_IF_ERROR(Propose(world, id, EncodeFields(Step::kStage, part)));
  }
  RETURN_IF_ERROR(Admit(world, surveys, *plan));
  const Result<std::string> copy = NewestCopy(world, surveys);
  RETURN_IF_ERROR(copy.status());
  for (const auto& [id, survey] : surveys) {
    if (!survey.map.detached) continue;
    const auto work = [cluster = survey.map.cluster, newest = *copy](Port& port) {
      return CommitAttachment(port, cluster, newest);
    };
    RETURN_IF_ERROR(Call(world, id, work).status());
  }
  return Status::Ok();
}

Status GiveUp(World* world, const backup::Surveys& surveys, ShardId lost, uint64_t revision) {
  const Result<backup::AttachPlan> plan = backup::PlanGiveUp(surveys, lost, revision);
  RETURN_IF_ERROR(plan.status());
  const std::string request = EncodeFields(DirectoryRequest::kGiveUp, lost);
  RETURN_IF_ERROR(Request(world, shards::kFirstShard, request).status());
  return Admit(world, surveys, *plan);
}

}  // namespace

void Restore(World* world, ShardId shard, const ShardImage& image, int64_t taken_ms) {
  const auto end_of = [](const ShardImage::Disk& disk) {
    return disk.entries.empty() ? std::pair(disk.start.term, disk.start.index)
                                : std::pair(disk.entries.back().term, disk.entries.back().index);
  };
  ShardImage::Disk longest = *std::ranges::max_element(image.disks, {}, end_of);
  raft::Position at;
  at.index = end_of(longest).second + 1;
  for (const ShardImage::Disk& disk : image.disks) {
    at.term = std::max(at.term, disk.hard_state.term + 1);
  }
  replica::SimulatedDisk& first = world->DiskOf({shard, 1});
  const testing_support::MemoryView state(std::make_shared<testing_support::Tables>(longest.tables),
                                          0);
  const replica::DetachingEntry entry = {taken_ms, engine::ReadEntrySettings(state)};
  longest.entries.push_back(entry.Make(at, {"", 1, first.number << 32, ++first.runs}));
  longest.hard_state = {};
  longest.hard_state.term = at.term;
  longest.hard_state.commit_index = at.index;
  ShardImage restored;
  for (const ShardImage::Disk& disk : image.disks) {
    restored.disks.push_back(longest);
    restored.disks.back().records = disk.records;
  }
  world->PutBack(shard, restored);
}

Status Repair(World* world, std::optional<ShardId> lost,
              const std::function<void(const backup::Surveys&)>& on_survey) {
  backup::Surveys surveys;
  RETURN_IF_ERROR(Refresh(world, &surveys));
  const auto is_detached = [](const auto& shard) { return shard.second.map.detached; };
  if (!lost && std::ranges::none_of(surveys, is_detached)) return Status::Ok();
  Status status = SurveyAtRest(world, &surveys);
  if (status.ok()) {
    on_survey(surveys);
    uint64_t revision = 0;
    for (const auto& [id, survey] : surveys) {
      revision = std::max(revision, survey.revision + kRevisionGap);
    }
    status = lost ? GiveUp(world, surveys, *lost, revision) : Attach(world, surveys, revision);
  }
  // Unlike the tool, this insists, because waiting for a hold's deadline would take long.
  for (const auto& [id, survey] : surveys) {
    while (!Propose(world, id, EncodeFields(Step::kHold, kHoldId, 0)).ok() &&
           !world->tasks().stopped()) {
      world->tasks().Wait(kBusyPauseMs);
    }
  }
  return status;
}

}  // namespace metastore::sharding

#include "cli/repair/self_repair.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <utility>

#include "base/clock.h"
#include "base/last_words.h"
#include "base/log.h"
#include "cli/empty_member.h"
#include "cli/repair/restart.h"
#include "disk/damage.h"
#include "disk/data_directory.h"
#include "disk/file.h"
#include "disk/repair_record.h"
#include "disk/storage.h"
#include "disk/volumes.h"
#include "engine/checkpoint_record.h"
#include "engine/core/released_versions.h"
#include "engine/live_state.h"
#include "raft/membership.h"
#include "replica/roles/disk_room.h"
#include "wal/log_files.h"

namespace metastore {
namespace {

namespace storage = engine::storage;
using engine::Damage;
using engine::Part;
using replica::PeerInfo;
using replica::StateHealth;

constexpr int kSnapshotPollMs = 20;
// Long enough to hear the reports of all peers after a start.
constexpr int64_t kQuietNs = 3'000'000'000;
// A fault that is no damage would restart the process for ever. Once such restarts have used up
// repairs-per-day, it aborts the process instead for this long.
constexpr int64_t kFalseAlarmNs = 600'000'000'000;
constexpr int64_t kRecheckIntervalNs = 2'000'000'000;

int64_t WallSeconds() { return SystemClock()->WallMs() / 1000; }

bool HasDonor(const replica::ReplicaInfo& info) {
  return std::ranges::any_of(info.peers, [&info](const PeerInfo& peer) {
    return peer.id == info.leader && peer.linked_since_ms != 0 &&
           peer.state_health == StateHealth::kSound;
  });
}

std::string DescribeWait(const replica::ReplicaInfo& info) {
  for (const replica::SnapshotProgress& snapshot : info.snapshots) {
    if (!snapshot.is_incoming()) continue;
    return snapshot.phase == replica::SnapshotProgress::Phase::kWaitingForSpace
               ? "the disk has no room for the snapshot; free some space, or enlarge the disk"
               : fmt::format("node {} is sending its snapshot", snapshot.peer);
  }
  if (HasDonor(info)) return fmt::format("node {} has not begun to send its snapshot", info.leader);
  if (std::ranges::all_of(info.peers,
                          [](const PeerInfo& peer) { return peer.linked_since_ms == 0; })) {
    return "no other member is connected; start them, or see above why they refuse this node";
  }
  return "no leader has a good copy of the state, and nothing has been deleted; start the other "
         "members. If all are damaged, restore a backup with `metaStore restore`, or start with "
         "repairs-per-day 0 to read what is left";
}

// The damaged files stay until the snapshot has arrived, which is about as large as they are.
bool HasRoomForSnapshot(const server::Settings& settings, const engine::Engine& state) {
  const engine::EngineStats stats = state.Stats();
  return replica::FreeDiskBytes(VolumeOf(settings.data_dir, Part::kState)) >=
         settings.disk_reserve_bytes + stats.sst_bytes + stats.blob_bytes;
}

int64_t OtherVoters(const replica::ReplicaInfo& info) {
  return std::ranges::count(info.peers, false, &PeerInfo::learner);
}

bool CanBeReplaced(const server::Settings& settings) {
  return settings.replace_empty_member &&
         (settings.cluster.size() > 1 || !settings.join_url().empty());
}

}  // namespace

Status WithRemedyForDamage(const Status& failure) {
  if (failure.code() != Code::kCorruption && !Damage::OfProcess().Has(Damage::kState))
    return failure;
  return {failure.code(), failure.message() + engine::kDamageRemedy};
}

Status CheckLogIsNotLost(const engine::LogStore& log, const std::string& directory) {
  if (log.hard_state().term > 0 || !engine::CheckLiveStateReaches(directory, 1).ok())
    return Status::Ok();
  return Status::Corruption(
      directory +
      " has a state and the Raft log has no term: it is lost, and this node's votes with it");
}

bool AwaitStorage(const server::Settings& settings, const net::TlsCredentials* tls) {
  if (!storage::IsUnavailable()) return false;
  const ProbeResponder probes(settings, tls);
  storage::AwaitIfUnavailable();
  return true;
}

SelfRepair::SelfRepair(std::shared_ptr<const server::Settings> settings,
                       const net::TlsCredentials* tls)
    : settings_(std::move(settings)), tls_(tls) {}

bool SelfRepair::MayReplaceMember(const Status& failure) const {
  // Without an identity, the bad file is not the member's own, but a backup that it was to restore.
  if (engine::DataDirectory::Peek(settings_->data_dir).code() == Code::kNotFound) return false;
  return failure.code() == Code::kCorruption && settings_->repairs_per_day > 0 &&
         CanBeReplaced(*settings_);
}

Status SelfRepair::ReplaceMember(const Status& failure, const net::JoinCredentials& credentials,
                                 StartupWait* wait, Founding* founding) {
  if (AwaitStorage(*settings_, tls_)) RestartProcess();
  ExitIfRepairedTooOften(failure.message());
  is_log_unreadable_ = storage::MayPass(failure.message());
  log::error("{}. This node cannot vote, and asks the leader to replace it", failure.message());
  AnswerProbes();
  if (!AwaitOwnNames(*settings_, founding->url, wait)) return Status::Ok();
  founding->joins = true;  // so it never founds a cluster
  RETURN_IF_ERROR(FoundOrReplace(*settings_, credentials, wait, founding));
  if (wait->interrupted()) return Status::Ok();
  is_log_unreadable_ = false;
  return SetFormerMemberAside(settings_->data_dir);
}

void SelfRepair::Start(const engine::LogStore& log, raft::NodeId id) {
  log_start_ = log.start().index;
  const Result<raft::Membership> changed = log.LastMembershipAfter(log.start().index);
  const raft::Membership members = changed.ok() ? *changed : log.start_membership();
  // Only a leader sends its state, so a learner's copy does not help. A log without a term has been
  // lost, and the node's votes with it.
  is_enabled_ = settings_->repairs_per_day > 0 && !raft::IsOnlyVoter(members, id) &&
                log.hard_state().term > 0;
  const std::string marker = Damage::OfProcess().Open(settings_->data_dir);
  if (!marker.empty()) Examine(marker);
  // A new member has no term yet, but it has one before it reads any data.
  const bool is_new_member = log.last_index() == 0 && marker.empty() &&
                             (settings_->cluster.size() > 1 || settings_->joins());
  AllowRestart(is_enabled_ || (is_new_member && settings_->repairs_per_day > 0));
}

void SelfRepair::AnswerProbes() {
  has_http_port_ = true;
  if (!probes_) probes_.emplace(*settings_, tls_);
}

void SelfRepair::BeginServing() {
  has_http_port_ = true;
  probes_.reset();
}

void SelfRepair::Examine(const std::string& suspicion) {
  if (Damage::OfProcess().Has(Damage::kState)) return;
  AnswerProbes();
  log::info("verifying the files of the state");
  engine::DropCachedPages(PathOf(settings_->data_dir, Part::kState));
  Status verified = Status::Corruption(suspicion);
  // The second attempt starts with the file that the first has found.
  verified =
      Damage::OfProcess().VerifyState([&] { return verified = VerifyState(verified.message()); });
  if (verified.code() != Code::kCorruption) {
    log::warn("nothing is repaired, because {}",
              verified.ok() ? "all files match their checksums" : verified.message());
    // Any other finding was verified, and a compaction has deleted its file since. A fatal one may
    // have the same cause, or be faulty memory or a bug, so it counts as a repair. An EIO that has
    // passed does not.
    if (suspicion.starts_with(engine::kFatalPrefix) && !storage::MayPass(suspicion)) {
      const bool is_counted = verified.ok() && is_enabled_ && HasRepairsLeft() && RecordRepair();
      if (!is_counted || !HasRepairsLeft()) {
        restarts_from_ns_ = SystemClock()->BootNs() + kFalseAlarmNs;
      }
    }
    if (verified.ok()) Damage::OfProcess().Clear(Damage::kState);
    return;
  }
  if (is_enabled_) ExitIfRepairedTooOften(verified.message());
  lacks_state_ = is_enabled_;
}

Status SelfRepair::VerifyState(const std::string& suspicion) const {
  const Result<std::string> live = engine::FindLiveState(settings_->data_dir);
  RETURN_IF_ERROR(live.status());
  const auto pace = [this](uint64_t) {
    return Status(is_exiting_ ? Code::kUnavailable : Code::kOk);
  };
  RETURN_IF_ERROR(engine::VerifyCheckpoint(*live, suspicion, {.pace = pace}));
  return engine::CheckLiveStateReaches(settings_->data_dir, log_start_);
}

void SelfRepair::Recheck() {
  const std::string& directory = settings_->data_dir;
  if (storage::SeemsUnavailable()) {
    // The next start answers probes while it waits.
    if (!has_http_port_) RestartProcess();
    storage::AwaitIfUnavailable();
  }
  if (SystemClock()->BootNs() < recheck_at_ns_) return;
  if (is_log_unreadable_) {
    Status read = engine::DataDirectory::Peek(directory).status();
    if (read.ok()) read = engine::ReadLogFiles(PathOf(directory, Part::kLog)).status();
    // Once the leader has been asked, it may have removed the member that these files belong to.
    if (!storage::MayPass(read.message()) && !HasOwn(directory, Part::kReplacing) &&
        is_log_unreadable_) {
      log::warn("the log and the identity can be read again");
      RestartProcess();
    }
  } else if (const std::string finding = Damage::OfProcess().Finding(Damage::kState);
             storage::MayPass(finding)) {
    const Status verified = VerifyState(last_failure_ + finding);
    last_failure_ = verified.message();
    if (verified.ok()) {
      log::warn("the files of the state can be read again, and match their checksums");
      Damage::OfProcess().Clear(Damage::kState);
    }
  }
  recheck_at_ns_ = SystemClock()->BootNs() + kRecheckIntervalNs;
}

Status SelfRepair::FetchState(replica::OwnedReplica* replica, StartupWait* wait) {
  RETURN_IF_ERROR(replica->Start());
  log::warn("this node serves no clients until it has a snapshot; it still votes and replicates");
  const int64_t report_from_ns = SystemClock()->BootNs() + kQuietNs;
  while (wait->Sleep(kSnapshotPollMs)) {
    if (!Damage::OfProcess().Has(Damage::kState)) RestartProcess();  // see Recheck
    const replica::ReplicaInfo info = replica->Info();
    if (std::ranges::count(info.snapshots, replica::SnapshotProgress::Phase::kInstalling,
                           &replica::SnapshotProgress::phase) > 0) {
      break;
    }
    if (SystemClock()->BootNs() >= report_from_ns) wait->Report(DescribeWait(info));
  }
  replica->Stop();
  if (wait->interrupted()) return Status::Ok();
  const std::string& directory = settings_->data_dir;
  const Status replaced = engine::ReplaceLiveState(directory, PathOf(directory, Part::kSnapshotIn));
  // A failed attempt counts too, or every start would fetch another snapshot.
  if (!storage::MayPass(replaced.message())) RecordRepair();
  RETURN_IF_ERROR(replaced);
  Damage::OfProcess().Clear(Damage::kState);
  log::warn("replaced the damaged state with the leader's snapshot");
  RestartProcess();
}

void SelfRepair::Watch(const replica::ReplicaInfo& info, const engine::Engine& state,
                       bool has_refused_tls_files) {
  AllowRestart(settings_->repairs_per_day > 0 && OtherVoters(info) > 0);
  if (!Damage::OfProcess().Has(Damage::kState)) return;
  const std::string_view obstacle = has_refused_tls_files
                                        ? "a restart would load the TLS files that were refused"
                                        : FindObstacle(info, state);
  if (obstacle.empty()) {
    if (!wants_restart_.exchange(true)) kill(getpid(), SIGHUP);
  } else if (std::exchange(obstacle_, obstacle) != obstacle) {
    log::warn("the repair waits, because {}", obstacle);
  }
}

// A damaged node that serves is better than one that waits, or one that cannot start again.
std::string_view SelfRepair::FindObstacle(const replica::ReplicaInfo& info,
                                          const engine::Engine& state) {
  if (!HasRepairsLeft()) return "repairs-per-day allows no more";
  if (!HasRoomForSnapshot(*settings_, state)) {
    return "the disk has no room for a second copy of the data in addition to disk-reserve";
  }
  if (Damage::OfProcess().Has(Damage::kLog)) return "the log must discard its damaged part first";
  return HasDonor(info) ? "" : "no other member with a good copy leads";
}

void SelfRepair::BeginExit() {
  is_exiting_ = true;
  storage::StopWaiting();
  AllowRestart(false);
}

void SelfRepair::AllowRestart(bool is_enabled) {
  const bool restarts = is_enabled && SystemClock()->BootNs() >= restarts_from_ns_ && !is_exiting_;
  Damage::OfProcess().SetRestart(restarts ? RestartProcess : nullptr);
}

void SelfRepair::ExitIfRepairedTooOften(const std::string& finding) const {
  if (HasRepairsLeft()) return;
  // After EIO, the supervisor's restarts read the file again.
  EndProcess(storage::MayPass(finding) ? EXIT_FAILURE : engine::kExitBadDisk,
             fmt::format("{}. This node has reached repairs-per-day ({}), so its disk or memory is "
                         "probably faulty; replace the machine, or raise that option",
                         finding, settings_->repairs_per_day));
}

bool SelfRepair::HasRepairsLeft() const {
  return engine::RepairRecord(settings_->data_dir).CountLastDay(WallSeconds()) <
         settings_->repairs_per_day;
}

bool SelfRepair::RecordRepair() const {
  const Status added = engine::RepairRecord(settings_->data_dir).Add(WallSeconds());
  if (!added.ok()) log::warn("the repair is not counted: {}", added.message());
  return added.ok();
}

}  // namespace metastore

#include "features/migration/cli/cutover/procedure.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <thread>
#include <utility>

#include "cli/subcommands/progress.h"
#include "client/server_info.h"
#include "client/time_limit.h"
#include "engine/core/released_versions.h"
#include "features/migration/cli/cutover/checks.h"
#include "features/migration/cli/cutover/origin.h"
#include "features/migration/cli/cutover/settings.h"
#include "features/migration/cli/cutover/standby.h"
#include "features/migration/cli/cutover/switchover.h"
#include "features/migration/cli/cutover/target.h"
#include "features/migration/cli/cutover/verification.h"
#include "features/migration/state/standby/roster.h"

namespace metastore::migration {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds kPollInterval(50);
constexpr milliseconds kRetryDelay(500);
// How long the target gets to reach an offset before the source is explored again.
constexpr milliseconds kRoundTime(1000);
// Each snapshot costs the source a fork, so an import that keeps starting over is ended.
constexpr uint64_t kMaxSnapshotsPerRun = 4;
constexpr int kMaxCutoverAttempts = 3;
// Scripts move the applications when the command exits, so it must not linger after a cutover.
constexpr milliseconds kSummaryTime(1000);

class Procedure {
 public:
  Procedure(const CutoverOptions& options, const ShardLayout& layout)
      : options_(options), explorer_(options.source), layout_(layout), target_(layout) {}

  Result<CutoverOutcome> Run() {
    // A wrong address fails at once, but a failover is awaited.
    if (const Status first = Refresh(); !first.ok()) {
      if (first.code() != Code::kBusy) return first;
      RETURN_IF_ERROR(Retry([this] { return Refresh(); }));
    }
    options_.print("The source is " + source_.Describe() + ".");
    if (layout_.groups().size() > 1) {
      options_.print(fmt::format("The target has {} shards.", layout_.groups().size()));
    }
    if (options_.standby && (source_.is_cluster || layout_.has_map())) {
      return Status::InvalidArgument(
          "--standby needs one master on each side; --rollback copies the data instead");
    }
    if (source_.is_metastore) RETURN_IF_ERROR(CheckOtherCluster());
    const Result<bool> is_done = ResolveEarlierFence();
    RETURN_IF_ERROR(is_done.status());
    if (*is_done) return Finish(steady_clock::time_point::max());
    Remote node(options_.target);
    RETURN_IF_ERROR(CheckSource(source_, &node, options_.skip_unsupported));
    WarnOfSettings(source_, &node);
    if (!options_.no_cutover) RETURN_IF_ERROR(CheckFenceable());
    if (source_.is_metastore) {
      RETURN_IF_ERROR(CheckTargetTakesLocks(&node));
      if (!HandsOver(source_))
        PrintNotice("Warning: the source's version cannot pass on its ONCE tokens.");
      Remote old(source_.servers[0].endpoint);
      RETURN_IF_ERROR(PrepareForStandby(&old, source_.servers[0].info));
    }
    RETURN_IF_ERROR(Begin());
    // From now on, no slot can move to a shard that the layout lacks.
    RETURN_IF_ERROR(layout_.Confirm());
    RETURN_IF_ERROR(CatchUp(/*shows_progress=*/true));
    if (!options_.no_compare) RETURN_IF_ERROR(Compare());
    if (options_.no_cutover || !options_.confirm()) return CutoverOutcome::kImporting;
    RETURN_IF_ERROR(CutOver());
    return Finish(steady_clock::now() + kSummaryTime);
  }

 private:
  // Repeats `step` while its failure may pass, for at most the source's timeout.
  Status Retry(const std::function<Status()>& step) const {
    const milliseconds patience(options_.source.endpoint.timeout_ms);
    std::optional<steady_clock::time_point> since;
    for (std::string shown;; std::this_thread::sleep_for(kRetryDelay)) {
      Status status = step();
      if (!MayPass(status)) return status;
      if (!since) since = steady_clock::now();
      if (patience.count() > 0 && steady_clock::now() - *since > patience) return status;
      if (shown != status.message()) PrintNotice("Waiting: " + status.message() + ".");
      shown = status.message();
    }
  }

  Status Refresh() {
    Result<Deployment> source = explorer_.Explore();
    RETURN_IF_ERROR(source.status());
    RETURN_IF_ERROR(source->CheckRoles());
    source_ = std::move(*source);
    return RefreshTarget();
  }

  Status RefreshTarget() {
    Result<TargetState> state = target_.Read();
    if (state.ok()) state_ = std::move(*state);
    return state.status();
  }

  Status CheckOtherCluster() const {
    const client::Endpoint& node = source_.servers[0].endpoint;
    const Result<ShardLayout> layout = FindShards(node, /*confirmed=*/false);
    RETURN_IF_ERROR(layout.status());
    if (layout->has_map()) {
      return Status::InvalidArgument("the source has shards; use metaStore export and import");
    }
    const Result<TargetState> own = Target(*layout).Read();
    if (!own.ok() || own->identity != state_.identity) return own.status();
    return Status::InvalidArgument("the source and the target are the same cluster");
  }

  Status CheckTargetTakesLocks(Remote* node) const {
    const Result<resp::Value> info = node->Call({"INFO", "raft", "stats"});
    RETURN_IF_ERROR(info.status());
    const auto number = [&info](std::string_view name) {
      return NumberIn(client::InfoField(info->text, name));
    };
    if (number("raft_state_machine_version") < engine::kNewHistories) {
      return Status::InvalidArgument(
          "the target would grant the source's locks and tokens again; finish its upgrade first");
    }
    if (!state_.links.empty() || number("lock_claims") == 0) return Status::Ok();
    return Status::InvalidArgument(
        "the target has locks of its own, which the source's would replace; wait for them, or "
        "release them all with RAISEREV 1");
  }

  // Returns true if the source's fence shows that an earlier run has cut over.
  Result<bool> ResolveEarlierFence() {
    RETURN_IF_ERROR(Retry([this] {
      Result<std::optional<Origin>> origin = Origin::Read(&target_);
      if (origin.ok()) origin_ = std::move(*origin);
      return origin.status();
    }));
    bool has_fence = false;
    std::string open_master;
    for (const Server& server : source_.servers) {
      if (!server.failure.ok()) continue;
      Remote remote(server.endpoint);
      const Result<std::optional<FenceTag>> fence = ReadFence(&remote);
      if (fence.code() == Code::kIoError) return fence.status();
      if (!fence.ok() || !*fence) {
        if (server.holds_data) open_master = remote.name();
      } else if (!state_.Raised(**fence) && !(origin_ && origin_->fence == **fence)) {
        return Status::InvalidArgument(
            remote.name() +
            " was fenced by a migration to another cluster; roll that one back first");
      } else {
        has_fence = true;
      }
    }
    if (!has_fence) return false;
    // The source is fenced only while all shards import, and none cuts over before all are checked.
    if (state_.ImportsAnyNode(source_) && state_.IsPartial() && open_master.empty()) {
      options_.print("Cutting over the shards that an interrupted cutover has not reached.");
      RETURN_IF_ERROR(Retry([this] { return target_.EndImport(); }));
      return true;
    }
    if (state_.ImportsAnyNode(source_) && !state_.IsPartial()) {
      options_.print("Lifting the fence of an interrupted cutover.");
      RETURN_IF_ERROR(LiftFences(source_));
      return false;
    }
    if (origin_ && origin_->was_rolled_back) {
      return Status::InvalidArgument(
          "the source still has a fence from a migration that was rolled back; --rollback lifts "
          "it");
    }
    if (!open_master.empty() || !state_.links.empty()) {
      return Status::InvalidArgument(
          "only part of the source is fenced, so both sides may have taken writes; use --rollback");
    }
    const Result<uint64_t> keys = target_.CountKeys();
    RETURN_IF_ERROR(keys.status());
    if (*keys > 0 || source_.Keys() == 0) return true;
    return Status::InvalidArgument(
        "the source is fenced, but the target is empty; use --rollback --accept-loss and migrate "
        "again");
  }

  Status CheckFenceable() const {
    for (const Server& server : source_.servers) {
      if (!server.failure.ok()) {
        if (options_.skip_unreachable) continue;
        return Status::InvalidArgument(
            "a replica cannot be fenced, and could take writes after a failover: " +
            server.failure.message() + "; repair or remove it, or use --skip-unreachable");
      }
      Remote remote(server.endpoint);
      const Status allowed = CheckFenceAllowed(&remote);
      if (allowed.code() == Code::kReply) {
        return Status::InvalidArgument("the source cannot be fenced: " + allowed.message() +
                                       "; allow CONFIG, or use --no-cutover");
      }
      RETURN_IF_ERROR(allowed);
    }
    return Status::Ok();
  }

  Status Follow(bool flush) {
    if (flush) RETURN_IF_ERROR(RefreshTarget());
    RETURN_IF_ERROR(target_.StartImport(source_, state_, flush, !options_.use_masterauth,
                                        options_.skip_unsupported));
    return RefreshTarget();
  }

  Status Begin() {
    const bool resumes = state_.Imports(source_);
    if (!resumes && !state_.links.empty() && !options_.flush) {
      return Status::InvalidArgument("the target is importing from " + state_.links[0].source +
                                     "; --flush replaces that import and its data");
    }
    if (state_.links.empty()) RETURN_IF_ERROR(layout_.CheckNoPendingMoves());
    options_.print(resumes ? "Resuming the import." : "Importing.");
    const auto any_link = [this](const auto& test) {
      return std::any_of(state_.links.begin(), state_.links.end(), test);
    };
    const bool has_failed = any_link([](const ImportLink& link) { return link.state == "failed"; });
    const bool has_error = any_link([](const ImportLink& link) { return !link.error.empty(); });
    const bool lacks_option = options_.skip_unsupported && !state_.skips_unsupported;
    if (resumes && !has_error && !lacks_option && state_.Follows(source_)) return Status::Ok();
    return Retry([&] { return Repoint(options_.flush && (!resumes || has_failed)); });
  }

  Status Repoint(bool flush) {
    const Status status = Follow(flush);
    return status.code() == Code::kAlreadyExists && options_.flush ? Follow(true) : status;
  }

  Status CheckLinks() {
    uint64_t snapshots = 0;
    for (const ImportLink& link : state_.links) snapshots = std::max(snapshots, link.snapshots);
    if (!first_snapshots_) first_snapshots_ = snapshots;
    if (snapshots > *first_snapshots_ + kMaxSnapshotsPerRun) {
      RETURN_IF_ERROR(target_.CancelImport());
      return Status::Corruption(
          "the import was ended because it keeps needing new snapshots; raise the source's "
          "repl-backlog-size and client-output-buffer-limit, empty the target, and run again");
    }
    for (const ImportLink& link : state_.links) {
      if (link.state == "failed") {
        return Status::Corruption(
            fmt::format("the import from {} has stopped: {}; fix the cause and run again, with "
                        "--flush for a new copy",
                        link.source, link.error));
      }
      if (link.state == "connecting" && !link.error.empty()) {
        return Status::IoError("the target cannot follow " + link.source + ": " + link.error);
      }
    }
    return Status::Ok();
  }

  // Sets *reached if the target gets to the source's present offsets within kRoundTime.
  Status RunRound(bool* reached) {
    RETURN_IF_ERROR(Refresh());
    if (state_.links.empty() || state_.IsPartial()) {
      return Status::Corruption("another client has ended the import");
    }
    if (!state_.Follows(source_)) {
      PrintNotice("The source has a new master, which the import now follows.");
      RETURN_IF_ERROR(Repoint(/*flush=*/false));
      if (!state_.Follows(source_)) return {Code::kBusy, "the source's nodes name other masters"};
    }
    const auto end = steady_clock::now() + kRoundTime;
    for (;; std::this_thread::sleep_for(kPollInterval)) {
      RETURN_IF_ERROR(RefreshTarget());
      RETURN_IF_ERROR(CheckLinks());
      ShowProgress();
      *reached = state_.HasReached(source_);
      if (*reached || steady_clock::now() >= end) return Status::Ok();
    }
  }

  void ShowProgress() {
    uint64_t keys = 0;
    for (const ImportLink& link : state_.links) keys += link.snapshot_keys;
    if (bar_) bar_->Add(std::max(keys, shown_keys_) - shown_keys_);
    shown_keys_ = std::max(keys, shown_keys_);
  }

  // Returns when the import is less than kRoundTime behind.
  Status CatchUp(bool shows_progress) {
    if (shows_progress) bar_.emplace("importing", source_.Keys(), Progress::Unit::kKeys);
    Status status;
    for (bool reached = false; status.ok() && !reached;) {
      status = Retry([&] { return RunRound(&reached); });
    }
    bar_.reset();
    if (status.ok()) WarnOfIndexes();
    return status;
  }

  void WarnOfIndexes() {
    Remote node(options_.target);
    for (const std::string& warning : CheckIndexes(source_, state_, &node)) {
      if (index_warnings_.insert(warning).second) PrintNotice("Warning: " + warning + ".");
    }
  }

  Status Compare() {
    options_.print("Comparing.");
    RETURN_IF_ERROR(Retry([this] {
      RETURN_IF_ERROR(Refresh());
      Result<KeysByDatabase> busy = CompareAll(source_, options_.target, options_.skip_unsupported);
      if (busy.ok()) busy_keys_ = std::move(*busy);
      return busy.status();
    }));
    size_t count = 0;
    for (const auto& database : busy_keys_) count += database.second.size();
    options_.print(count == 0 ? fmt::format("All {}keys are equal.",
                                            options_.skip_unsupported ? "supported " : "")
                              : fmt::format("Keys that differ or are being written: {}. The "
                                            "cutover compares them again.",
                                            count));
    return Status::Ok();
  }

  Status CutOver() {
    const auto verify = [this] {
      if (options_.no_compare) return Status::Ok();
      client::Endpoint target = options_.target;
      target.timeout_ms = options_.max_pause.count();
      return CompareAgain(source_, target, busy_keys_, options_.skip_unsupported);
    };
    for (int attempt = 1;; ++attempt) {
      RETURN_IF_ERROR(CatchUp(/*shows_progress=*/false));
      RETURN_IF_ERROR(CheckFenceable());
      origin_ = Origin::Of(source_, state_);
      RETURN_IF_ERROR(Retry([this] { return Record(); }));
      options_.print("Fencing the source and cutting over.");
      const auto start = steady_clock::now();
      Status status =
          Switchover{&explorer_, source_, layout_, state_.tag, options_.max_pause, verify}.Run();
      if (status.ok()) {
        const auto pause = std::chrono::duration_cast<milliseconds>(steady_clock::now() - start);
        options_.print(fmt::format("The cutover took {} ms.", pause.count()));
      }
      if (status.code() != Code::kBusy || attempt == kMaxCutoverAttempts) return status;
      PrintNotice("Trying again: " + status.message() + ".");
    }
  }

  Status Record() {
    Status written = origin_->Write(&target_);
    if (written.ok() || MayPass(written)) return written;
    PrintNotice("Warning: a rollback may need --overwrite-source: " + written.message() + ".");
    return Status::Ok();
  }

  Result<CutoverOutcome> Finish(steady_clock::time_point summary_deadline) {
    SaveFences();
    if (source_.is_metastore) {
      Remote old(source_.servers[0].endpoint);
      std::ignore = old.Call({"STANDBY", "FORGET", NameOfCluster(state_.id)});
    }
    const Status following = options_.standby ? KeepAsStandby() : Status::Ok();
    RecordData(summary_deadline);
    if (!following.ok()) {
      return Status(following.code(), "the cluster has cut over, but " + following.message());
    }
    return CutoverOutcome::kCutOver;
  }

  // After a restart or a failover, only its data can prove that the source has taken no writes.
  void RecordData(steady_clock::time_point deadline) {
    if (!origin_ || !origin_->summary.empty() || source_.servers[0].is_standby ||
        !origin_->HasSameMasters(source_, state_)) {
      return;
    }
    const Status read = [&] {
      const client::TimeLimit limit(deadline, "the time for that");
      if (origin_->writes.empty()) origin_->CountWrites(source_, /*before_copy=*/false);
      return origin_->Summarize(source_);
    }();
    if (origin_->Write(&target_).ok() && read.ok()) return;
    options_.print(
        "Run this command once more when the applications have moved. It then records a checksum\n"
        "of the source, which a rollback needs if the source has restarted or failed over.");
  }

  // Also fences replicas that have appeared or restarted since the cutover.
  void SaveFences() const {
    const FenceTag tag = origin_ ? origin_->fence : state_.tag;
    for (const Server& server : source_.servers) {
      Remote remote(server.endpoint);
      Status status = server.failure.ok() ? RaiseFence(&remote, tag) : server.failure;
      if (!status.ok()) {
        PrintNotice("Warning: " + remote.name() + " may not be fenced: " + status.message() + ".");
        continue;
      }
      status = SaveSettings(&remote);
      if (status.ok()) continue;
      PrintNotice(fmt::format(
          "Warning: {} loses its fence if it restarts: {}.", remote.name(),
          status.code() == Code::kNotFound ? "it has no configuration file" : status.message()));
    }
  }

  Status KeepAsStandby() {
    options_.print(
        "The cluster takes writes, so move the applications now. Making the source its standby.");
    const Result<bool> is_unwritten = IsUnwritten(source_, state_, origin_);
    RETURN_IF_ERROR(is_unwritten.status());
    if (!*is_unwritten) RETURN_IF_ERROR(CheckNothingIsLost(options_, source_));
    RETURN_IF_ERROR(StartStandby(source_, options_.target, state_.stream_prefix));
    if (!origin_) return Status::Ok();
    origin_->DropProofs();
    return Retry([this] { return Record(); });
  }

  const CutoverOptions& options_;
  Explorer explorer_;
  const ShardLayout& layout_;
  Target target_;
  Deployment source_;
  TargetState state_;
  std::optional<Origin> origin_;
  KeysByDatabase busy_keys_;
  std::set<std::string> index_warnings_;  // already printed
  std::optional<uint64_t> first_snapshots_;
  std::optional<Progress> bar_;
  uint64_t shown_keys_ = 0;
};

}  // namespace

Result<CutoverOutcome> RunCutover(const CutoverOptions& options) {
  options.print("Checking both sides.");
  Remote node(options.target);
  RETURN_IF_ERROR(CheckTarget(&node));
  const Result<ShardLayout> layout = FindShards(options.target, /*confirmed=*/true);
  RETURN_IF_ERROR(layout.status());
  return Procedure(options, *layout).Run();
}

}  // namespace metastore::migration

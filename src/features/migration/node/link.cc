#include "features/migration/node/link.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/parse.h"
#include "features/migration/node/feed.h"
#include "features/migration/node/module_commands.h"
#include "features/migration/node/recopier.h"
#include "features/migration/node/snapshot_reader.h"
#include "features/migration/node/source_indexes.h"
#include "features/migration/node/stream_decoder.h"
#include "features/migration/state/slot_rules.h"
#include "features/migration/state/standby/roster.h"

namespace metastore::migration {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds kHeartbeatInterval(100);
constexpr milliseconds kRecopyInterval(2);
constexpr std::chrono::minutes kRecopyWarningInterval(1);
constexpr milliseconds kProbeInterval(1000);
constexpr milliseconds kFailedProbeInterval(10'000);
constexpr std::chrono::minutes kFailedFilterCheckInterval(10);
constexpr milliseconds kFirstRetryDelay(50);
constexpr milliseconds kMaxRetryDelay(1000);
constexpr size_t kReplicationIdBytes = 40;
// Valkey chooses the RDB format by the version that its replica reports.
constexpr std::string_view kValkeyVersion = "9.1.0";

// FAILOVER promotes the first replica whose acknowledged offset equals the master's, so this one
// never reports an offset at which a command ends. WAIT still counts it, because WAIT appends a
// GETACK to the stream. No command is one byte long, so 1 claims nothing.
uint64_t IneligibleOffset(uint64_t committed) { return committed == 0 ? 1 : committed - 1; }

// One connection, from attaching to the log until the first error.
class Attempt {
 public:
  Attempt(const ImportNode& node, const Plan& plan, size_t source,
          const client::Cancelled& cancelled)
      : node_(node),
        plan_(plan),
        source_index_(source),
        slots_(plan.sources[source].slots),
        kept_slots_(KeptSlots(*node.log->replica().NewView())),
        endpoint_(node.EndpointOf(plan, source)),
        cancelled_(cancelled),
        feed_(node.log, source,
              [this] {
                Acknowledge();
                return cancelled_();
              }),
        emit_([this](const Step& step) { return feed_.Add(step); }),
        recopier_(emit_, plan.skips_unsupported) {}

  // Returns false if the import has failed and needs an operator.
  bool Run() {
    const Result<ImportProgress> attached = feed_.Attach(plan_.generation);
    if (!attached.ok()) return true;
    progress_ = *attached;
    if (progress_.link == LinkState::kFailed) {
      log::error("the import from {} has stopped: {}", endpoint_.Name(), progress_.error);
      return false;
    }
    const Status ended = Follow();
    phase_ = Phase::kHandshake;
    source_.reset();
    if (ended.code() != Code::kUnavailable) Record(ended);
    return true;
  }

  bool has_streamed() const { return has_streamed_; }

 private:
  enum class Phase : uint8_t { kHandshake, kSnapshot, kStream };

  void Record(const Status& ended) {
    const std::string cause = Printable(ended.message());
    Step step = {Step::Kind::kDown, cause};
    if (ended.code() == Code::kCorruption) {
      step.kind = Step::Kind::kFail;
    } else if (ended.code() == Code::kBusy) {
      step.kind = Step::Kind::kInvalidate;
    } else if (has_streamed_ || cause != progress_.error) {
      log::warn("the link to {} is down and will be retried: {}", endpoint_.Name(), cause);
    }
    // If this is lost, the next attempt meets the same condition.
    if (feed_.Add(step).ok()) static_cast<void>(feed_.Drain());
  }

  Status Follow() {
    if (plan_.cluster != node_.cluster) {
      return Status::Corruption("this cluster was restored from a copy taken during the import");
    }
    const Result<std::string> reply = Handshake();
    RETURN_IF_ERROR(reply.status());
    std::vector<std::string> words;
    const bool has_id =
        SplitWords(*reply, &words) && words.size() >= 2 && words[1].size() == kReplicationIdBytes;
    RETURN_IF_ERROR(emit_({Step::Kind::kRules, {}, static_cast<uint64_t>(rules_)}));
    if (reply->starts_with("+CONTINUE") && progress_.copy == Copy::kComplete) {
      if (has_id) progress_.replication_id = words[1];
      RETURN_IF_ERROR(emit_({Step::Kind::kResume, progress_.replication_id}));
    } else if (has_id && words.size() == 3 && words[0] == "+FULLRESYNC" &&
               ParseUint64(words[2], &progress_.offset)) {
      RETURN_IF_ERROR(LoadSnapshot(words[1]));
    } else {
      return Status::IoError("the source refused PSYNC: " + *reply);
    }
    RETURN_IF_ERROR(feed_.Drain());
    log::info("following {} from offset {}", endpoint_.Name(), progress_.offset);
    return Stream();
  }

  // Returns the reply to PSYNC. No listening port is announced, so Sentinel cannot promote this
  // node.
  Result<std::string> Handshake() {
    auto connected = client::Client::Connect(endpoint_, cancelled_, kMaxControlReplyBytes);
    RETURN_IF_ERROR(connected.status());
    source_ = std::move(*connected);
    const Status accepted = source_->Call({"REPLCONF", "capa", "eof", "capa", "psync2"}).status();
    if (accepted.code() == Code::kReply) {
      return Status::IoError("the source refused REPLCONF: " + accepted.message());
    }
    RETURN_IF_ERROR(accepted);
    source_->Send({"REPLCONF", "version", kValkeyVersion});
    RETURN_IF_ERROR(source_->Receive().status());  // Redis replies with an error
    RETURN_IF_ERROR(Identify());
    if (is_metastore_) {
      source_->Send({"REPLCONF", "ip-address", NameOfCluster(node_.cluster)});
      RETURN_IF_ERROR(source_->Receive().status());
    }
    if (progress_.copy == Copy::kComplete) {
      source_->Send({"PSYNC", progress_.replication_id, std::to_string(progress_.offset + 1)});
    } else {
      source_->Send({"PSYNC", "?", "-1"});
    }
    // The source counts a new replica as having acknowledged 0, which may be its own offset.
    source_->Send({"REPLCONF", "ACK", std::to_string(IneligibleOffset(0))});
    return ReadNonEmptyLine(source_.get());
  }

  Status Identify() {
    const Result<resp::Value> info = source_->Call({"INFO"});
    if (info.code() == Code::kReply)
      return Status::IoError("the source refused INFO: " + info.status().message());
    RETURN_IF_ERROR(info.status());
    rules_ = RulesOfSource(info->text);
    is_metastore_ = !client::InfoField(info->text, "metastore_version").empty();
    is_cluster_ = client::InfoField(info->text, "cluster_enabled") == "1";
    return Status::Ok();
  }

  Status LoadSnapshot(const std::string& replication_id) {
    if (progress_.copy == Copy::kComplete && replication_id == progress_.replication_id) {
      log::warn("{} cannot resume the stream; raise its repl-backlog-size", endpoint_.Name());
    }
    // A node of metaStore begins a new stream after a restart, but its cluster has lost nothing.
    if (progress_.copy == Copy::kComplete && replication_id != progress_.replication_id &&
        replication_id.starts_with(progress_.replication_id.substr(0, kClusterDigits))) {
      RETURN_IF_ERROR(emit_({Step::Kind::kInvalidate, {}}));
    }
    log::info("loading a snapshot from {}", endpoint_.Name());
    phase_ = Phase::kSnapshot;
    // These are newer than the snapshot, so the stream has every change that they lack.
    RETURN_IF_ERROR(ConnectReader());
    const Result<std::string> indexes = ReadIndexDefinitions(reader_.get());
    RETURN_IF_ERROR(indexes.status());
    const bool is_shadowed = !plan_.merges() && progress_.copy >= Copy::kComplete;
    const EmitStep emit = [&](const Step& step) {
      RETURN_IF_ERROR(emit_(step));
      const bool is_replaced =
          step.kind == (is_shadowed ? Step::Kind::kPublish : Step::Kind::kPurge);
      return is_replaced && !indexes->empty() ? emit_({Step::Kind::kCommands, *indexes})
                                              : Status::Ok();
    };
    const Result<uint64_t> db = ReadSnapshot(source_.get(), replication_id, slots_, emit,
                                             kept_slots_, is_shadowed, plan_.skips_unsupported);
    RETURN_IF_ERROR(db.status());
    progress_.replication_id = replication_id;
    progress_.db = *db;
    return emit_({Step::Kind::kEndSnapshot, {}, progress_.offset, progress_.db});
  }

  Status Stream() {
    phase_ = Phase::kStream;
    has_streamed_ = true;
    heartbeat_at_ = {};
    StreamDecoder::Options options = {progress_.offset, progress_.db, slots_, node_.find_command};
    options.machine_version = [this] { return node_.log->replica().interest().machine_version(); };
    options.check_filter_defaults = [this] { return CheckFilterDefaults(); };
    options.kept_slots = kept_slots_;
    options.skips_unsupported = plan_.skips_unsupported;
    options.ask_keys = [this](commands::Args args) { return AskKeys(args); };
    StreamDecoder decoder(options, [this](const Step& step) {
      RETURN_IF_ERROR(emit_(step));
      progress_.offset = step.number;
      return recopier_.OnOffset(step.number);
    });
    auto heard_at = steady_clock::now();
    while (!cancelled_()) {
      Acknowledge();
      const Result<size_t> decoded = decoder.Decode(source_->buffered());
      RETURN_IF_ERROR(decoded.status());
      source_->Consume(*decoded);
      if (steady_clock::now() >= probe_at_) RETURN_IF_ERROR(Probe());
      if (feed_.has_stale_keys() && recopier_.IsReady()) RETURN_IF_ERROR(Recopy());
      const milliseconds wait = feed_.has_stale_keys() ? kRecopyInterval : kHeartbeatInterval;
      const Result<bool> heard = source_->FillWithin(feed_.idle() ? wait.count() : 0);
      RETURN_IF_ERROR(heard.status());
      if (*heard) {
        heard_at = steady_clock::now();
      } else if (!write_status_.ok()) {
        return write_status_;  // only now: a source that has died may have sent commands before
      } else if (steady_clock::now() - heard_at > milliseconds(endpoint_.timeout_ms)) {
        return Status::IoError("the source has sent nothing within repl-timeout");
      } else {
        RETURN_IF_ERROR(feed_.Advance());
      }
    }
    return Status(Code::kUnavailable);
  }

  Status Recopy() {
    RETURN_IF_ERROR(feed_.Drain());
    const auto view = node_.log->replica().NewView();
    const std::optional<ImportProgress> current = ReadProgress(*view, source_index_);
    if (!feed_.has_stale_keys() || !current || current->stale.offsets.empty()) return Status::Ok();
    if (steady_clock::now() >= warn_at_) {
      warn_at_ = steady_clock::now() + kRecopyWarningInterval;
      log::warn("live import: {}; copying from {} again", current->stale_cause, endpoint_.Name());
    }
    // Its transactions cannot read the offset of its stream.
    if (is_metastore_) return Status(Code::kBusy);
    RETURN_IF_ERROR(ConnectReader());
    RETURN_IF_ERROR(
        recopier_.Fetch(reader_.get(), current->stale, progress_.replication_id, is_cluster_));
    return recopier_.OnOffset(progress_.offset);
  }

  Result<resp::Value> AskKeys(commands::Args args) {
    RETURN_IF_ERROR(ConnectReader());
    std::vector<std::string_view> question = {"COMMAND", "GETKEYS"};
    question.insert(question.end(), args.begin(), args.end());
    return reader_->Call(question);
  }

  // The source may have closed a connection that was idle.
  Status ConnectReader() {
    const auto now = steady_clock::now();
    if (now - std::exchange(read_at_, now) < kProbeInterval && reader_) return Status::Ok();
    auto connected = client::Client::Connect(endpoint_, cancelled_);
    if (connected.ok()) reader_ = std::move(*connected);
    return connected.ok() ? Status::Ok() : Status::IoError(connected.status().message());
  }

  // Reports only committed offsets, so WAIT on the source implies durability here. During a
  // snapshot, empty lines keep the source from timing out.
  void Acknowledge() {
    if (phase_ == Phase::kHandshake || !write_status_.ok()) return;
    const auto now = steady_clock::now();
    if (now < heartbeat_at_ && feed_.committed_offset() == acknowledged_offset_) return;
    heartbeat_at_ = now + kHeartbeatInterval;
    acknowledged_offset_ = feed_.committed_offset();
    if (phase_ == Phase::kSnapshot) {
      source_->SendRaw("\n");
    } else {
      const uint64_t offset =
          is_shutting_down_ ? acknowledged_offset_ : IneligibleOffset(acknowledged_offset_);
      source_->Send({"REPLCONF", "ACK", std::to_string(offset)});
    }
    write_status_ = source_->Flush();
  }

  // The stream does not show how far ahead the source is, so a second connection asks.
  Status Probe() {
    const Result<Position> end = AskPosition();
    if (end.code() == Code::kCorruption) return end.status();
    probe_at_ = steady_clock::now() + (end.ok() ? kProbeInterval : kFailedProbeInterval);
    const uint64_t committed = feed_.committed_offset();
    if (!end.ok()) {
      probe_.reset();
      return emit_({Step::Kind::kLag, {}, 0, Step::kUnknownLag});
    }
    // Only a new connection takes back an exact acknowledgement.
    if (std::exchange(is_shutting_down_, end->is_shutting_down) && !end->is_shutting_down) {
      return Status::IoError("the source has cancelled its shutdown");
    }
    return emit_({Step::Kind::kLag, {}, end->offset, std::max(end->offset, committed) - committed});
  }

  Status ConnectProbe() {
    if (probe_ != nullptr) return Status::Ok();
    client::Endpoint endpoint = endpoint_;
    endpoint.timeout_ms = kProbeInterval.count();
    auto connected = node_.Connect(endpoint);
    if (connected.ok()) probe_ = std::move(*connected);
    return connected.status();
  }

  Result<Position> AskPosition() {
    RETURN_IF_ERROR(ConnectProbe());
    return ProbeSource(probe_.get(), slots_);
  }

  // Only a source that writes Bloom filters is asked. Managed services have no CONFIG, so the
  // new filters of a source that does not answer are copied from it.
  Status CheckFilterDefaults() {
    if (steady_clock::now() < check_filters_at_) return filter_defaults_;
    Status asked = ConnectProbe();
    if (asked.ok()) {
      const Result<resp::Value> reply = probe_->Call({"CONFIG", "GET", kFilterOptions});
      check_filters_at_ = steady_clock::now() + kProbeInterval;
      if (reply.ok()) return filter_defaults_ = migration::CheckFilterDefaults(*reply);
      asked = reply.status();
    }
    probe_.reset();
    check_filters_at_ = steady_clock::now() + kFailedFilterCheckInterval;
    return filter_defaults_ = asked;
  }

  const ImportNode& node_;
  const Plan& plan_;
  const size_t source_index_;
  const std::string_view slots_;  // of the source
  const std::optional<SlotSet> kept_slots_;
  const client::Endpoint endpoint_;
  const client::Cancelled& cancelled_;
  Feed feed_;
  const EmitStep emit_;
  Recopier recopier_;
  ImportProgress progress_;  // its position is that of the last step emitted
  commands::RuleSet rules_ = commands::RuleSet::kRedis88;  // those of the source
  bool is_metastore_ = false;
  bool is_cluster_ = false;
  Phase phase_ = Phase::kHandshake;
  bool has_streamed_ = false;
  // SHUTDOWN pauses writes until all replicas have acknowledged the exact offset.
  bool is_shutting_down_ = false;
  std::unique_ptr<client::Client> source_;
  std::unique_ptr<client::Client> probe_;
  std::unique_ptr<client::Client> reader_;  // of keys and indexes
  Status write_status_;
  Status filter_defaults_;
  uint64_t acknowledged_offset_ = 0;
  steady_clock::time_point heartbeat_at_;
  steady_clock::time_point probe_at_;
  steady_clock::time_point read_at_;
  steady_clock::time_point warn_at_;
  steady_clock::time_point check_filters_at_;
};

}  // namespace

void RunLink(const ImportNode& node, const Plan& plan, size_t source,
             const client::Cancelled& cancelled) {
  for (milliseconds delay = kFirstRetryDelay; !cancelled();) {
    Attempt attempt(node, plan, source, cancelled);
    if (!attempt.Run()) return;
    delay = attempt.has_streamed() ? kFirstRetryDelay : std::min(2 * delay, kMaxRetryDelay);
    for (milliseconds waited(0); waited < delay && !cancelled(); waited += kFirstRetryDelay) {
      std::this_thread::sleep_for(kFirstRetryDelay);
    }
  }
}

}  // namespace metastore::migration

#include "features/migration/node/standby/service.h"

#include <fmt/format.h>

#include <algorithm>
#include <random>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/text/encodings.h"
#include "commands/core/errors.h"
#include "config/config.h"
#include "engine/core/system_keys.h"
#include "features/migration/node/options.h"
#include "features/migration/node/standby/expectations.h"
#include "rdb/file_writer.h"
#include "rdb/rdb_format.h"
#include "server/node/isolation.h"
#include "server/node/server.h"
#include "server/session/push.h"
#include "types/script_store.h"

namespace metastore::migration {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Polling spares apply from waking anybody.
constexpr milliseconds kPollInterval(2);
// Together below the size at which a client's commands wait, so that acknowledgements are read.
constexpr size_t kPushBytes = 128 << 10;
constexpr size_t kUnsentBytes = 96 << 10;
// A standby repeats a refused request at once, and each attempt can read all keys.
constexpr seconds kPauseAfterFailure(3);
constexpr seconds kAlarmTime(60);

OptionValues OptionsOf(server::Server& server) {
  return server.config().settings()->Of<OptionValues>();
}

Abilities AbilitiesOf(const OptionValues& options) {
  return {rdb::VersionOfTarget(options.standby_target).value_or(rdb::kUsualVersion),
          options.standby_modules};
}

// A standby that listens is Redis or Valkey. Tools and other clusters can take every library.
Loader LoaderOf(const server::SyncOptions& sync) {
  if (!sync.listening_port) return Loader::kMetaStore;
  return sync.has_version ? Loader::kValkey : Loader::kRedis;
}

std::string NameOf(const server::Session& session) {
  std::string name = session.announced_host;
  if (!session.sync.listening_port) return name;
  if (name.empty())
    name = session.identity.peer_address.substr(0, session.identity.peer_address.rfind(':'));
  return fmt::format("{}:{}", name, *session.sync.listening_port);
}

Status Gone() { return Status(Code::kNotFound); }

}  // namespace

class StandbyService::Sender {
 public:
  Sender(StandbyService* service, StandbyLink* link, const server::Session& session)
      : service_(*service),
        link_(*link),
        sync_(session.sync),
        user_(session.identity.user_name),
        pushed_bytes_(session.usage.bytes_out + session.replies.reply_bytes()) {}

  Status Run(const std::optional<StandbySource::Position>& from) {
    if (server::IsCutOff(service_.server_)) {
      std::ignore = Push("-NOMASTERLINK this node is cut off from the cluster\r\n");
      std::ignore = AwaitRoom(0);
      return Gone();
    }
    if (from && service_.source_.Read(*from, 0).ok()) {
      position_ = *from;
      link_.acknowledged = position_.offset;
      RETURN_IF_ERROR(Push(fmt::format("+CONTINUE {}\r\n", position_.id)));
    } else if (Status sent = SendSnapshot(from); !sent.ok()) {
      if (has_begun_ || sent.code() == Code::kNotFound) return sent;
      position_ = {};
      std::this_thread::sleep_for(has_read_keys_ ? kPauseAfterFailure : seconds(0));
      // After ERR, Redis would try SYNC.
      std::ignore = Push(fmt::format("-NOMASTERLINK {}\r\n", PrintableAscii(sent.message())));
      std::ignore = AwaitRoom(0);
      return sent;
    }
    log::info("the standby {} follows from offset {}", link_.address, position_.offset);
    {
      const MutexLock lock(service_.mutex_);
      service_.failure_.clear();
    }
    for (heard_at_ = Clock::now();;) {
      link_.sent = position_.offset;
      Remember();
      RETURN_IF_ERROR(CheckHeard());
      Result<std::string> bytes = service_.source_.Read(position_, kPushBytes);
      RETURN_IF_ERROR(bytes.status());
      position_.offset += bytes->size();
      const bool is_at_end = bytes->size() < kPushBytes / 2;
      RETURN_IF_ERROR(Push(std::move(*bytes)));
      if (is_at_end) std::this_thread::sleep_for(kPollInterval);
    }
  }

 private:
  void Remember() {
    if (link_.name.empty() || Clock::now() < remember_at_) return;
    const bool is_done = RememberStandby(service_.server_, service_.log_, link_.name, user_);
    remember_at_ = is_done ? Clock::time_point::max() : Clock::now() + seconds(1);
  }

  // Tools never acknowledge, and nor does a standby that is still loading.
  Status CheckHeard() {
    const Clock::time_point now = Clock::now();
    const uint64_t count = link_.acknowledgements;
    if (std::exchange(acknowledgements_, count) != count || count == 0) heard_at_ = now;
    if (now - heard_at_ < seconds(1) ||
        now - heard_at_ <= seconds(OptionsOf(service_.server_).repl_timeout_s)) {
      return Status::Ok();
    }
    return Status::IoError("it has acknowledged nothing within repl-timeout");
  }

  Status SendSnapshot(const std::optional<StandbySource::Position>& from) {
    const bool announces = from.has_value();
    if (!service_.has_streamed_) AdoptOptionsOf(service_.server_, service_.log_, link_.name);
    Abilities abilities = AbilitiesOf(OptionsOf(service_.server_));
    abilities.loader = LoaderOf(sync_);
    // Another cluster protects its data by itself.
    const Result<StandbySource::Snapshot> snapshot =
        service_.source_.Join(abilities, from && sync_.listening_port ? from->id : "");
    RETURN_IF_ERROR(snapshot.status());
    service_.has_streamed_ = true;
    abilities = snapshot->abilities;
    Remember();
    position_ = snapshot->position;
    link_.acknowledged = position_.offset;
    has_read_keys_ = true;
    std::random_device random;
    const std::string mark =
        sync_.accepts_end_mark ? fmt::format("{:024}{:08x}{:08x}", 0, random(), random()) : "";
    uint64_t size = 0;
    if (mark.empty()) {
      RETURN_IF_ERROR(WriteFile(*snapshot->view, abilities, [&size](std::string_view bytes) {
        size += bytes.size();
        return Status::Ok();
      }));
    }
    RETURN_IF_ERROR(WriteFile(*snapshot->view, abilities, [&](std::string_view bytes) {
      if (!std::exchange(has_begun_, true)) {
        if (announces) {
          RETURN_IF_ERROR(
              Push(fmt::format("+FULLRESYNC {} {}\r\n", position_.id, position_.offset)));
        }
        RETURN_IF_ERROR(
            Push(mark.empty() ? fmt::format("${}\r\n", size) : "$EOF:" + mark + "\r\n"));
      }
      return Push(std::string(bytes));
    }));
    if (mark.empty()) return Status::Ok();
    // The standby looks for the mark at the end of what it has read.
    RETURN_IF_ERROR(AwaitRoom(kUnsentBytes));
    const uint64_t acknowledgements = link_.acknowledgements;
    RETURN_IF_ERROR(Push(mark));
    while (link_.acknowledgements == acknowledgements) {
      std::this_thread::sleep_for(kPollInterval);
      RETURN_IF_ERROR(KeepUp());
    }
    return Status::Ok();
  }

  Status WriteFile(const engine::View& view, Abilities abilities, const rdb::Sink& take) {
    const auto sink = [&](std::string_view bytes) {
      if (!bytes.empty()) RETURN_IF_ERROR(take(bytes));
      return KeepUp();
    };
    const rdb::FileOptions options = {.version = abilities.rdb_version,
                                      .omits_change_stream = true,
                                      .allows_modules = abilities.has_modules};
    return rdb::WriteFile(view, ForLoader(abilities.loader, options), sink);
  }

  // During the snapshot: sends keepalives, and fails if the stream has ended.
  Status KeepUp() {
    const Clock::time_point now = Clock::now();
    if (now < check_at_) return Status::Ok();
    check_at_ = now + milliseconds(100);
    RETURN_IF_ERROR(service_.source_.Read(position_, 0).status());
    const bool is_idle = !has_begun_ && ++checks_ % 10 == 0;
    return Push(is_idle ? "\n" : "");
  }

  // Fails if the standby has left, has read nothing for repl-timeout, or has lost its place in the
  // stream.
  Status AwaitRoom(size_t unsent_bytes) {
    Clock::time_point progress_at = Clock::now();
    for (uint64_t last = 0;; std::this_thread::sleep_for(kPollInterval / 2)) {
      uint64_t out = 0;
      const auto look = [&out](server::Session* session, server::LoopWaker* /*loop*/) {
        out = session->usage.bytes_out;
      };
      if (!service_.server_.clients().Visit(link_.session_id, look) || service_.log_.stopping()) {
        return Gone();
      }
      if (out + unsent_bytes >= pushed_bytes_) return Status::Ok();
      if (!position_.id.empty()) RETURN_IF_ERROR(service_.source_.Read(position_, 0).status());
      if (std::exchange(last, out) != out) progress_at = Clock::now();
      if (Clock::now() - progress_at > seconds(OptionsOf(service_.server_).repl_timeout_s)) {
        return Status::IoError("it has read nothing within repl-timeout");
      }
    }
  }

  Status Push(std::string bytes) {
    RETURN_IF_ERROR(AwaitRoom(kUnsentBytes));
    if (bytes.empty()) return Status::Ok();
    pushed_bytes_ += bytes.size();
    const auto shared = std::make_shared<const std::string>(std::move(bytes));
    const auto send = [&](server::Session* /*session*/, server::LoopWaker* loop) {
      loop->Send(link_.session_id, {shared, shared, /*is_stream=*/true});
    };
    return service_.server_.clients().Visit(link_.session_id, send) ? Status::Ok() : Gone();
  }

  StandbyService& service_;
  StandbyLink& link_;
  const server::SyncOptions sync_;
  const std::string user_;
  uint64_t pushed_bytes_;             // as the session counts what it has sent
  StandbySource::Position position_;  // without an ID while a refusal is sent
  bool has_read_keys_ = false;
  bool has_begun_ = false;  // to send the file
  Clock::time_point check_at_;
  uint64_t checks_ = 0;
  Clock::time_point remember_at_;
  Clock::time_point heard_at_;
  uint64_t acknowledgements_ = 0;  // by then
};

StandbyService::StandbyService(const server::NodeParts& parts)
    : server_(parts.server),
      log_(&server_.replica(), parts.new_lane()),
      source_(&log_, server_.cluster_id, server_.config().settings()->data_dir) {}

void StandbyService::Stop() {
  log_.Stop();
  threads_.Stop();
}

Status StandbyService::Serve(server::Session& session,
                             std::optional<StandbySource::Position> from) {
  const MutexLock lock(mutex_);
  if (session.kind() != server::SessionKind::kResp ||
      std::ranges::count(links_, session.id(), &StandbyLink::session_id) > 0) {
    return commands::errors::Custom("ERR this connection cannot become a standby");
  }
  if (links_.size() >= kMaxStandbys) {
    return commands::errors::Custom(
        fmt::format("NOMASTERLINK a node serves at most {} standbys", kMaxStandbys));
  }
  const auto link = links_.emplace(links_.end());
  link->session_id = session.id();
  link->address = session.identity.peer_address;
  link->name = NameOf(session);
  session.sync.is_streaming = true;
  const auto sender = std::make_shared<Sender>(this, &*link, session);
  threads_.Run([this, link, sender, from = std::move(from)] { Finish(link, sender->Run(from)); });
  return Status::Ok();
}

void StandbyService::Finish(std::list<StandbyLink>::iterator link, const Status& ended) {
  const auto is_it = [&link](const server::Session& session) {
    return session.id() == link->session_id;
  };
  server_.clients().Kill(nullptr, is_it);
  const seconds keep(OptionsOf(server_).repl_timeout_s);
  const MutexLock lock(mutex_);
  if (ended.code() == Code::kNotFound) {
    log::info("the standby {} has left", link->address);
  } else {
    failed_at_ = Clock::now();
    if (std::exchange(failure_, PrintableAscii(ended.message())) != failure_) {
      log::warn("the standby {} cannot follow: {}", link->address, failure_);
    }
  }
  if (link->sent != 0) holds_.push_back({link->acknowledged, Clock::now() + keep});
  if (holds_.size() > kMaxStandbys) holds_.pop_front();
  links_.erase(link);
}

void StandbyService::Acknowledge(uint64_t session_id, uint64_t offset) {
  const MutexLock lock(mutex_);
  const auto link = std::ranges::find(links_, session_id, &StandbyLink::session_id);
  if (link == links_.end()) return;
  ++link->acknowledgements;
  const std::optional<StandbySource::Position> end = source_.End();
  if (end && link->sent != 0 && offset > link->acknowledged && offset <= end->offset) {
    link->acknowledged = offset;
  }
  if (end && link->sent != 0 && link->acknowledged >= link->goal) {
    link->goal = end->offset;
    link->goal_set_at = Clock::now();
  }
}

// The source can wait for a quorum or a disk, which the caller's thread must not.
void StandbyService::EverySecond() {
  if (!source_.End()) return;
  if (server::IsCutOff(server_)) DropLinks();
  if (is_tending_.exchange(true)) return;
  threads_.Run([this] {
    Tend();
    is_tending_ = false;
  });
}

// A standby whose link stayed up would pass for current.
void StandbyService::DropLinks() {
  std::vector<uint64_t> ids;
  {
    const MutexLock lock(mutex_);
    for (const StandbyLink& link : links_) ids.push_back(link.session_id);
  }
  server_.clients().Kill(nullptr, [&ids](const server::Session& session) {
    return std::ranges::count(ids, session.id()) > 0;
  });
}

void StandbyService::Tend() {
  uint64_t needed = UINT64_MAX;
  {
    const MutexLock lock(mutex_);
    std::erase_if(holds_, [](const Hold& hold) { return hold.until < Clock::now(); });
    for (const Hold& hold : holds_) needed = std::min(needed, hold.offset);
    for (const StandbyLink& link : links_) needed = std::min<uint64_t>(needed, link.acknowledged);
  }
  // A standby that has joined since then must try again.
  if (needed == UINT64_MAX) return source_.Close();
  const OptionValues options = OptionsOf(server_);
  source_.Tend(needed, static_cast<uint64_t>(options.standby_backlog_bytes), AbilitiesOf(options));
  FindWithheldLibraries();
}

void StandbyService::FindWithheldLibraries() {
  std::string withheld;
  for (const types::Library& library : types::AllLibraries(*server_.replica().NewView())) {
    if (Loads(source_.loader(), library.code)) continue;
    withheld += withheld.empty() ? DescribeRefusal(library.code)
                                 : "; likewise " + rdb::QuoteName(library.name);
  }
  const MutexLock lock(mutex_);
  if (std::exchange(withheld_, withheld) == withheld || withheld.empty()) return;
  log::warn("not sent to the standbys: {}", withheld);
}

void StandbyService::Diagnose(server::Report* report) const {
  const std::unique_ptr<engine::View> view = server_.replica().NewView();
  const raft::NodeId self = server_.replica().Info().id;
  // Only a node that has any is asked for its libraries, which needs a quorum.
  const std::string_view libraries = engine::kLibraryPrefix;
  const auto it =
      view->NewIterator(engine::Family::kSystem, libraries, engine::PrefixEnd(libraries));
  it->Seek(libraries);
  report->Field("has_libraries", it->Valid() ? 1 : 0);
  const MutexLock lock(mutex_);
  DescribeRoster(*view, self, links_, report);
}

void StandbyService::Describe(server::Report* report) const {
  const std::unique_ptr<engine::View> view = server_.replica().NewView();
  const std::optional<StandbySource::Position> end = source_.End();
  server::Table table = {"standbys", "Standbys", {"Address", "State", "Lag"}};
  uint64_t most_lag = 0;
  const MutexLock lock(mutex_);
  for (const StandbyLink& link : links_) {
    const uint64_t offset = link.acknowledged;
    const uint64_t lag = end && offset != 0 ? end->offset - std::min(end->offset, offset) : 0;
    const char* const state = link.sent == 0 ? "loading" : "streaming";
    report->Line(fmt::format("standby{}:addr={},state={},offset={},lag_bytes={},name={}",
                             table.rows.size(), link.address, state, offset, lag, link.name));
    table.rows.push_back(
        {{link.name.empty() ? link.address : link.name}, {state}, {server::Bytes(lag)}});
    most_lag = std::max(most_lag, lag);
  }
  report->Field("standbys", links_.size()).Gauge("Servers that follow this node with PSYNC.");
  report->Field("standby_lag_bytes", most_lag)
      .Gauge("The most that one of them has not acknowledged.");
  // With raft_cluster_id, it tells a cluster from one that was founded again.
  report->Field("history_id", std::to_string(engine::ReadEntrySettings(*view).history_id));
  if (end) {
    report->Field("standby_replid", end->id);
    report->Field("standby_offset", end->offset);
  }
  if (!links_.empty()) report->tables.push_back(std::move(table));
  if (!links_.empty() && !withheld_.empty()) {
    report->alarms.push_back(
        {"standby_lacks_library", "Not sent to the standbys: " + withheld_ + "."});
  }
  if (failure_.empty() || Clock::now() - failed_at_ > kAlarmTime) return;
  report->alarms.push_back(
      {"standby_failed", fmt::format("A standby cannot follow: {}. It copies all data again when "
                                     "it can; check the standby-* options.",
                                     failure_)});
}

}  // namespace metastore::migration

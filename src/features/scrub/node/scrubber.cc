#include "features/scrub/node/scrubber.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <sstream>
#include <thread>
#include <utility>

#include "base/algorithms/crc32c.h"
#include "base/log.h"
#include "config/config.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "replica/part.h"
#include "replica/threaded_replica.h"

namespace metastore::scrub {
namespace {

using engine::Damage;

constexpr std::chrono::milliseconds kTickInterval(250);
constexpr int64_t kMaxSleepNs = 50'000'000;
constexpr int64_t kSaveIntervalNs = 30'000'000'000;
constexpr int64_t kRetryS = 3600;
constexpr size_t kMaxRecordBytes = 64 << 10;

}  // namespace

Scrubber::Scrubber(const server::NodeParts& parts)
    : server_(parts.server),
      engine_(parts.replica.MakePartHost().engine),
      log_(parts.replica.MakePartHost().log),
      directory_(server_.config().settings()->data_dir),
      node_id_(static_cast<uint32_t>(parts.replica.MakePartHost().id)),
      saved_ns_(server_.clock().BootNs()) {
  Progress stored;
  const Result<std::string> text =
      engine::ReadSmallFile(PathOf(directory_, engine::Part::kScrub), kMaxRecordBytes);
  std::istringstream record(text.ok() ? *text : "");
  record >> stored.created_s >> stored.started_s >> stored.completed_s >> stored.position >>
      stored.failed;
  if (!record || std::min({stored.created_s, stored.started_s, stored.completed_s}) < 0) {
    // Nodes that are installed together must not all scrub at the same time.
    const uint64_t spread_s = static_cast<uint64_t>(options().interval_s) / 2 + 1;
    const auto early_s = static_cast<int64_t>(parts.replica.MakePartHost().seed % spread_s);
    stored = {.created_s = NowS(), .started_s = NowS() - early_s};
  }
  progress_ = stored;
  server_.Provide(this);
}

void Scrubber::Start() {
  ticker_.emplace("scrub", kTickInterval, [this] { Tick(); });
}

void Scrubber::Stop() {
  is_stopping_ = true;
  ticker_.reset();
}

void Scrubber::Request() {
  Update([](Progress& p) { p.is_requested = true; });
}

Progress Scrubber::progress() const {
  const MutexLock lock(mutex_);
  return progress_;
}

OptionValues Scrubber::options() const { return server_.config().settings()->Of<OptionValues>(); }

int64_t Scrubber::RepairsOfLastDay() const { return repairs_.CountLastDay(NowS()); }

void Scrubber::Tick() {
  if (BeginIfDue()) {
    const bool has_ended = Scrub().ok();
    is_scheduled_ = false;
    Update([&](Progress& p) {
      if (has_ended) p.position = 0;
      if (has_ended && !p.failed) {
        p.completed_s = NowS();
        ++p.scrubs;
      }
    });
    Save();
    Update([](Progress& p) { p.is_running = false; });
  }
  RepairIdentity();
  if (server_.clock().BootNs() - saved_ns_ >= kSaveIntervalNs) Save();
}

// A start in the future, after the clock was corrected, must not suspend the schedule.
bool Scrubber::BeginIfDue() {
  const int64_t interval_s = options().interval_s;
  const MutexLock lock(mutex_);
  Progress& p = progress_;
  const int64_t wait_s = p.failed ? std::min(interval_s, kRetryS) : interval_s;
  const bool is_due = p.position != 0 || std::abs(NowS() - p.started_s) >= wait_s;
  if (!p.is_requested && (interval_s == 0 || !is_due)) return false;
  is_scheduled_ = !std::exchange(p.is_requested, false);
  if (!is_scheduled_ || p.position == 0) {
    p.started_s = NowS();
    p.position = 1;
    p.failed = false;
  }
  p.done_bytes = p.total_bytes = 0;
  p.is_running = true;
  return true;
}

Status Scrubber::Scrub() {
  std::vector<File> files;
  const Status listed = Damage::OfProcess().VerifyState([&] {
    files.clear();
    return ListStateFiles(engine_, directory_, &files);
  });
  if (!listed.ok()) Update([](Progress& p) { p.failed = true; });
  RETURN_IF_ERROR(Note(listed));
  RETURN_IF_ERROR(Note(ListLogFiles(directory_, &files)));
  log_->CheckFileSizes();

  const uint64_t position = progress().position;
  std::multimap<uint64_t, File> left;
  uint64_t total_bytes = 0, done_bytes = 0;
  for (const File& file : files) {
    const uint64_t hash = uint64_t{ExtendCrc32c(node_id_, file.path())} + 1;
    total_bytes += file.bytes;
    if (hash < position) done_bytes += file.bytes;
    if (hash >= position) left.emplace(hash, file);
  }
  for (const auto& next : left) {
    Update([&](Progress& p) {
      p.position = next.first;
      p.done_bytes = done_bytes;
      p.total_bytes = total_bytes;
    });
    if (server_.clock().BootNs() - saved_ns_ >= kSaveIntervalNs) Save();
    RETURN_IF_ERROR(Note(Verify(next.second)));
    done_bytes += next.second.bytes;
  }
  log::info("the scrub of {} files has ended", files.size());
  return Status::Ok();
}

Status Scrubber::Note(const Status& result) {
  if (result.ok() || result.code() == Code::kUnavailable) return result;
  if (result.code() == Code::kCorruption) return Status::Ok();  // it has been reported
  log::error("the scrub is incomplete: {}", result.ToString());
  Update([](Progress& p) {
    p.failed = true;
    ++p.errors;
  });
  return Status::Ok();
}

Status Scrubber::Verify(const File& file) {
  paced_ns_ = server_.clock().BootNs();
  const engine::ReadRules rules = {.pace = [this](uint64_t bytes) { return Pace(bytes); }};
  Status verified = engine::ConfirmDamage(file.path(), [&] {
    const Status status = file.Verify(rules);
    return file.part == Damage::kIdentity || file.Exists() ? status : Status::Ok();
  });
  if (verified.code() != Code::kCorruption) return verified;
  if (file.part == Damage::kLog) {
    log_->ReportDamage(file.segment, verified.message());
  } else {
    Damage::OfProcess().Report(file.part, verified.message());
  }
  RepairIdentity();
  return verified;
}

void Scrubber::RepairIdentity() {
  if (!Damage::OfProcess().Has(Damage::kIdentity) || !identity_.ok()) return;
  if (!engine::WriteFileAtomically(PathOf(directory_, engine::Part::kIdentity),
                                   EncodeIdentity(*identity_))
           .ok())
    return;
  Damage::OfProcess().Clear(Damage::kIdentity);
  log::warn("wrote the file IDENTITY again");
}

Status Scrubber::Pace(uint64_t bytes) {
  for (;;) {
    const OptionValues now = options();
    if (is_stopping_ || (is_scheduled_ && now.interval_s == 0)) return Status(Code::kUnavailable);
    if (now.bytes_per_s == 0) break;
    const int64_t due_ns =
        paced_ns_ + static_cast<int64_t>(bytes) * 1'000'000'000 / now.bytes_per_s;
    const int64_t left_ns = due_ns - server_.clock().BootNs();
    if (left_ns <= 0) break;
    std::this_thread::sleep_for(std::chrono::nanoseconds(std::min(left_ns, kMaxSleepNs)));
  }
  paced_ns_ = server_.clock().BootNs();
  Update([bytes](Progress& p) {
    p.read_bytes += bytes;
    p.done_bytes = std::min(p.done_bytes + bytes, p.total_bytes);
  });
  return Status::Ok();
}

void Scrubber::Save() {
  saved_ns_ = server_.clock().BootNs();
  const Progress p = progress();
  const std::string record = fmt::format("{} {} {} {} {:d}\n", p.created_s, p.started_s,
                                         p.completed_s, p.position, p.failed);
  if (std::exchange(saved_, record) == record) return;
  const Status written = WriteOwn(directory_, engine::Part::kScrub, record);
  if (!written.ok()) log::warn("cannot store the position of the scrub: {}", written.message());
}

}  // namespace metastore::scrub

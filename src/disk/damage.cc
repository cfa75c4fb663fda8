#include "disk/damage.h"

#include <fcntl.h>
#include <unistd.h>

#include "base/check.h"
#include "base/dry_run.h"
#include "base/last_words.h"
#include "base/log.h"
#include "base/os/files.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "disk/storage.h"

namespace metastore::engine {
namespace {

constexpr size_t kMaxMarkerBytes = 64 << 10;
constexpr useconds_t kRereadDelayUs = 200'000;

}  // namespace

void DropCachedPages(const std::string& path) {
  // Closing any descriptor of RocksDB's lock file would release its lock.
  if (path.ends_with("/LOCK")) return;
  if (const Result<std::vector<std::string>> names = ListDirectory(path); names.ok()) {
    for (const std::string& name : *names) DropCachedPages(path + "/" + name);
  } else if (const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK); fd >= 0) {
    os::Advise(fd, os::Advice::kDropCached);
    ::close(fd);
  }
}

Status ConfirmDamage(const std::string& path, const std::function<Status()>& attempt) {
  Status status = attempt();
  if (status.code() != Code::kCorruption) return status;
  ::usleep(kRereadDelayUs);
  storage::AwaitIfUnavailable();
  do {
    DropCachedPages(path);
    status = attempt();
  } while (status.code() == Code::kCorruption && storage::AwaitIfUnavailable());
  return status;
}

Damage& Damage::OfProcess() {
  // Never destroyed, because RocksDB's threads may report until the process exits.
  static auto* const kDamage = new Damage;
  return *kDamage;
}

std::string Damage::Open(const std::string& data_directory) {
  const MutexLock lock(mutex_);
  directory_ = data_directory;
  if (CheckOwn(directory_, engine::Part::kDamaged).code() == Code::kAlreadyExists) return "";
  const Result<std::string> text =
      ReadSmallFile(PathOf(directory_, engine::Part::kDamaged), kMaxMarkerBytes);
  if (text.code() == Code::kNotFound) return "";
  return text.ok() && !text->empty() ? *text : "the marker is unreadable";
}

void Damage::Report(Part part, const std::string& finding) {
  storage::ExitIfMoved();
  const MutexLock lock(mutex_);
  if (directory_.empty() || Has(part)) return;
  log::error("this node is damaged: {}", finding);
  if (part == kState) WriteMarker(kFoundPrefix + finding);
  if (part != kState) ++log_findings_;
  findings_[part] = finding;
  known_[part] = true;
}

Status Damage::VerifyState(const std::function<Status()>& attempt) {
  std::string state;
  if (const MutexLock lock(mutex_); !directory_.empty()) {
    state = PathOf(directory_, engine::Part::kState);
  }
  Status status = Has(kState) ? attempt() : ConfirmDamage(state, attempt);
  if (status.code() == Code::kCorruption) Report(kState, status.message());
  return status;
}

void Damage::Clear(Part part) {
  const MutexLock lock(mutex_);
  findings_[part].clear();
  known_[part] = false;
  if (part != kState || directory_.empty()) return;
  // The next start verifies a marker that stays, and drops it then.
  const Status removed = RemoveOwn(directory_, engine::Part::kDamaged);
  if (!removed.ok()) log::warn("{}", removed.message());
}

std::string Damage::Finding(Part part) const {
  const MutexLock lock(mutex_);
  return findings_[part];
}

void Damage::Stop(const std::string& failure) {
  // In a dry run, CheckFailed throws, and the real run repeats the read.
  if (!DryRun::active()) {
    const bool is_outage = storage::IsUnavailable();
    const MutexLock lock(mutex_);
    const bool is_suspect = !directory_.empty() && !is_outage;
    if (is_suspect && !Has(kState)) WriteMarker(kFatalPrefix + failure);
    if (const auto restart = restart_.load()) {
      log::error("{}", failure);
      restart();
    }
    if (is_suspect) CheckFailed(__FILE__, __LINE__, failure + kDamageRemedy);
  }
  CheckFailed(__FILE__, __LINE__, failure);
}

void Damage::WriteMarker(const std::string& text) {
  const Status written = WriteOwn(directory_, engine::Part::kDamaged, text + "\n");
  if (written.ok()) return;
  if (storage::MayPass(written.message())) return log::warn("{}", written.message());
  const char* const remedy = written.code() == Code::kAlreadyExists
                                 ? ""
                                 : "; replace its disk, and add it again with an empty directory";
  EndProcess(kExitBadDisk,
             text + ". The node cannot record this (" + written.message() + ")" + remedy);
}

}  // namespace metastore::engine

// identity := "metastore-identity 1\n" "cluster " id "\n" "node " decimal "\n"
//             "disk " hex16 "\n" "run " decimal "\n" "crc32c " hex8 "\n"
//
// Text, because it is what an operator looks at when directories were mixed up. The checksum is
// of the lines before it.
#include "disk/data_directory.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cinttypes>
#include <cstdio>
#include <utility>

#include "base/algorithms/crc32c.h"
#include "base/check.h"
#include "base/os/process.h"
#include "disk/file.h"
#include "disk/restore_mark.h"
#include "disk/volumes.h"

namespace metastore::engine {
namespace {

constexpr int kLockWaitMs = 2000;
constexpr int kLockPollMs = 20;

constexpr size_t kMaxIdentityBytes = 8192;  // more than the longest cluster id and its lines
constexpr size_t kMaxClusterIdBytes = 4096;

// Not the seeded generator: two directories must never draw the same number.
uint64_t DrawUnique() {
  uint64_t random = 0;
  CHECK(os::FillRandom(&random, sizeof random));
  return random;
}

bool ValidClusterId(const std::string& id) {
  return !id.empty() && id.size() <= kMaxClusterIdBytes &&
         id.find_first_of(std::string_view(" \t\r\n\0", 5)) == std::string::npos;
}

Result<std::string> ReadIdentity(const std::string& path, Part part = Part::kIdentity) {
  return ReadSmallFile(PathOf(path, part), kMaxIdentityBytes);
}

bool HasBackupMark(const std::string& path) { return HasOwn(path, Part::kBackupMark); }

bool HasLog(const std::string& path) {
  return ListDirectory(PathOf(path, Part::kLog)).ok() && HasOwn(path, Part::kLogSize);
}

std::string LacksIdentity(const std::string& path) {
  return "data directory " + path + " holds data but no IDENTITY file";
}

}  // namespace

std::string EncodeIdentity(const Identity& identity) {
  const std::string text =
      fmt::format("metastore-identity 1\ncluster {}\nnode {}\ndisk {:016x}\nrun {}\n",
                  identity.cluster_id, identity.node_id, identity.disk_incarnation, identity.run);
  return text + fmt::format("crc32c {:08x}\n", Crc32c(text));
}

Result<Identity> DecodeIdentity(const std::string& text) {
  Identity identity;
  char cluster[kMaxClusterIdBytes + 1];
  if (std::sscanf(text.c_str(),
                  "metastore-identity 1\ncluster %4096s\nnode %" SCNu64 "\ndisk %" SCNx64
                  "\nrun %" SCNu64 "\n",
                  cluster, &identity.node_id, &identity.disk_incarnation, &identity.run) != 4) {
    return Status::Corruption("it is not a valid identity file");
  }
  identity.cluster_id = cluster;
  // Checks the checksum, and that nothing else is in the file.
  if (EncodeIdentity(identity) != text) return Status::Corruption("its checksum does not match");
  return identity;
}

Result<std::unique_ptr<DataDirectory>> DataDirectory::Lock(const std::string& path) {
  std::string lock_path = PathOf(path, Part::kLock);
  int fd = ::open(lock_path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
  if (fd < 0) return ErrnoStatus("open", lock_path, errno);
  std::unique_ptr<DataDirectory> directory(new DataDirectory(path, fd));
  // A node that was killed holds its lock until the kernel has taken its memory apart, and its
  // supervisor may be faster than that.
  for (int waited_ms = 0; ::flock(fd, LOCK_EX | LOCK_NB) != 0; waited_ms += kLockPollMs) {
    if (errno != EWOULDBLOCK) return ErrnoStatus("lock", lock_path, errno);
    if (waited_ms >= kLockWaitMs) {
      return Status(Code::kUnavailable, "data directory " + path +
                                            " is in use by another process; stop that one or "
                                            "choose another --data-dir");
    }
    ::usleep(kLockPollMs * 1000);
  }
  return directory;
}

// Durable before anybody hears of the run.
Status DataDirectory::BeginRun() {
  // Whoever made the directory, a moment ago perhaps, may not have synced its name.
  const std::string parent = path_ + "/..";
  if (::access(PathOf(path_, Part::kLog).c_str(), F_OK) != 0 && ::access(parent.c_str(), R_OK) == 0)
    RETURN_IF_ERROR(SyncDirectory(parent));
  ++identity_.run;
  return WriteOwn(path_, Part::kIdentity, EncodeIdentity(identity_));
}

Result<std::unique_ptr<DataDirectory>> DataDirectory::Open(const std::string& path,
                                                           const std::string& cluster_id,
                                                           uint64_t node_id) {
  CHECK_GT(node_id, 0u);
  if (!cluster_id.empty() && !ValidClusterId(cluster_id)) {
    return Status::InvalidArgument("the cluster id \"" + cluster_id +
                                   "\" must be 1 to 4096 characters without spaces");
  }
  RETURN_IF_ERROR(CreateDirectories(path));
  Result<std::unique_ptr<DataDirectory>> locked = Lock(path);
  if (!locked.ok()) return locked;
  std::unique_ptr<DataDirectory> directory = std::move(*locked);

  Identity& identity = directory->identity_;
  Result<Identity> read = Peek(path);
  if (read.ok()) {
    identity = std::move(*read);
    if (identity.node_id != node_id) {
      return Status::InvalidArgument(
          "data directory " + path + " belongs to node " + std::to_string(identity.node_id) +
          " of cluster " + identity.cluster_id + ", and this is node " + std::to_string(node_id) +
          ". If the directory is a copy, or its node never became a member, give this node an "
          "empty --data-dir. Otherwise correct --id");
    }
    if (!cluster_id.empty() && identity.cluster_id != cluster_id) {
      return Status::InvalidArgument("data directory " + path + " belongs to cluster " +
                                     identity.cluster_id + ", not to cluster " + cluster_id +
                                     "; choose another --data-dir");
    }
  } else if (read.code() == Code::kNotFound) {
    // Without our log it may be another program's directory, which a repair must not move.
    for (const Part part : {Part::kState, Part::kLog}) {
      const Result<bool> is_vacant = IsVacant(path, part);
      RETURN_IF_ERROR(is_vacant.status());
      if (*is_vacant) continue;
      return Status::InvalidArgument(
          LacksIdentity(path) + ". Nothing has been deleted. If " + PathOf(path, part) +
          " belongs to another program, choose another "
          "--data-dir. Otherwise replace this member, or restore a backup");
    }
    if (cluster_id.empty()) return Status::NotFound();
    identity.cluster_id = cluster_id;
    identity.node_id = node_id;
    identity.disk_incarnation = DrawUnique();
  } else {
    return read.status();
  }
  RETURN_IF_ERROR(directory->BeginRun());
  return directory;
}

Result<std::unique_ptr<DataDirectory>> DataDirectory::OpenStopped(const std::string& path) {
  const auto read = [&path] {
    Result<std::string> text = ReadIdentity(path);
    return text.code() == Code::kNotFound ? ReadIdentity(path, Part::kBackupMark) : text;
  };
  RETURN_IF_ERROR(CheckNotRestoring(path));
  RETURN_IF_ERROR(CheckVolumes(path));
  // Before a LOCK is put beside what is no node's.
  if (Result<std::string> text = read(); !text.ok()) return text.status();
  if (HasBackupMark(path) && ReadIdentity(path + "/..").ok()) {
    return Status::InvalidArgument(path +
                                   " is where its node writes the next backup: copy it to another "
                                   "place first");
  }
  Result<std::unique_ptr<DataDirectory>> locked = Lock(path);
  if (!locked.ok()) return locked;
  Result<std::string> text = read();
  if (!text.ok()) return text.status();
  Result<Identity> identity = DecodeIdentity(*text);
  if (!identity.ok()) {
    return Status::Corruption("the identity of " + path +
                              " is damaged: " + identity.status().message());
  }
  (*locked)->identity_ = std::move(*identity);
  (*locked)->is_backup_ = HasBackupMark(path);
  return locked;
}

Status DataDirectory::EnterNewCluster() {
  const std::string suffix = fmt::format("#{:016x}", DrawUnique());
  std::string& cluster = identity_.cluster_id;
  cluster.resize(std::min({cluster.size(), cluster.find('#'), kMaxClusterIdBytes - suffix.size()}));
  cluster += suffix;
  return BeginRun();
}

Status DataDirectory::EndBackup() {
  if (!is_backup_) return Status::Ok();
  RETURN_IF_ERROR(RemoveOwn(path_, Part::kBackupMark));
  return SyncDirectory(path_);
}

Status DataDirectory::MarkBackup(const std::string& path, const std::string& backup) {
  Result<std::string> text = ReadIdentity(path);
  if (!text.ok()) return text.status();
  return WriteOwn(backup, Part::kBackupMark, *text);
}

Result<Identity> DataDirectory::Peek(const std::string& path) {
  RETURN_IF_ERROR(CheckNotRestoring(path));
  // Also one that is half-way to a node's directory.
  if (HasBackupMark(path)) {
    return Status::InvalidArgument(
        path + " is a backup; create a cluster from it first: metaStore new-cluster --data-dir " +
        path);
  }
  // Beside our log, whatever is in this file is a damaged identity.
  if (const Status own = CheckOwn(path, Part::kIdentity);
      own.code() == Code::kAlreadyExists && !HasLog(path)) {
    return Status::InvalidArgument(own.message());
  }
  Result<std::string> text = ReadIdentity(path);
  if (text.code() == Code::kNotFound && HasLog(path)) {
    return Status::Corruption(LacksIdentity(path));
  }
  if (!text.ok()) return text.status();
  Result<Identity> identity = DecodeIdentity(*text);
  if (identity.ok()) return identity;
  return Status::Corruption("the identity file " + PathOf(path, Part::kIdentity) +
                            " is damaged: " + identity.status().message());
}

DataDirectory::~DataDirectory() { ::close(lock_fd_); }

}  // namespace metastore::engine

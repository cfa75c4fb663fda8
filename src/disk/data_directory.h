// DataDirectory: a node's directory on disk, locked against a second process, and the identity
// that ties it to one node of one cluster. layout.h names its files. The lock is an flock, so it
// goes with the process.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/status.h"
#include "disk/layout.h"

namespace metastore::engine {

struct Identity {
  std::string cluster_id;  // no whitespace
  uint64_t node_id = 0;
  // Drawn when the directory was made: the same node id with another one is a wiped disk.
  uint64_t disk_incarnation = 0;
  // How often the directory was opened, this time included. It is on disk before Open returns.
  uint64_t run = 0;
};

// The incarnation of the session of this run. Larger with each run, and another one on another
// disk: a node that comes back under its id after its removal finds the commands of its earlier
// life in the log, and must not answer them.
inline uint64_t SessionOf(const Identity& identity) {
  return (identity.disk_incarnation >> 32 << 20) + identity.run;
}

class DataDirectory {
 public:
  // Creates what is missing. An empty `cluster_id` takes whatever cluster the directory has
  // (kNotFound for a new one). Errors are sentences for an operator:
  // kUnavailable: another process holds it. kInvalidArgument: it belongs to another node or
  // cluster. kCorruption: IDENTITY is damaged, or missing beside a log.
  static Result<std::unique_ptr<DataDirectory>> Open(const std::string& path,
                                                     const std::string& cluster_id,
                                                     uint64_t node_id);
  // What a stopped node has left, or a backup; nothing is changed yet. kNotFound: it is neither.
  static Result<std::unique_ptr<DataDirectory>> OpenStopped(const std::string& path);
  // From now on it belongs to a cluster of its own, whose name no other one has, so that the
  // members it had do not speak to it.
  Status EnterNewCluster();
  // No node starts on a backup before it is made one's directory.
  bool is_backup() const { return is_backup_; }
  Status EndBackup();
  // Says in `backup` whose state it is: a copy of the one in `path`.
  static Status MarkBackup(const std::string& path, const std::string& backup);
  // Whose directory it is, without opening it. kNotFound: nobody's so far.
  static Result<Identity> Peek(const std::string& path);
  ~DataDirectory();
  DataDirectory(const DataDirectory&) = delete;
  DataDirectory& operator=(const DataDirectory&) = delete;

  const std::string& path() const { return path_; }
  const Identity& identity() const { return identity_; }
  bool created() const { return identity_.run == 1; }

 private:
  DataDirectory(std::string path, int lock_fd) : path_(std::move(path)), lock_fd_(lock_fd) {}
  // Waits a little for a process that is ending.
  static Result<std::unique_ptr<DataDirectory>> Lock(const std::string& path);
  Status BeginRun();

  std::string path_;
  int lock_fd_;
  Identity identity_;
  bool is_backup_ = false;
};

std::string EncodeIdentity(const Identity& identity);
Result<Identity> DecodeIdentity(const std::string& text);

}  // namespace metastore::engine

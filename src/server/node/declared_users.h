// DeclaredUsers: brings the users of `user` lines or aclfile into the replicated state.
//
// A node stores only the declarations that changed since it last stored them, which it records in
// its data directory. A restart with an old file therefore cannot undo a later change, such as a
// revoked password. A node that starts empty has no record, so it stores only the lines that the
// cluster cannot have seen. An edit may return to a password that another edit has removed, if this
// node had applied the user's latest edit before it stopped. Otherwise its file may be the older
// one. Any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "acl/revocations.h"
#include "base/mutex.h"
#include "base/status.h"
#include "config/user_lines.h"
#include "replica/replica.h"

namespace metastore::server {

class Config;
class Users;

class DeclaredUsers {
 public:
  enum class Origin : uint8_t { kFounder, kJoined, kRestored };

  // Compares the configuration with the record. Call it before the log gets any entry of this run.
  Status Open(const Config& config, const engine::View& state, bool log_is_empty, Origin origin);

  // Takes each new version of the stored users, and returns those in force on this node: the
  // changes hold from its start, before a quorum has stored them.
  std::vector<commands::User> InForce(std::vector<commands::User> stored,
                                      const commands::Revocations& revoked = {});

  // For a node that has caught up. Submits the changes, again if they time out, and returns true
  // once they are applied. If a rule needs an upgrade of other members, all changes wait for it.
  // io role.
  bool Store(replica::Replica* replica, int64_t now_ns);

  // The users whose lines the cluster overrode at this node's start, and which still differ.
  std::vector<std::string> IgnoredLines(const Users& users);

  // InForce has seen that an ACL LOAD is applied, and RecordLoad is due.
  bool has_unrecorded_load();

  // These three wait for the disk.
  void RecordLoad();
  // ACL LOAD: the commands that replace the users with those of the file. The first replies OK.
  Result<replica::BatchBuilder> Load(const std::string& path, const engine::View& view);
  // ACL SAVE.
  Status Save(const std::string& path, const engine::View& view);

 private:
  //   record := (['?' | '!'] digest ' ' name '\n')*   digest := SHA-256 of the line in ACL LIST, in
  //   hex
  // The '?' marks a line with which the node started empty, until Store has decided on it. The
  // '!' does the same for a start from a backup.
  using Digests = std::map<std::string, std::string>;

  struct Changes {
    std::vector<commands::User> AppliedTo(std::vector<commands::User> users) const;
    bool AreIn(const std::vector<commands::User>& users) const;
    // With `as_edit`, another edit may restore the passwords that these commands remove.
    replica::BatchBuilder Commands(bool as_edit) const;
    // Leaves out the lines that would bring back a revoked password.
    void DropRevoked(const commands::Revocations& revoked);
    // Leaves out the `initial` lines that the cluster may have seen, and overridden since.
    void DropSeen(const std::vector<commands::User>& stored);

    UserLines set;
    std::set<std::string> initial;  // the names in `set` whose lines are from an empty start
    Origin origin = Origin::kFounder;
    commands::Revocations known;    // before this start; empty unless the node has a record
    std::set<std::string> removed;  // never `default`
    Digests record;                 // to be written when they are applied
  };

  // Whether the cluster can store all rules of `at_start_`. Otherwise it logs why not.
  bool CheckVersion(replica::Replica* replica, int64_t now_ns) REQUIRES(mutex_);
  void WriteRecord(const Digests& record) REQUIRES(files_mutex_);

  // Held while waiting for the disk, so an I/O thread takes it only before it serves the cluster.
  Mutex files_mutex_;
  std::string directory_ GUARDED_BY(files_mutex_);
  Digests record_ GUARDED_BY(files_mutex_);
  Mutex mutex_;  // taken after files_mutex_
  std::optional<Digests> unrecorded_ GUARDED_BY(mutex_);
  Digests ignored_ GUARDED_BY(mutex_);
  std::optional<Changes> at_start_ GUARDED_BY(mutex_);
  std::optional<Changes> loading_ GUARDED_BY(mutex_);
  int64_t retry_ns_ GUARDED_BY(mutex_) = 0;
  int64_t submit_at_ns_ GUARDED_BY(mutex_) = 0;
  int64_t check_version_at_ns_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::server

// DeclaredUsers: brings the users of `user` lines or aclfile, and requirepass, into the replicated
// state.
//
// A node stores only the declarations that changed since it last stored them, which it records in
// its data directory. A restart with an old file therefore cannot undo a later change, such as a
// revoked password. An edit may return to a password that another edit has removed, if this node
// had applied the user's latest edit before it stopped. Otherwise its file may be the older one.
// Any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"
#include "server/node/resubmitter.h"
#include "server/node/user_changes.h"

namespace metastore::server {

class Config;
class Server;
class Users;

class DeclaredUsers {
 public:
  // Compares the configuration with the record. Call it before the log gets any entry of this run.
  // The configuration outlives the object. `usual` is the origin of an ordinary restart.
  Status Open(const Config& config, const engine::View& state, bool log_is_empty, bool has_joined,
              Origin usual);
  // It is kMember once a start has stored the declarations. Call it before Store.
  Origin origin();

  // Whether InForce has to see each new version of the stored users.
  bool HasPendingChanges();
  // Returns the users in force on this node: the changes hold from its start, before a quorum has
  // stored them. A node that `lacks_users` has all those of its configuration.
  std::vector<commands::User> InForce(std::vector<commands::User> stored, bool lacks_users,
                                      const engine::View& view, Server& server);

  // For a node that has caught up. Submits the changes, again if they time out, and returns true
  // once they are applied. If a rule needs an upgrade of other members, all changes wait for it.
  // io role.
  bool Store(Server& server);

  // The users whose lines the cluster overrode at this node's start, and which still differ.
  std::vector<std::string> IgnoredLines(const Users& users);

  // InForce has seen that an ACL LOAD is applied, and RecordLoad is due.
  bool has_unrecorded_load();

  // CONFIG REWRITE saves no users, so it must fail if a stand-in's next start would change them.
  Status CheckRewrite(const std::string& requirepass, const engine::View& view) const;

  // These four wait for the disk.
  void RecordLoad();
  // ACL LOAD: the commands that replace the users with those of the file. The first replies OK.
  Result<replica::BatchBuilder> Load(const std::string& path, const std::string& requirepass,
                                     const engine::View& view);
  // ACL SAVE.
  Status Save(const std::string& path, const engine::View& view);
  // CONFIG REWRITE has saved it, so the next start must not take it for an edit.
  void RecordPassword(const std::string& requirepass);

 private:
  //   record := (['?' | '!'] digest ' ' name '\n')*
  // The digest is the SHA-256 of the user's line in ACL LIST, in hex. One line stands for
  // requirepass, and only the records of releases up to 0.8.0 lack it. The '?' marks the lines of
  // an empty start until Store has decided on them, and the '!' those of a start from a backup.
  using Digests = std::map<std::string, std::string>;

  void CompareWithRecord(const Config& config, UserEdits* edits) REQUIRES(files_mutex_);
  UserEdits EditsAt(uint8_t machine_version) const REQUIRES(mutex_);
  // Unless the cluster cannot store them yet. A shard with a copy sends them to shard 0.
  void Submit(Server& server, const UserChanges& changes, const std::vector<commands::User>& stored,
              bool is_copy) REQUIRES(mutex_);
  void ReportIgnored(const std::vector<commands::User>& stored) REQUIRES(mutex_);
  // Keeps the line for requirepass unless `record` has one.
  void WriteRecord(Digests record) REQUIRES(files_mutex_);

  const UserLines* declared_ = nullptr;
  std::string password_hash_;  // of requirepass at the start, or empty
  bool needs_rewrite_check_ = false;

  // Held while waiting for the disk, so an I/O thread takes it only before it serves the cluster.
  Mutex files_mutex_;
  std::string directory_ GUARDED_BY(files_mutex_);
  Digests record_ GUARDED_BY(files_mutex_);
  Digests next_record_ GUARDED_BY(files_mutex_);  // once `at_start_` is stored
  Mutex mutex_;                                   // taken after files_mutex_
  std::optional<UserEdits> at_start_ GUARDED_BY(mutex_);
  // A shard that is cut off from shard 0 can store nothing, so these are in force only on this
  // node.
  std::optional<UserEdits> detached_ GUARDED_BY(mutex_);
  std::optional<UserChanges> loading_ GUARDED_BY(mutex_);
  Digests loaded_record_ GUARDED_BY(mutex_);
  std::optional<Digests> unrecorded_ GUARDED_BY(mutex_);
  Digests ignored_ GUARDED_BY(mutex_);
  Resubmitter resubmitter_ GUARDED_BY(mutex_);
  bool has_asked_for_version_ GUARDED_BY(mutex_) = false;
};

}  // namespace metastore::server

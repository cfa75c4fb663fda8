#include "server/node/declared_users.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <utility>

#include "acl/rule_versions.h"
#include "acl/user_store.h"
#include "base/algorithms/crc32c.h"
#include "base/log.h"
#include "commands/core/command_table.h"
#include "config/config.h"
#include "config/config_file.h"
#include "config/loader.h"
#include "config/text_file.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "machine/shards/copy.h"
#include "server/node/users.h"

namespace metastore::server {
namespace {

using commands::kDefaultUser;
using commands::kEditedLine;
using commands::User;

constexpr char kInitialMark = '?';
constexpr char kRestoredMark = '!';

std::string DigestOf(const User& user) { return commands::HashPassword(user.Describe()); }

std::map<std::string, std::string> DigestsOf(const std::vector<User>& users) {
  std::map<std::string, std::string> digests;
  for (const User& user : users) digests[user.name()] = DigestOf(user);
  return digests;
}

// Versions up to 0.6.0 take this line for the initial digest of an undeclared user, and skip it.
std::string WithChecksum(const std::string& lines) {
  return fmt::format("{}crc32c {:08x}\n{}", kInitialMark, Crc32c(lines), lines);
}

// The lines after the checksum. A record of those versions has none, and starts with a digest.
Result<std::string> ReadRecord(const std::string& directory) {
  const std::string path = engine::PathOf(directory, engine::Part::kDeclaredUsers);
  const Status own = engine::CheckOwn(directory, engine::Part::kDeclaredUsers);
  if (own.code() == Code::kAlreadyExists)
    return Status::Corruption(path + " is damaged or foreign");
  Result<std::string> text = engine::ReadSmallFile(path, kMaxTextFileBytes);
  if (!text.ok() || text->empty()) return text;
  const size_t digest_end = text->find_first_not_of("0123456789abcdef", 1);
  if (digest_end != std::string::npos && digest_end >= DigestOf(User::Default()).size())
    return text;
  std::string lines = text->substr(text->find('\n') + 1);
  if (WithChecksum(lines) != *text) return Status::Corruption(path + " is damaged");
  return lines;
}

Status CheckLimits(const std::vector<User>& users) {
  size_t bytes = 0;
  for (const User& user : users) bytes += user.name().size() + user.Encode().size();
  if (users.size() <= commands::kMaxUsers && bytes <= commands::kMaxUsersBytes) return Status::Ok();
  return Status::InvalidArgument(
      "the cluster would exceed 10000 users or 16 MB of rules; remove some");
}

// A sentence for each rule that the cluster cannot store at that version.
std::string TooNewRules(const UserLines& users, uint8_t machine_version) {
  std::string errors;
  for (const auto& [name, line] : users) {
    for (const std::string& rule : line.rules) {
      const uint8_t needed = commands::MachineVersionOfRule(rule, FindCommandSpec);
      if (needed <= machine_version) continue;
      errors +=
          fmt::format("'{}' of user {} needs state-machine version {}: upgrade all members first; ",
                      rule, name, needed);
    }
  }
  return errors;
}

}  // namespace

std::vector<User> DeclaredUsers::Changes::AppliedTo(std::vector<User> users) const {
  std::erase_if(users, [this](const User& user) {
    return set.contains(user.name()) || removed.contains(user.name());
  });
  for (const auto& [name, line] : set) users.push_back(line.user);
  std::sort(users.begin(), users.end(),
            [](const User& a, const User& b) { return a.name() < b.name(); });
  return users;
}

bool DeclaredUsers::Changes::AreIn(const std::vector<User>& users) const {
  return DigestsOf(AppliedTo(users)) == DigestsOf(users);
}

replica::BatchBuilder DeclaredUsers::Changes::Commands(bool as_edit) const {
  replica::BatchBuilder batch;
  const auto add = [&batch](std::vector<std::string_view> args, const auto& more) {
    args.insert(args.end(), more.begin(), more.end());
    batch.Add(replica::ItemKind::kWrite, /*protocol=*/2, /*db=*/0, args);
  };
  // This changes nothing, and provides the reply of ACL LOAD.
  add({"ACL", "SETUSER"}, std::vector{kDefaultUser});
  if (as_edit) {
    for (const std::string& name : removed) add({"ACL", "SETUSER", kEditedLine}, std::array{name});
    for (const auto& [name, line] : set)
      add({"ACL", "SETUSER", kEditedLine, name, "reset"}, line.rules);
    return batch;
  }
  if (!removed.empty()) add({"ACL", "DELUSER"}, removed);
  for (const auto& [name, line] : set) add({"ACL", "SETUSER", name, "reset"}, line.rules);
  return batch;
}

void DeclaredUsers::Changes::DropRevoked(const commands::Revocations& revoked) {
  std::erase_if(set, [&](const auto& line) {
    const std::string& name = line.first;
    const auto is_revoked = [&](const std::string& hash) {
      return revoked.Contains(name, hash) &&
             (initial.contains(name) || !revoked.MayUndo(name, hash, known));
    };
    if (std::ranges::none_of(line.second.user.password_hashes(), is_revoked)) return false;
    log::warn("the line of user {} is ignored, because it has a revoked password; update the file",
              line.first);
    return true;
  });
}

void DeclaredUsers::Changes::DropSeen(const std::vector<User>& stored) {
  for (const std::string& name : std::exchange(initial, {})) {
    const auto line = set.find(name);
    if (line == set.end()) continue;
    const auto user = std::ranges::find(stored, name, &User::name);
    // Revoked passwords are already left out, so one that the user lacks is new to the cluster. It
    // may be newer than a backup, though, and it is no reason to enable a user again.
    const bool may_change = user == stored.end() || (user->on() && origin != Origin::kRestored);
    const auto is_new = [&](const std::string& hash) {
      return user == stored.end() || std::ranges::count(user->password_hashes(), hash) == 0;
    };
    if (may_change && std::ranges::any_of(line->second.user.password_hashes(), is_new)) continue;
    // A deleted user without a password leaves no trace, so only a founder may create one.
    const bool is_first = user == stored.end() ? origin == Origin::kFounder
                                               : DigestOf(*user) == DigestOf(User::Default());
    if (!is_first) set.erase(line);
  }
}

Status DeclaredUsers::Open(const Config& config, const engine::View& state, bool log_is_empty,
                           Origin origin) {
  const auto settings = config.settings();
  const UserLines& declared = config.loaded().users;
  // Forgetting the file on one command line must not delete the users of the whole cluster.
  if (declared.empty() && config.file().empty() && settings->aclfile.empty()) return Status::Ok();
  const MutexLock files(files_mutex_);
  MutexLock lock(mutex_);
  retry_ns_ = settings->request_timeout_ms * 1'000'000;
  directory_ = settings->data_dir;
  const Result<std::string> text = ReadRecord(directory_);
  if (text.code() == Code::kCorruption) {
    // A wrong record would reset or delete users of the whole cluster.
    log::warn("{}; the declared users count as those of a new member", text.status().message());
    if (!std::exchange(log_is_empty, true)) origin = Origin::kJoined;
  } else if (text.code() != Code::kNotFound) {
    RETURN_IF_ERROR(text.status());
  }
  std::istringstream lines(text.ok() && !log_is_empty ? *text : "");
  Changes changes;
  changes.origin = origin;
  if (text.ok() && !log_is_empty) changes.known = commands::Revocations(state);
  // A backup has no record, and the members that join its cluster share its configuration.
  const bool is_restored =
      log_is_empty ? !settings->restore_from.empty()
                   : !text.ok() && engine::HasOwn(directory_, engine::Part::kNewCluster);
  if (log_is_empty || (is_restored && settings->restore_users == "backup")) {
    Digests initial;
    for (const auto& [name, line] : declared) {
      initial[name] = (is_restored ? kRestoredMark : kInitialMark) + DigestOf(line.user);
    }
    WriteRecord(initial);
  }
  for (std::string digest, name; lines >> digest >> name;) {
    record_[name] = digest;
    if (declared.contains(name) || digest[0] == kInitialMark || digest[0] == kRestoredMark)
      continue;
    if (name == kDefaultUser) {
      log::warn(
          "user default is no longer declared and keeps its rules; declare it to change them");
    } else {
      changes.removed.insert(name);
    }
  }
  for (const auto& [name, line] : declared) {
    changes.record[name] = DigestOf(line.user);
    if (record_[name] != changes.record[name]) changes.set.emplace(name, line);
    const bool is_of_restore = record_[name] == kRestoredMark + changes.record[name];
    if (is_of_restore) changes.origin = Origin::kRestored;
    if (is_of_restore || record_[name] == kInitialMark + changes.record[name]) {
      changes.initial.insert(name);
    }
  }
  if (!record_.empty()) at_start_ = std::move(changes);
  return Status::Ok();
}

std::vector<User> DeclaredUsers::InForce(std::vector<User> stored,
                                         const commands::Revocations& revoked) {
  MutexLock lock(mutex_);
  if (at_start_) at_start_->DropRevoked(revoked);
  if (at_start_) return at_start_->AppliedTo(std::move(stored));
  if (loading_ && loading_->AreIn(stored)) {
    unrecorded_ = std::move(loading_->record);
    ignored_.clear();
    loading_.reset();
  }
  return stored;
}

std::vector<std::string> DeclaredUsers::IgnoredLines(const Users& users) {
  const MutexLock lock(mutex_);
  std::vector<std::string> names;
  for (const auto& [name, digest] : ignored_) {
    const UserRef user = users.Find(name);
    if (user == nullptr || DigestOf(*user) != digest) names.push_back(name);
  }
  return names;
}

bool DeclaredUsers::has_unrecorded_load() {
  const MutexLock lock(mutex_);
  return unrecorded_.has_value();
}

void DeclaredUsers::RecordLoad() {
  const MutexLock files(files_mutex_);
  std::optional<Digests> record;
  {
    const MutexLock lock(mutex_);
    record = std::exchange(unrecorded_, std::nullopt);
  }
  if (record) WriteRecord(*record);
}

bool DeclaredUsers::CheckVersion(replica::Replica* replica, int64_t now_ns) {
  const std::string errors = TooNewRules(at_start_->set, replica->interest().machine_version());
  if (errors.empty()) return true;
  if (now_ns < check_version_at_ns_) return false;
  // The version rises only with an entry, so an idle cluster may support more than it shows.
  if (std::exchange(check_version_at_ns_, now_ns + retry_ns_) != 0) {
    log::warn("cannot store the declared users: {}until then, this node serves no data", errors);
  }
  replica::BatchBuilder nothing;
  nothing.Add(replica::ItemKind::kExpire, /*protocol=*/2, /*db=*/0, {});
  replica->Submit(replica::kNoLane, /*ticket=*/0, nothing.Take(), 1);
  return false;
}

bool DeclaredUsers::Store(replica::Replica* replica, int64_t now_ns) {
  const MutexLock files(files_mutex_);
  MutexLock lock(mutex_);
  if (!at_start_) return true;
  const std::unique_ptr<engine::View> view = replica->NewView();
  at_start_->DropRevoked(commands::Revocations(*view));
  const std::vector<User> stored = commands::AllUsers(*view, FindCommandSpec);
  at_start_->DropSeen(stored);
  if (shards::CopyRoleOf(*view) == shards::CopyRole::kCopy) {
    if (!at_start_->AreIn(stored)) {
      log::warn("the declared users have no effect, because this shard copies those of shard 0");
    }
  } else if (!at_start_->AreIn(stored)) {
    if (now_ns < submit_at_ns_ || !CheckVersion(replica, now_ns)) return false;
    submit_at_ns_ = now_ns + retry_ns_;
    if (const Status fits = CheckLimits(at_start_->AppliedTo(stored)); !fits.ok()) {
      log::critical("cannot store the declared users: {}", fits.message());
      std::_Exit(1);
    }
    log::info("storing {} declared users and deleting {}", at_start_->set.size(),
              at_start_->removed.size());
    replica::BatchBuilder batch =
        at_start_->Commands(replica->interest().machine_version() >= engine::kEditedLines);
    const uint32_t count = batch.count();
    replica->Submit(replica::kNoLane, /*ticket=*/0, batch.Take(), count);
    return false;
  }
  Digests digests = DigestsOf(stored);
  for (const auto& [name, digest] : at_start_->record) {
    if (digests[name] == digest) continue;
    ignored_[name] = digest;
    log::warn(
        "user {} was changed in the cluster, which overrides its declaration; update the file",
        name);
  }
  WriteRecord(at_start_->record);
  at_start_.reset();
  // Drops the cached result of InForce, whose declared users lack their stored ids.
  replica->interest().UsersChanged();
  return true;
}

Result<replica::BatchBuilder> DeclaredUsers::Load(const std::string& path,
                                                  const engine::View& view) {
  Changes changes;
  std::string errors;
  for (const std::string& error : ReadAclFile(path, &changes.set)) errors += error + "; ";
  errors += TooNewRules(changes.set, engine::ReadEntrySettings(view).machine_version);
  if (!errors.empty()) return Status::InvalidArgument(errors + "no user was changed");
  const std::vector<User> stored = commands::AllUsers(view, FindCommandSpec);
  for (const User& user : stored) {
    if (user.name() != kDefaultUser && !changes.set.contains(user.name()))
      changes.removed.insert(user.name());
  }
  RETURN_IF_ERROR(CheckLimits(changes.AppliedTo(stored)));
  for (const auto& [name, line] : changes.set) changes.record[name] = DigestOf(line.user);
  RecordLoad();
  const MutexLock files(files_mutex_);
  MutexLock lock(mutex_);
  // Users that this node has stored may be missing from a view that lags.
  for (const auto& [name, digest] : record_) {
    if (name != kDefaultUser && !changes.set.contains(name)) changes.removed.insert(name);
  }
  loading_ = std::move(changes);
  return loading_->Commands(/*as_edit=*/false);
}

Status DeclaredUsers::Save(const std::string& path, const engine::View& view) {
  const std::vector<User> users = commands::AllUsers(view, FindCommandSpec);
  std::string text;
  for (const User& user : users) text += user.Describe() + '\n';
  if (users.size() > kMaxDeclaredUsers || text.size() > kMaxTextFileBytes ||
      users[0].name().empty()) {
    return Status::InvalidArgument(
        "the file holds at most 1000 users and 4 MB, and no user without a name");
  }
  std::error_code error;
  const std::string target = std::filesystem::canonical(path, error);
  const MutexLock files(files_mutex_);
  RETURN_IF_ERROR(ReplaceFile(error ? path : target, text));
  {
    const MutexLock lock(mutex_);
    loading_.reset();
    unrecorded_.reset();
    ignored_.clear();
  }
  WriteRecord(DigestsOf(users));
  return Status::Ok();
}

void DeclaredUsers::WriteRecord(const Digests& record) {
  if (record == record_) return;
  std::string text;
  for (const auto& [name, digest] : record) text += fmt::format("{} {}\n", digest, name);
  const Status written =
      engine::WriteOwn(directory_, engine::Part::kDeclaredUsers, WithChecksum(text));
  if (written.ok()) {
    record_ = record;
  } else {
    log::warn("the next start will store the declared users again: {}", written.message());
  }
}

}  // namespace metastore::server

#include "server/node/declared_users.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <utility>

#include "acl/rule_versions.h"
#include "acl/user_store.h"
#include "base/algorithms/crc32c.h"
#include "base/log.h"
#include "base/text/encodings.h"
#include "base/text/text_file.h"
#include "commands/core/command_table.h"
#include "config/config.h"
#include "config/config_file.h"
#include "config/loader.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "machine/shards/copy.h"
#include "server/node/shard_forwarding.h"
#include "server/node/users.h"

namespace metastore::server {
namespace {

using commands::kDefaultUser;
using commands::User;

constexpr char kInitialMark = '?';
constexpr char kRestoredMark = '!';
constexpr char kPasswordLine[] = "metastore:requirepass";

std::string DigestOf(const User& user) { return commands::HashPassword(user.Describe()); }

std::string HashUnlessEmpty(const std::string& password) {
  return password.empty() ? "" : commands::HashPassword(password);
}

std::string DigestOfPassword(const std::string& hash) {
  return commands::HashPassword("requirepass " + hash);
}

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
std::string TooNewRules(const UserChanges& changes, uint8_t machine_version) {
  std::string errors;
  for (const auto& [name, rules] : changes.rules) {
    for (const std::string& rule : rules) {
      const uint8_t needed = commands::MachineVersionOfRule(rule, FindCommandSpec);
      if (needed <= machine_version) continue;
      errors +=
          fmt::format("'{}' of user {} needs state-machine version {}: upgrade all members first; ",
                      rule, name, needed);
    }
  }
  return errors;
}

void DeclareAll(const UserLines& lines, UserEdits* edits) {
  edits->lines = lines;
  if (!edits->password_hash.empty()) edits->password = UserEdits::Password::kReplaced;
}

}  // namespace

Status DeclaredUsers::Open(const Config& config, const engine::View& state, bool log_is_empty,
                           bool has_joined, Origin usual) {
  const auto settings = config.settings();
  declared_ = &config.loaded().users;
  password_hash_ = HashUnlessEmpty(settings->requirepass);
  const MutexLock files(files_mutex_);
  const MutexLock lock(mutex_);
  directory_ = settings->data_dir;
  const Result<std::string> text = ReadRecord(directory_);
  const bool is_damaged = text.code() == Code::kCorruption;
  if (!is_damaged && text.code() != Code::kNotFound) RETURN_IF_ERROR(text.status());
  std::istringstream lines(text.ok() && !log_is_empty ? *text : "");
  for (std::string digest, name; lines >> digest >> name;) record_[name] = digest;

  UserEdits edits = {.password_hash = password_hash_};
  const char mark = record_.empty() ? '\0' : record_.begin()->second[0];
  // A backup has no record.
  const bool is_restored = !text.ok() && engine::HasOwn(directory_, engine::Part::kNewCluster);
  if (log_is_empty || mark == kInitialMark) {
    edits.origin = has_joined ? Origin::kJoined : Origin::kFounder;
  } else if (is_damaged) {
    // A wrong record would reset or delete users of the whole cluster.
    log::warn("{}; this node's configuration counts as that of a new member",
              text.status().message());
    edits.origin = Origin::kJoined;
  } else if (is_restored || mark == kRestoredMark) {
    if (settings->restore_users == "backup") edits.origin = Origin::kRestored;
    edits.password = UserEdits::Password::kReplaced;
  } else if (text.ok()) {
    edits.known = commands::Revocations(state);
  }

  next_record_[kPasswordLine] = DigestOfPassword(password_hash_);
  for (const auto& [name, line] : *declared_) next_record_[name] = DigestOf(line.user);
  if (edits.origin != Origin::kMember) {
    Digests marked = next_record_;
    for (auto& [name, digest] : marked) {
      digest.insert(0, 1, edits.origin == Origin::kRestored ? kRestoredMark : kInitialMark);
    }
    WriteRecord(marked);
  }
  const bool is_ordinary =
      edits.origin == Origin::kMember && record_.contains(kPasswordLine) && mark != kRestoredMark;
  if (is_ordinary && usual == Origin::kRepaired) {
    next_record_ = record_;
  } else {
    CompareWithRecord(config, &edits);
  }
  if (is_ordinary) edits.origin = usual;
  if (edits.origin == Origin::kStandIn) DeclareAll(*declared_, &edits);
  needs_rewrite_check_ = usual == Origin::kStandIn && settings->aclfile.empty();
  at_start_ = std::move(edits);
  return Status::Ok();
}

void DeclaredUsers::CompareWithRecord(const Config& config, UserEdits* edits) {
  const auto has_changed = [&](const std::string& name) REQUIRES(files_mutex_) {
    return !record_.contains(name) || record_.at(name) != next_record_.at(name);
  };
  for (const auto& [name, line] : *declared_) {
    if (has_changed(name)) edits->lines.emplace(name, line);
  }
  if (edits->password == UserEdits::Password::kUnchanged && has_changed(kPasswordLine)) {
    // Founders, and members of 0.8.0, may each have a password of their own.
    const bool is_edit = edits->origin == Origin::kMember && record_.contains(kPasswordLine);
    edits->password = is_edit ? UserEdits::Password::kReplaced : UserEdits::Password::kAdded;
    if (is_edit && password_hash_.empty()) {
      log::warn(
          "requirepass is no longer set, and the cluster keeps its password; to remove that, "
          "run CONFIG SET requirepass \"\"");
    }
  }
  // Forgetting the file on one command line must not delete the users of the whole cluster.
  const bool has_file =
      !declared_->empty() || !config.file().empty() || !config.settings()->aclfile.empty();
  for (const auto& [name, digest] : record_) {
    if (digest[0] == kInitialMark || digest[0] == kRestoredMark || name == kPasswordLine) continue;
    if (!has_file) {
      next_record_[name] = digest;
    } else if (name == kDefaultUser && !declared_->contains(name)) {
      log::warn(
          "user default is no longer declared and keeps its rules; declare it to change them");
    } else if (!declared_->contains(name)) {
      edits->removed.insert(name);
    }
  }
}

Origin DeclaredUsers::origin() {
  const MutexLock lock(mutex_);
  return at_start_ ? at_start_->origin : Origin::kMember;
}

bool DeclaredUsers::HasPendingChanges() {
  const MutexLock lock(mutex_);
  return at_start_ || loading_ || detached_;
}

UserEdits DeclaredUsers::EditsAt(uint8_t machine_version) const {
  UserEdits edits = *at_start_;
  // Until the upgrade is finished, the other members may have their password only in their files.
  if (edits.origin == Origin::kJoined && machine_version >= engine::kOneConfiguration) {
    edits.password = UserEdits::Password::kUnchanged;
  }
  return edits;
}

std::vector<User> DeclaredUsers::InForce(std::vector<User> stored, bool lacks_users,
                                         const engine::View& view, Server& server) {
  const MutexLock lock(mutex_);
  if (loading_ && loading_->AreIn(stored)) {
    unrecorded_ = std::move(loaded_record_);
    ignored_.clear();
    loading_.reset();
  }
  UserEdits edits = {.origin = Origin::kFounder, .password = UserEdits::Password::kAdded};
  const commands::Revocations revoked(view);
  if (lacks_users) {
    edits.lines = *declared_;
    if (!revoked.Contains(kDefaultUser, password_hash_)) edits.password_hash = password_hash_;
  } else if (at_start_) {
    edits = EditsAt(server.replica().interest().machine_version());
  } else if (detached_ && ShardForwarding::Of(server) == nullptr) {
    edits = *detached_;
  } else {
    detached_.reset();
  }
  const UserChanges changes = PlanChanges(edits, stored, revoked);
  return changes.AppliedTo(std::move(stored));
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

Status DeclaredUsers::CheckRewrite(const std::string& requirepass, const engine::View& view) const {
  if (!needs_rewrite_check_) return Status::Ok();
  UserEdits edits = {.origin = Origin::kStandIn, .password_hash = HashUnlessEmpty(requirepass)};
  DeclareAll(*declared_, &edits);
  const std::vector<User> stored = commands::AllUsers(view, FindCommandSpec);
  if (PlanChanges(edits, stored, {}).AreIn(stored)) return Status::Ok();
  return {Code::kReply,
          "ERR CONFIG REWRITE cannot save what ACL commands have changed, and the next start would "
          "undo it; edit the file's users and requirepass, or use aclfile with ACL SAVE"};
}

void DeclaredUsers::RecordPassword(const std::string& requirepass) {
  const MutexLock files(files_mutex_);
  if (const MutexLock lock(mutex_); at_start_) return;  // CONFIG SET cannot have changed it yet
  Digests record = record_;
  record[kPasswordLine] = DigestOfPassword(HashUnlessEmpty(requirepass));
  WriteRecord(record);
}

void DeclaredUsers::Submit(Server& server, const UserChanges& changes,
                           const std::vector<User>& stored, bool is_copy) {
  const uint8_t version = server.replica().interest().machine_version();
  if (const std::string errors = TooNewRules(changes, version); !errors.empty()) {
    if (resubmitter_.SubmitNothing(server) && std::exchange(has_asked_for_version_, true)) {
      log::warn("cannot store the declared users: {}until then, this node serves no data", errors);
    }
    return;
  }
  replica::BatchBuilder batch = changes.Commands(/*as_edit=*/true);
  const uint32_t count = batch.count();
  std::string items = batch.Take();
  if (!resubmitter_.IsDue(server, items)) return;
  if (const Status fits = CheckLimits(changes.AppliedTo(stored)); !fits.ok()) {
    log::critical("cannot store the declared users: {}", fits.message());
    std::_Exit(1);
  }
  log::info("storing {} declared users and deleting {}", changes.rules.size(),
            changes.removed.size());
  if (ShardForwarding* const shards = is_copy ? ShardForwarding::Of(server) : nullptr) {
    return shards->ForwardUserChanges(std::move(items))(server.replica(), replica::kNoLane, 0);
  }
  server.replica().Submit(replica::kNoLane, /*ticket=*/0, std::move(items), count);
}

bool DeclaredUsers::Store(Server& server) {
  const MutexLock files(files_mutex_);
  const MutexLock lock(mutex_);
  if (!at_start_) return true;
  const std::unique_ptr<engine::View> view = server.replica().NewView();
  const commands::Revocations revoked(*view);
  const std::vector<User> stored = commands::AllUsers(*view, FindCommandSpec);
  UserEdits edits = EditsAt(server.replica().interest().machine_version());
  const bool is_copy = shards::CopyRoleOf(*view) == shards::CopyRole::kCopy;
  if (is_copy) {
    // Only the files of shard 0 count, but neither an upgrade nor a restore may open this shard.
    edits.removed.clear();
    if (edits.origin != Origin::kRestored) edits.lines.clear();
    if (ShardForwarding::Of(server) == nullptr) detached_ = std::exchange(edits, {});
    if (edits.password != UserEdits::Password::kAdded) edits = {};
  }
  if (const UserChanges changes = PlanChanges(edits, stored, revoked); !changes.AreIn(stored)) {
    Submit(server, changes, stored, is_copy);
    return false;
  }
  ReportIgnored(detached_ ? PlanChanges(*detached_, stored, revoked).AppliedTo(stored) : stored);
  if (!detached_) WriteRecord(next_record_);
  at_start_.reset();
  // Drops the cached result of InForce, whose declared users lack their stored ids.
  server.replica().interest().UsersChanged();
  return true;
}

void DeclaredUsers::ReportIgnored(const std::vector<User>& stored) {
  for (const auto& [name, line] : *declared_) {
    const User* const user = FindByName(stored, name);
    const std::string digest = user == nullptr ? "" : DigestOf(*user);
    User declared = line.user;
    if (digest == DigestOf(declared)) continue;
    if (name == kDefaultUser && !password_hash_.empty()) declared.AddPassword(password_hash_);
    if (digest == DigestOf(declared)) continue;
    ignored_[name] = DigestOf(declared);
    log::warn(
        "the line of user {} is not applied, because the cluster overrides it; update the file",
        name);
  }
  const std::vector<std::string>& hashes = FindByName(stored, kDefaultUser)->password_hashes();
  if (password_hash_.empty() || std::ranges::count(hashes, password_hash_) > 0) return;
  log::warn(
      "requirepass of this node's configuration is not applied: the cluster has {}; use CONFIG "
      "SET, or update the configuration",
      FindByName(stored, kDefaultUser)->no_password() ? "no password" : "other passwords");
}

Result<replica::BatchBuilder> DeclaredUsers::Load(const std::string& path,
                                                  const std::string& requirepass,
                                                  const engine::View& view) {
  UserLines lines;
  std::string errors;
  for (const std::string& error : ReadAclFile(path, &lines)) errors += error + "; ";
  const std::vector<User> stored = commands::AllUsers(view, FindCommandSpec);
  RecordLoad();
  const MutexLock files(files_mutex_);
  UserChanges changes;
  Digests record;
  for (const auto& [name, line] : lines) {
    changes.Replace(line);
    record[name] = DigestOf(line.user);
    // The password may come from CONFIG SET on another node, and only an edit asks to remove it.
    const bool is_edited = !record_.contains(name) || record_.at(name) != record[name];
    if (name != kDefaultUser ||
        (requirepass.empty() && (is_edited || !line.user.password_hashes().empty())))
      continue;
    changes.KeepPassword(line, *FindByName(stored, name), commands::HashPassword(requirepass));
  }
  errors += TooNewRules(changes, engine::ReadEntrySettings(view).machine_version);
  if (!errors.empty()) return Status::InvalidArgument(errors + "no user was changed");
  const auto remove_unless_kept = [&](const std::string& name) {
    if (name != kDefaultUser && !lines.contains(name)) changes.removed.insert(name);
  };
  for (const User& user : stored) remove_unless_kept(user.name());
  RETURN_IF_ERROR(CheckLimits(changes.AppliedTo(stored)));
  const MutexLock lock(mutex_);
  // Users that this node has stored may be missing from a view that lags.
  for (const auto& [name, digest] : record_) {
    if (name != kPasswordLine) remove_unless_kept(name);
  }
  loaded_record_ = std::move(record);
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
  if (!IsUtf8(text)) {
    return Status::InvalidArgument("the file holds only names and patterns that are UTF-8");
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

void DeclaredUsers::WriteRecord(Digests record) {
  if (const auto line = record_.find(kPasswordLine); line != record_.end()) record.insert(*line);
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

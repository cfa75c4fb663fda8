// `metaStore rotate` replaces a credential on a running cluster. Both values work for a while, and
// a run that was stopped can be repeated with the same file.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <thread>

#include "acl/user.h"
#include "base/parse.h"
#include "cli/doctor/survey.h"
#include "cli/init/bundle.h"
#include "cli/subcommands/server_flags.h"
#include "cli/subcommands/table.h"
#include "client/client.h"
#include "disk/stream_files.h"
#include "server/node/peer_secrets.h"

namespace metastore::cli {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore rotate password|cluster-secret FILE [options]\n"
    "\n"
    "Replaces a user's password, or the secret of the peers, on all nodes of all shards and in\n"
    "their configuration files. The new value is in FILE, which is created if it does not exist.\n"
    "If this command is stopped, run it again with the same FILE.\n";
constexpr uint64_t kMaxOverlapS = uint64_t{365} * 86400;

struct Rotation {
  bool is_password = false;
  std::string path;
  std::string value;
  std::string user = "default";
  uint64_t overlap_s = 60;
  std::string bundle;
};

using Members = std::vector<doctor::Node>;

Status LoadOrMake(const std::string& path, std::string* value) {
  if (::access(path.c_str(), F_OK) != 0) {
    RETURN_IF_ERROR(init::MakeSecret(value));
    OutputFile file;
    RETURN_IF_ERROR(file.Open(path));
    RETURN_IF_ERROR(file.Write(*value + "\n"));
    return file.Commit();
  }
  RETURN_IF_ERROR(ReadPassword(path, value));
  const auto is_plain = [](char c) {
    return c > ' ' && c <= '~' && std::string_view("\"'\\,#").find(c) == std::string_view::npos;
  };
  if (!value->empty() && *value != "none" && std::ranges::all_of(*value, is_plain))
    return Status::Ok();
  return Status::InvalidArgument(
      path + " must hold printable ASCII without spaces, quotes, backslashes, commas or #");
}

Result<resp::Value> Ask(const client::Endpoint& node, client::Client::ArgList command) {
  const Result<std::unique_ptr<client::Client>> connection = client::Client::Connect(node);
  RETURN_IF_ERROR(connection.status());
  Result<resp::Value> reply = (*connection)->Call(command);
  if (reply.ok()) return reply;
  return Status(reply.code(), node.Name() + ": " + reply.status().message());
}

Status Run(const client::Endpoint& node, client::Client::ArgList command) {
  return Ask(node, command).status();
}

Status UpdateBundle(const Rotation& rotation, bool* changed = nullptr) {
  if (rotation.bundle.empty()) return Status::Ok();
  return rotation.is_password
             ? init::UpdatePassword(rotation.bundle, rotation.user, rotation.value, changed)
             : init::UpdateBundle(rotation.bundle, "cluster-secret", rotation.value, changed);
}

// For a cluster that already has only the new value.
Status UpdateOnlyBundle(const Rotation& rotation) {
  bool changed = false;
  RETURN_IF_ERROR(UpdateBundle(rotation, &changed));
  if (!changed) {
    return Status::InvalidArgument(
        "nothing was rotated, because " + rotation.path +
        " holds the value that is already in use; to get a new one, delete that file");
  }
  PrintLine("The nodes already had this value. Only " + rotation.bundle + " was updated.");
  return Status::Ok();
}

// A node that missed a step, or that forgot it at its next start, would be locked out.
Result<Members> FindAllMembers(const client::Endpoint& first) {
  Result<Members> members = doctor::Survey(first);
  RETURN_IF_ERROR(members.status());
  for (const doctor::Node& member : *members) {
    if (member.error.empty()) continue;
    return Status::IoError(fmt::format("node {} is needed: {}", member.id, member.error));
  }
  return members;
}

Status SetAndSave(const doctor::Node& member, std::string_view option, std::string_view value) {
  RETURN_IF_ERROR(Run(member.endpoint, {"CONFIG", "SET", option, value}));
  return Run(member.endpoint, {"CONFIG", "REWRITE"});
}

// It comes before the nodes drop the old secrets, because a later run would not know them.
Status RevokeOldSecrets(const Members& members, const std::string& kept) {
  std::set<std::string> old;
  for (const doctor::Node& member : members) {
    for (const std::string& secret : SplitAtAny(member.Option("cluster-secret"), " ")) {
      if (secret != kept && secret != "none") old.insert(">" + secret);
    }
  }
  const client::Endpoint& node = members.front().endpoint;
  for (const std::string& rule : old) {
    RETURN_IF_ERROR(Run(node, {"ACL", "SETUSER", server::kPeerSecretUser, rule}));
  }
  return Run(node, {"ACL", "DELUSER", server::kPeerSecretUser});
}

Status RotateClusterSecret(const Members& members, const Rotation& rotation) {
  for (const doctor::Node& member : members) {
    if (member.Number("cluster_secret_from_file") == 0) {
      return Status::InvalidArgument(fmt::format(
          "{} does not take cluster-secret from a configuration file; rotate it with restarts",
          member.address));
    }
    RETURN_IF_ERROR(Run(member.endpoint, {"CONFIG", "REWRITE"}));
  }
  const auto is_done = [&rotation](const doctor::Node& member) {
    return member.Option("cluster-secret") == rotation.value;
  };
  if (std::ranges::all_of(members, is_done)) return UpdateOnlyBundle(rotation);
  for (const doctor::Node& member : members) {
    const std::string old = member.Option("cluster-secret");
    if (std::ranges::count(SplitAtAny(old, " "), rotation.value) > 0) continue;
    RETURN_IF_ERROR(SetAndSave(member, "cluster-secret", old + " " + rotation.value));
  }
  RETURN_IF_ERROR(UpdateBundle(rotation));
  RETURN_IF_ERROR(RevokeOldSecrets(members, rotation.value));
  for (const doctor::Node& member : members) {
    RETURN_IF_ERROR(SetAndSave(member, "cluster-secret", rotation.value));
  }
  PrintLine(fmt::format("All {} nodes accept only the new secret.", members.size()));
  return Status::Ok();
}

// Whether the new password is the user's only one on this node. Fails if there is none to replace.
Result<bool> HasOnlyNewPassword(const doctor::Node& member, const Rotation& rotation) {
  constexpr size_t kFlags = 1, kPasswords = 3;
  const Result<resp::Value> user = Ask(member.endpoint, {"ACL", "GETUSER", rotation.user});
  RETURN_IF_ERROR(user.status());
  if (user->children.size() <= kPasswords)
    return Status::InvalidArgument("there is no user " + rotation.user);
  if (std::ranges::count(user->children[kFlags].children, "nopass", &resp::Value::text) > 0) {
    return Status::InvalidArgument(fmt::format(
        "{} needs no password on {}, and a first one would lock out its clients at once; "
        "set it with ACL SETUSER when they are ready",
        rotation.user, member.address));
  }
  const std::vector<resp::Value>& hashes = user->children[kPasswords].children;
  return hashes.size() == 1 && hashes[0].text == commands::HashPassword(rotation.value);
}

// field := "stored_login" number ':' user ' ' the server that logs in as that user
void NameStoredLogins(const doctor::Node& member, const std::string& user) {
  for (const auto& [field, login] : member.fields) {
    if (!field.starts_with("stored_login") || !login.starts_with(user + " ")) continue;
    PrintLine("Set masterauth to the new password on" + login.substr(user.size()) +
              ", and save that, or it stops at its next reconnection.");
  }
}

Status RotatePassword(Members members, const Rotation& rotation) {
  const client::Endpoint first = members.front().endpoint;
  const bool is_default = rotation.user == commands::kDefaultUser;
  // Subcommands and an emptied node log in with the requirepass of their node's file.
  const auto has_requirepass = [is_default](const doctor::Node& member) {
    return is_default && member.Number("has_requirepass") != 0;
  };
  bool is_done = true;
  for (const doctor::Node& member : members) {
    const Result<bool> has_only_new = HasOnlyNewPassword(member, rotation);
    RETURN_IF_ERROR(has_only_new.status());
    is_done &= *has_only_new &&
               (!has_requirepass(member) || member.Option("requirepass") == rotation.value);
  }
  if (is_done) return UpdateOnlyBundle(rotation);
  const std::string added = ">" + rotation.value;
  RETURN_IF_ERROR(Run(first, {"ACL", "SETUSER", rotation.user, added}));
  PrintLine(fmt::format("Both passwords of {} work. The old one ends in {} s.", rotation.user,
                        rotation.overlap_s));
  NameStoredLogins(members.front(), rotation.user);
  std::fflush(stdout);
  std::this_thread::sleep_for(std::chrono::seconds(std::min(rotation.overlap_s, kMaxOverlapS)));

  const bool is_own = first.user == rotation.user || (first.user.empty() && is_default);
  RETURN_IF_ERROR(UpdateBundle(rotation));
  // Each node replies when it has applied the change.
  for (doctor::Node& member : members) {
    if (is_own) member.endpoint.password = rotation.value;
    RETURN_IF_ERROR(Run(member.endpoint, {"ACL", "SETUSER", rotation.user, "resetpass", added}));
    if (!has_requirepass(member)) continue;
    const Status saved = SetAndSave(member, "requirepass", rotation.value);
    if (!saved.ok()) PrintNote("Update requirepass in the options of " + saved.message());
  }
  PrintLine(fmt::format("Only the new password of {} works. Open connections stay logged in.",
                        rotation.user));
  return Status::Ok();
}

int RunRotate(CommandLine* line) {
  Rotation rotation;
  std::string kind;
  line->Add("--for USER", Into(&rotation.user),
            "the user whose password changes, if not \"default\"");
  line->Add("--overlap SECONDS", Into(&rotation.overlap_s),
            "how long both passwords work, for the applications to switch (60)");
  line->Add("--bundle DIR", Into(&rotation.bundle), "also update the directory that init wrote");
  const ServerFlags server(line);
  line->AddOperand(&kind);
  line->AddPathOperand(&rotation.path);
  if (const auto exit_code = line->Parse()) return *exit_code;
  rotation.is_password = kind == "password";
  if ((!rotation.is_password && kind != "cluster-secret") || rotation.path.empty()) {
    return line->Refuse("give password or cluster-secret, and a file for the new value");
  }
  Result<client::Endpoint> first = server.ResolveOrLocal();
  if (!first.ok()) return line->Refuse(first.status().message());
  first->tls.accepts_expired = false;
  if (const Status loaded = LoadOrMake(rotation.path, &rotation.value); !loaded.ok())
    return line->Finish(loaded);
  // An earlier run may have revoked the password with which this one was started.
  if (rotation.is_password && !Run(*first, {"PING"}).ok()) {
    client::Endpoint renewed = *first;
    renewed.password = rotation.value;
    if (Run(renewed, {"PING"}).ok()) *first = renewed;
  }
  const Result<Members> members = FindAllMembers(*first);
  if (!members.ok()) return line->Finish(members.status());
  return line->Finish(rotation.is_password ? RotatePassword(*members, rotation)
                                           : RotateClusterSecret(*members, rotation));
}

}  // namespace

const Subcommand kRotate = {"rotate", "replaces a password or the cluster secret without downtime",
                            kUsage, RunRotate};

}  // namespace metastore::cli

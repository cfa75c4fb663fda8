// `metaStore rotate` replaces a credential on a running cluster. Both values work for a while, and
// a run that was stopped can be repeated with the same file.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <thread>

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

Status Run(const client::Endpoint& node, client::Client::ArgList command) {
  const Result<std::unique_ptr<client::Client>> connection = client::Client::Connect(node);
  RETURN_IF_ERROR(connection.status());
  const Status status = (*connection)->Call(command).status();
  return status.ok() ? status : Status(status.code(), node.Name() + ": " + status.message());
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
  for (const doctor::Node& member : members) {
    const std::string old = member.Option("cluster-secret");
    if (std::ranges::count(SplitAtAny(old, " "), rotation.value) > 0) continue;
    RETURN_IF_ERROR(SetAndSave(member, "cluster-secret", old + " " + rotation.value));
  }
  if (!rotation.bundle.empty())
    RETURN_IF_ERROR(init::UpdateBundle(rotation.bundle, "cluster-secret", rotation.value));
  RETURN_IF_ERROR(RevokeOldSecrets(members, rotation.value));
  for (const doctor::Node& member : members) {
    RETURN_IF_ERROR(SetAndSave(member, "cluster-secret", rotation.value));
  }
  PrintLine(fmt::format("All {} nodes accept only the new secret.", members.size()));
  return Status::Ok();
}

Status RotatePassword(Members members, const Rotation& rotation) {
  const client::Endpoint first = members.front().endpoint;
  const Result<std::unique_ptr<client::Client>> node = client::Client::Connect(first);
  RETURN_IF_ERROR(node.status());
  const Result<resp::Value> known = (*node)->Call({"ACL", "GETUSER", rotation.user});
  RETURN_IF_ERROR(known.status());
  if (known->children.empty()) return Status::InvalidArgument("there is no user " + rotation.user);
  const std::string added = ">" + rotation.value;
  RETURN_IF_ERROR((*node)->Call({"ACL", "SETUSER", rotation.user, added}).status());
  PrintLine(fmt::format("Both passwords of {} work. The old one ends in {} s.", rotation.user,
                        rotation.overlap_s));
  std::fflush(stdout);
  std::this_thread::sleep_for(std::chrono::seconds(std::min(rotation.overlap_s, kMaxOverlapS)));

  const bool is_default = rotation.user == "default";
  const bool is_own = first.user == rotation.user || (first.user.empty() && is_default);
  if (is_default && !rotation.bundle.empty())
    RETURN_IF_ERROR(init::UpdateBundle(rotation.bundle, "requirepass", rotation.value));
  // Each node revokes its own requirepass too.
  for (doctor::Node& member : members) {
    if (is_own) member.endpoint.password = rotation.value;
    RETURN_IF_ERROR(Run(member.endpoint, {"ACL", "SETUSER", rotation.user, "resetpass", added}));
    if (!is_default || member.Option("requirepass").empty()) continue;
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
  std::string path;
  line->Add("--for USER", Into(&rotation.user), "whose password it is (default)");
  line->Add("--overlap SECONDS", Into(&rotation.overlap_s),
            "how long both passwords work, for the applications to switch (60)");
  line->Add("--bundle DIR", Into(&rotation.bundle), "also update the directory that init wrote");
  const ServerFlags server(line);
  line->AddOperand(&kind);
  line->AddPathOperand(&path);
  if (const auto exit_code = line->Parse()) return *exit_code;
  if ((kind != "password" && kind != "cluster-secret") || path.empty()) {
    return line->Refuse("give password or cluster-secret, and a file for the new value");
  }
  Result<client::Endpoint> first = server.ResolveOrLocal();
  if (!first.ok()) return line->Refuse(first.status().message());
  first->tls.accepts_expired = false;
  if (const Status loaded = LoadOrMake(path, &rotation.value); !loaded.ok())
    return line->Finish(loaded);
  // An earlier run may have revoked the password with which this one was started.
  if (kind == "password" && !Run(*first, {"PING"}).ok()) {
    client::Endpoint renewed = *first;
    renewed.password = rotation.value;
    if (Run(renewed, {"PING"}).ok()) *first = renewed;
  }
  const Result<Members> members = FindAllMembers(*first);
  if (!members.ok()) return line->Finish(members.status());
  return line->Finish(kind == "password" ? RotatePassword(*members, rotation)
                                         : RotateClusterSecret(*members, rotation));
}

}  // namespace

const Subcommand kRotate = {"rotate", "replaces a password or the cluster secret without downtime",
                            kUsage, RunRotate};

}  // namespace metastore::cli

// RAFT: who belongs to the cluster and how its members are, and changes of that.

#include "base/parse.h"
#include "commands/core/errors.h"
#include "raft/types.h"
#include "server/dispatch/local_spec.h"

namespace metastore::server {
namespace {

using commands::Args;
using namespace commands;  // flags and categories of specs

Status ParseNode(std::string_view text, raft::NodeId* id) {
  int64_t number;
  if (!ParseInt64(text, &number) || number < 1 ||
      number > static_cast<int64_t>(replica::kMaxNodeId)) {
    return errors::Custom("ERR node ids range from 1 to " + std::to_string(replica::kMaxNodeId));
  }
  *id = static_cast<raft::NodeId>(number);
  return Status::Ok();
}

Status ParseUrl(std::string_view text, std::string* url) {
  std::string host;
  uint16_t port;
  *url = std::string(text);
  if (replica::SplitUrl(*url, &host, &port)) return Status::Ok();
  return errors::Custom("ERR the address of a node is of the form http://host:port");
}

// id url [LEARNER]; the node enters as a learner, and unless it is to stay one it becomes a voter
// by itself.
Status RaftAdd(LocalContext& ctx, Args args, resp::Writer&) {
  replica::MembershipChange::Add add;
  RETURN_IF_ERROR(ParseNode(args[2], &add.id));
  RETURN_IF_ERROR(ParseUrl(args[3], &add.url));
  if (args.size() > 5 || (args.size() == 5 && !EqualsIgnoreCase(args[4], "LEARNER"))) {
    return Status(Code::kSyntax);
  }
  add.learner = args.size() == 5;
  replica::MembershipChange change;
  change.add.push_back(std::move(add));
  ctx.ChangeMembership(std::move(change));
  return Status::Ok();
}

Status RaftRemove(LocalContext& ctx, Args args, resp::Writer&) {
  replica::MembershipChange change;
  for (std::string_view arg : args.subspan(2)) {
    RETURN_IF_ERROR(ParseNode(arg, &change.remove.emplace_back()));
  }
  ctx.ChangeMembership(std::move(change));
  return Status::Ok();
}

Status RaftPromote(LocalContext& ctx, Args args, resp::Writer&) {
  replica::MembershipChange change;
  RETURN_IF_ERROR(ParseNode(args[2], &change.promote.emplace_back()));
  ctx.ChangeMembership(std::move(change));
  return Status::Ok();
}

// ADD id url [LEARNER] and REMOVE id, in any number and order, as one change.
Status RaftReconfigure(LocalContext& ctx, Args args, resp::Writer&) {
  replica::MembershipChange change;
  for (size_t i = 2; i < args.size();) {
    if (EqualsIgnoreCase(args[i], "ADD") && i + 2 < args.size()) {
      replica::MembershipChange::Add add;
      RETURN_IF_ERROR(ParseNode(args[i + 1], &add.id));
      RETURN_IF_ERROR(ParseUrl(args[i + 2], &add.url));
      i += 3;
      if (i < args.size() && EqualsIgnoreCase(args[i], "LEARNER")) {
        add.learner = true;
        ++i;
      }
      change.add.push_back(std::move(add));
    } else if (EqualsIgnoreCase(args[i], "REMOVE") && i + 1 < args.size()) {
      RETURN_IF_ERROR(ParseNode(args[i + 1], &change.remove.emplace_back()));
      i += 2;
    } else {
      return Status(Code::kSyntax);
    }
  }
  ctx.ChangeMembership(std::move(change));
  return Status::Ok();
}

Status RaftTransfer(LocalContext& ctx, Args args, resp::Writer&) {
  replica::MembershipChange change;
  raft::NodeId id = 0;
  if (args.size() > 3) return Status(Code::kSyntax);
  if (args.size() == 3) RETURN_IF_ERROR(ParseNode(args[2], &id));
  change.transfer = id;
  ctx.ChangeMembership(std::move(change));
  return Status::Ok();
}

void WriteMember(resp::Writer& reply, raft::NodeId id, const std::string& address, bool learner,
                 bool promote) {
  reply.Map(3);
  WriteField("id", static_cast<int64_t>(id), reply);
  WriteField("url", address.empty() ? "" : "http://" + address, reply);
  WriteField("role", !learner ? "voter" : promote ? "learner, to be promoted" : "learner", reply);
}

Status RaftMembers(LocalContext& ctx, Args, resp::Writer& reply) {
  replica::ReplicaInfo info = ctx.replica().Info();
  reply.Array(info.peers.size() + 1);
  bool own_written = false;
  for (const replica::PeerInfo& peer : info.peers) {
    if (!own_written && peer.id > info.id) {
      WriteMember(reply, info.id, info.address, info.learner, false);
      own_written = true;
    }
    WriteMember(reply, peer.id, peer.address, peer.learner, peer.promote);
  }
  if (!own_written) WriteMember(reply, info.id, info.address, info.learner, false);
  return Status::Ok();
}

Status RaftStatus(LocalContext& ctx, Args, resp::Writer& reply) {
  replica::ReplicaInfo info = ctx.replica().Info();
  auto number = [&reply](std::string_view name, uint64_t value) {
    WriteField(name, static_cast<int64_t>(value), reply);
  };
  reply.Map(11);
  number("id", info.id);
  WriteField("role", raft::RoleName(info.role), reply);
  number("term", info.term);
  number("leader", info.leader);
  number("commit_index", info.commit_index);
  number("applied_index", info.applied_index);
  number("log_first", info.log_first);
  number("log_last", info.log_last);
  number("membership_index", info.membership_index);
  number("joint", info.joint ? 1 : 0);
  reply.Bulk("peers");
  reply.Array(info.peers.size());
  const bool leads = info.role == raft::Role::kLeader;
  for (const replica::PeerInfo& peer : info.peers) {
    reply.Map(leads ? 8 : 4);
    number("id", peer.id);
    WriteField("url", "http://" + peer.address, reply);
    WriteField("role", peer.learner ? "learner" : "voter", reply);
    WriteField("last_contact_ms", peer.last_contact_ms, reply);
    if (!leads) continue;
    WriteField("state", peer.state, reply);
    number("match_index", peer.match_index);
    number("lag_entries", info.log_last - std::min(info.log_last, peer.match_index));
    number("lag_bytes", peer.lag_bytes);
  }
  return Status::Ok();
}

// Their replies come from the cluster later: EXEC could not wait for them.
constexpr uint32_t kAdministers = kAdmin | kNoscript | kNoMulti;
constexpr uint32_t kDangerous = kAclAdmin | kAclSlow | kAclDangerous;

constexpr CommandSpec kRaftSubcommands[] = {
    LocalSpec(
        "add id:integer url [LEARNER]", -4, kAdministers, kDangerous, RaftAdd, "server", "0.1.0",
        "O(1)",
        "Adds a node as a learner. Without LEARNER, it becomes a voter once it has caught up.")
        .With(commands::Trait::kAudited),
    HelpSpec("server", "0.1.0", kAclSlow),
    LocalSpec("members", 2, kAdmin | kAnyTime, kDangerous, RaftMembers, "server", "0.1.0", "O(N)",
              "Returns the members of the cluster."),
    LocalSpec("promote id:integer", 3, kAdministers, kDangerous, RaftPromote, "server", "0.1.0",
              "O(1)", "Promotes a learner to a voter once it has caught up.")
        .With(commands::Trait::kAudited),
    LocalSpec("reconfigure change(ADD (id:integer url [LEARNER])|REMOVE id:integer)...", -4,
              kAdministers, kDangerous, RaftReconfigure, "server", "0.1.0", "O(N)",
              "Adds and removes several nodes in one membership change.")
        .With(commands::Trait::kAudited),
    LocalSpec("remove id:integer...", -3, kAdministers, kDangerous, RaftRemove, "server", "0.1.0",
              "O(N)", "Removes nodes from the cluster; the removed nodes exit.")
        .With(commands::Trait::kAudited),
    LocalSpec("status", 2, kAdmin | kAnyTime, kDangerous, RaftStatus, "server", "0.1.0", "O(N)",
              "Returns the status of this node and its peers."),
    LocalSpec("transfer [id:integer]", -2, kAdministers, kDangerous, RaftTransfer, "server",
              "0.1.0", "O(1)", "Transfers leadership to the given node, or to the best candidate.")
        .With(commands::Trait::kAudited),
};

constexpr CommandSpec kSpecs[] = {
    ContainerSpec("raft", "server", "0.1.0", "Inspects and changes Raft membership and leadership.",
                  kRaftSubcommands),
};

}  // namespace

std::span<const CommandSpec> RaftCommands() { return kSpecs; }

}  // namespace metastore::server

// `metaStore rotate link-secret` takes the steps of features/sharding/state/link_secret.h. It sends
// each step to every node, because the reply shows that this node has applied it.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>

#include "cli/doctor/survey.h"
#include "features/backup/cli/surveyed_shard.h"
#include "features/sharding/cli/actions.h"
#include "features/sharding/cli/requests.h"

namespace metastore::sharding {
namespace {

constexpr char kLinkSecretUsage[] =
    "Usage: metaStore rotate link-secret [options]\n"
    "\n"
    "Replaces the secret with which the shards authenticate to each other by a random one. Every\n"
    "node of every shard must be running. If this command is stopped, run it again.\n";
constexpr uint64_t kMaxLinkOverlapS = 86400;

Result<resp::Value> AskAboutSecret(const doctor::Node& node, client::Client::ArgList command) {
  Result<resp::Value> reply =
      Persist(node.endpoint.timeout_ms, [&] { return CallOnce(node.endpoint, command); });
  if (reply.ok()) return reply;
  const std::string& cause = reply.status().message();
  return Status(reply.code(), fmt::format("shard {} at {}: {}", *node.shard, node.address, cause));
}

// All nodes, if all can take the steps. Those of shard 0 come first.
Result<std::vector<doctor::Node>> FindLinkedNodes(const client::Endpoint& first) {
  Result<std::vector<doctor::Node>> nodes = doctor::Survey(first);
  RETURN_IF_ERROR(nodes.status());
  for (const doctor::Node& node : *nodes) {
    if (!node.error.empty()) {
      return Status::IoError(fmt::format("node {} of shard {} is needed: {}", node.id,
                                         node.shard.value_or(0), node.error));
    }
    if (!node.shard) return Status::InvalidArgument("a cluster without shards has no link secret");
    RETURN_IF_ERROR(AskAboutSecret(node, {"SHARD", "SECRET"}).status());
  }
  std::ranges::stable_sort(*nodes, {}, &doctor::Node::shard);
  return nodes;
}

Status TakeSecretStep(const std::vector<doctor::Node>& nodes, std::string_view step,
                      const std::string& secret) {
  for (const doctor::Node& node : nodes) {
    RETURN_IF_ERROR(AskAboutSecret(node, {"SHARD", "SECRET", step, secret}).status());
  }
  return Status::Ok();
}

Status SwitchLinkSecret(const doctor::Node& first, const std::string& secret, uint64_t overlap_s) {
  // Shard 0 registers no shard during a rotation, so from now on its list is complete.
  Result<std::vector<doctor::Node>> nodes = FindLinkedNodes(first.endpoint);
  RETURN_IF_ERROR(nodes.status());
  RETURN_IF_ERROR(TakeSecretStep(*nodes, "accept", secret));
  RETURN_IF_ERROR(TakeSecretStep(*nodes, "send", secret));
  cli::PrintLine(
      fmt::format("All shards send the new secret. The old one ends in {} s.", overlap_s));
  std::fflush(stdout);
  std::this_thread::sleep_for(std::chrono::seconds(overlap_s));
  // Shard 0 is last, because its state tells the next run that this one is unfinished.
  std::ranges::reverse(*nodes);
  RETURN_IF_ERROR(TakeSecretStep(*nodes, "drop", secret));
  cli::PrintLine(fmt::format("All {} nodes accept only the new link secret.", nodes->size()));
  return Status::Ok();
}

Status RotateLinkSecret(const client::Endpoint& endpoint, uint64_t overlap_s) {
  const Result<std::vector<doctor::Node>> nodes = FindLinkedNodes(endpoint);
  RETURN_IF_ERROR(nodes.status());
  const std::string fresh = backup::RandomHex(64);
  for (;;) {
    const Result<resp::Value> begun =
        AskAboutSecret(nodes->front(), {"SHARD", "SECRET", "accept", fresh});
    RETURN_IF_ERROR(begun.status());
    if (begun->text == fresh) return SwitchLinkSecret(nodes->front(), fresh, overlap_s);
    // Its secret may be old by now, so a fresh one follows.
    cli::PrintLine("An earlier rotation is unfinished, and is completed first.");
    RETURN_IF_ERROR(SwitchLinkSecret(nodes->front(), begun->text, overlap_s));
  }
}

int RunRotateWithLinks(cli::CommandLine* all) {
  cli::Arguments args = all->args();
  const auto kind = std::ranges::find_if(args, [](const std::string& arg) {
    return arg == "link-secret" || arg == "password" || arg == "cluster-secret";
  });
  if (kind == args.end() || *kind != "link-secret") {
    constexpr char kHint[] =
        "For the secret between shards, see metaStore rotate link-secret --help.\n";
    cli::CommandLine line(cli::kRotate.name, std::string(cli::kRotate.usage) + kHint, args);
    return cli::kRotate.run(&line);
  }
  args.erase(kind);
  cli::CommandLine line("rotate link-secret", kLinkSecretUsage, args);
  uint64_t overlap_s = 10;
  line.Add("--overlap SECONDS", cli::Into(&overlap_s),
           "how long the old secret still works, for messages in flight (10)");
  const cli::ServerFlags server(&line);
  if (const auto exit_code = line.Parse()) return *exit_code;
  if (overlap_s > kMaxLinkOverlapS) return line.Refuse("--overlap is at most 86400 seconds");
  const Result<client::Endpoint> endpoint = server.ResolveOrLocal();
  if (!endpoint.ok()) return line.Refuse(endpoint.status().message());
  return line.Finish(RotateLinkSecret(*endpoint, overlap_s));
}

}  // namespace

const cli::Subcommand kRotateWithLinks = {
    "rotate", "replaces a password, the cluster secret or the link secret without downtime", "",
    RunRotateWithLinks};

}  // namespace metastore::sharding

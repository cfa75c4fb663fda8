#include "cli/first_member.h"

#include <atomic>
#include <random>
#include <string>

#include "base/log.h"
#include "cli/early_responder.h"
#include "net/peer/join.h"

namespace metastore {
namespace {

constexpr raft::NodeId kFirstId = 1;
constexpr int kAnswerTimeoutMs = 2000;
constexpr int kRetryMs = 250;

// No member has such an ID, so a request that carries it is this node's own.
raft::NodeId DrawToken() {
  std::random_device random;
  return uint64_t{1} << 63 | uint64_t{random()} << 32 | random();
}

// A list of one leaves no other ID, and nothing has to reach its member. The two options ask for
// proof before a cluster is founded.
bool NeedsProof(const server::Settings& settings) {
  return settings.cluster.size() > 1 || settings.replace_empty_member ||
         settings.require_all_founders || !settings.restore_from.empty();
}

}  // namespace

Status ConfirmFirstMember(const server::Settings& settings, const net::JoinCredentials& credentials,
                          StartupWait* wait) {
  const std::string& url = settings.cluster.front();
  if (!AwaitOwnNames(settings, url, wait)) return Status::Ok();
  net::PeerTransportOptions options;
  options.id = kFirstId;
  options.tls = credentials.tls;
  options.guard = credentials.guard;
  RETURN_IF_ERROR(PeerListenAddress(settings, url, &options.listen_host, &options.listen_port));
  const raft::NodeId token = DrawToken();
  std::atomic<bool> reached = false;
  const auto on_join = [&](const peer::Join& join) {
    if (join.empty_id() == token) reached = true;
    return std::string();
  };
  const auto on_contact = [&](raft::NodeId, const replica::PeerContact& contact) {
    if (contact.called == kFirstId) reached = true;
  };
  const auto responder = EarlyResponder::Start(options, {on_join, on_contact});
  if (!responder.ok()) return responder.status();
  do {
    const Result<net::JoinAnswer> answer =
        net::AskToReplace(url, {.id = token}, credentials, kAnswerTimeoutMs);
    if (answer.ok()) {
      return Status::InvalidArgument(
          "this node is not in cluster: no entry matches it, and another node answers at " + url +
          "; add its URL to cluster, or set id or peer-url");
    }
    if (reached || !NeedsProof(settings)) return Status::Ok();
    wait->Report("no entry of cluster matches this node, and " + url +
                 " does not lead to it; add its URL to cluster, or set id or peer-url");
  } while (wait->Sleep(kRetryMs));
  return Status::Ok();
}

}  // namespace metastore

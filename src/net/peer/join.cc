#include "net/peer/join.h"

#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>

#include "base/clock.h"
#include "base/os/sockets.h"
#include "machine/membership_change.h"
#include "net/peer/peer_auth.h"
#include "net/peer/resolver.h"
#include "replica/peer.pb.h"
#include "replica/peers/wire.h"

namespace metastore::net {
namespace {

constexpr size_t kMaxAnswerBytes = 1 << 20;
constexpr timeval kConnectTimeout{2, 0};  // for each address, and for the TLS handshake
constexpr timeval kStopCheckInterval{0, 200'000};
constexpr char kNotAPeerPort[] =
    "; check that this is a member's peer port, as listed in its --cluster, and that tls-cluster "
    "is the same on both";

struct Socket {
  int fd = -1;
  std::unique_ptr<TlsStream> tls;
  ~Socket() {
    tls.reset();
    if (fd >= 0) ::close(fd);
  }
};

std::string WhyBroken(const Socket& socket) {
  const bool by_tls = socket.tls != nullptr && !socket.tls->error().empty();
  return by_tls ? "the TLS handshake failed: " + socket.tls->error() : std::strerror(errno);
}

Status Unreachable(const std::string& url, const std::string& why) {
  return {Code::kUnavailable, "no member of the cluster answers at " + url + ": " + why};
}

// A starting node blocks these signals, and takes them between its requests.
bool IsStopPending() {
  sigset_t pending;
  return sigpending(&pending) == 0 &&
         (sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1);
}

Status Stranger(const std::string& url, const std::string& why) {
  return Unreachable(url, why + kNotAPeerPort);
}

Result<JoinAnswer> AskAt(const Address& address, const std::string& member_url, peer::Join join,
                         const JoinCredentials& credentials, int timeout_ms) {
  Socket socket;
  socket.fd = os::OpenSocket(address.bytes.ss_family, os::Io::kBlocking);
  if (socket.fd < 0) return Unreachable(member_url, std::strerror(errno));
  ::setsockopt(socket.fd, SOL_SOCKET, SO_RCVTIMEO, &kConnectTimeout, sizeof kConnectTimeout);
  ::setsockopt(socket.fd, SOL_SOCKET, SO_SNDTIMEO, &kConnectTimeout, sizeof kConnectTimeout);
  if (::connect(socket.fd, reinterpret_cast<const sockaddr*>(&address.bytes), address.length) !=
      0) {
    return Unreachable(member_url, std::strerror(errno == EINPROGRESS ? ETIMEDOUT : errno));
  }

  if (credentials.tls != nullptr) {
    socket.tls = credentials.tls->DialPeer(socket.fd);
    // The socket blocks, so whoever wants something more has waited for it long enough.
    const TlsStream::Handshake state = socket.tls->ShakeHands();
    if (state == TlsStream::Handshake::kFailed) return Stranger(member_url, WhyBroken(socket));
    if (state != TlsStream::Handshake::kDone)
      return Stranger(member_url, "the connection timed out");
  }

  PeerGuard& guard = *credentials.guard;
  PeerAuth auth(guard.Secrets(), PeerAuth::Side::kDialler);
  join.set_nonce(auth.NewNonce());
  if (join.wants_secrets() && !guard.NeedsProof()) {
    join.set_user(credentials.user);
    join.set_password(credentials.password);
  }
  auth.OnFirstFrame(join.SerializeAsString());
  std::string frame = replica::wire::MakeFrame(replica::wire::FrameType::kJoin, join);
  if (Send(socket.fd, socket.tls.get(), frame) != static_cast<ssize_t>(frame.size())) {
    return Unreachable(member_url, "the connection broke");
  }
  const int64_t end_ns = SystemClock()->BootNs() + int64_t{timeout_ms} * 1'000'000;
  ::setsockopt(socket.fd, SOL_SOCKET, SO_RCVTIMEO, &kStopCheckInterval, sizeof kStopCheckInterval);
  std::string input;
  std::string shared_secrets;
  for (;;) {
    char buffer[TlsStream::kLeastRoom];
    ssize_t got = Receive(socket.fd, socket.tls.get(), buffer, sizeof buffer);
    if (got == 0) return Stranger(member_url, "it closed the connection");
    if (got < 0 && errno == EAGAIN) {
      if (SystemClock()->BootNs() < end_ns && !IsStopPending()) continue;
      return Stranger(member_url, "it accepts the connection and does not reply");
    }
    if (got < 0) return Stranger(member_url, WhyBroken(socket));
    input.append(buffer, static_cast<size_t>(got));
    std::string_view rest = input;
    size_t wanted;
    Result<replica::wire::Frame> answer = replica::wire::TakeFrame(&rest, &wanted);
    for (; answer.ok(); answer = replica::wire::TakeFrame(&rest, &wanted)) {
      if (answer->type == replica::wire::FrameType::kProof) {
        auth.OnProof(answer->body);
      } else if (answer->type == replica::wire::FrameType::kSecrets) {
        shared_secrets = auth.Crypt(answer->body);
      } else if (answer->type != replica::wire::FrameType::kChallenge) {
        break;
      } else if (auth.OnChallenge(answer->body)) {
        Send(socket.fd, socket.tls.get(), auth.ProofFrame());
      }
    }
    if (answer.code() == Code::kNotFound && input.size() + wanted <= kMaxAnswerBytes) continue;
    peer::Refusal refusal;
    if (answer.ok() && answer->type == replica::wire::FrameType::kRefusal &&
        refusal.ParseFromArray(answer->body.data(), static_cast<int>(answer->body.size()))) {
      return Status::InvalidArgument(member_url + " refuses this node: " + refusal.reason());
    }
    peer::JoinAnswer message;
    if (!answer.ok() || answer->type != replica::wire::FrameType::kJoinAnswer ||
        !message.ParseFromArray(answer->body.data(), static_cast<int>(answer->body.size()))) {
      return Stranger(member_url, "it does not speak metaStore's peer protocol");
    }
    if (!auth.proven() && guard.NeedsProof()) {
      return Status::InvalidArgument(member_url + " does not prove this node's cluster-secret");
    }
    if (join.wants_secrets()) guard.Adopt(raft::kNoNode, shared_secrets);
    // Asking again for the same url is harmless, and giving up could leave a dead learner.
    if (message.error().ends_with("may still happen"))
      return Status(Code::kUnavailable, message.error());
    if (!message.error().empty()) return Status::InvalidArgument(message.error());
    JoinAnswer result;
    result.cluster = message.cluster();
    result.id = message.id();
    for (const peer::Member& member : message.members()) {
      result.members[member.id()] = member.url();
      if (member.met()) result.met_urls.insert(member.url());
      if (member.learner()) result.permanent_learners.insert(member.id());
    }
    result.from = message.from();
    result.is_empty = message.is_empty();
    result.leads = message.leads();
    result.membership_index = message.membership_index();
    result.added = {message.added_term(), message.added_index()};
    result.wait_reason = message.wait_reason();
    return result;
  }
}

Result<JoinAnswer> Ask(const std::string& member_url, const peer::Join& join,
                       const JoinCredentials& credentials, int timeout_ms) {
  std::string host;
  uint16_t port;
  if (!replica::SplitUrl(member_url, &host, &port)) {
    return Status::InvalidArgument("'" + member_url + "' is not of the form http://host:port");
  }
  Result<JoinAnswer> answer = Unreachable(member_url, "the name does not resolve");
  for (const Address& address : LookUp(host, port)) {
    Result<JoinAnswer> next = AskAt(address, member_url, join, credentials, timeout_ms);
    if (next.code() == Code::kUnavailable && answer.ok()) continue;
    answer = std::move(next);
    // A name may stand for all nodes, including those that know no members yet.
    if (answer.ok() ? !answer->members.empty() : answer.code() != Code::kUnavailable) break;
  }
  return answer;
}

}  // namespace

Result<JoinAnswer> AskToJoin(const std::string& member_url, const std::string& own_url,
                             const JoinCredentials& credentials, int timeout_ms) {
  peer::Join join;
  join.set_url(own_url);
  join.set_wants_secrets(true);
  return Ask(member_url, join, credentials, timeout_ms);
}

Result<JoinAnswer> AskToReplace(const std::string& member_url,
                                const replica::ReplacementRequest& request,
                                const JoinCredentials& credentials, int timeout_ms) {
  peer::Join join;
  join.set_empty_id(request.id);
  join.set_url(request.url);
  join.set_wants_secrets(!request.url.empty());
  join.set_learner(request.learner);
  join.set_membership_index(request.membership_index);
  join.set_added_index(request.added.index);
  join.set_added_term(request.added.term);
  return Ask(member_url, join, credentials, timeout_ms);
}

}  // namespace metastore::net

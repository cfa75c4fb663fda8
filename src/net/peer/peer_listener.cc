#include "net/peer/peer_listener.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>
#include <variant>

#include "base/log.h"
#include "base/os/sockets.h"
#include "base/queue_bytes.h"
#include "net/peer/peer_auth.h"
#include "net/peer/resolver.h"

namespace metastore::net {

using replica::wire::Channel;
using replica::wire::Frame;
using replica::wire::FrameType;

namespace {

constexpr int64_t kHelloTimeoutNs = 5'000'000'000;
// A Join is answered when the change is committed, or after the request timeout.
constexpr int64_t kJoinTimeoutNs = 60'000'000'000;
constexpr int64_t kAcceptPauseNs = 100'000'000;
constexpr size_t kReadBytes = 256 << 10;
// This much of a large frame counts as a sign of life. Heartbeats that are swallowed by a damaged
// length amount to less.
constexpr size_t kProgressBytes = 32 << 10;
// Forwarded batches of this size are received one at a time, because they are applied one at a
// time. A slow link holds up the others only for the given time.
constexpr size_t kLargeForwardBytes = 128 << 20;
constexpr int64_t kLargeForwardNs = 2'000'000'000;
// Strangers may not make this node keep more than a Hello.
constexpr size_t kMaxHelloBytes = 4096;
// Port scanners and health checks can come many times a second.
constexpr int64_t kStrangerWarningNs = 60'000'000'000;

constexpr char kWrongSecret[] =
    "its cluster-secret is missing or wrong; configure the value that the members have now";
constexpr char kUnproven[] =
    "it has not proved that it belongs to the cluster. To found a cluster with a password or "
    "beyond "
    "loopback, give all nodes the same requirepass or cluster-secret. To enter a running one, "
    "start the node with --join and join-password";

// A courtesy: who did not get it asks again.
void Refuse(PeerSocket* socket, const peer::Refusal& refusal) {
  socket->Send(replica::wire::MakeFrame(FrameType::kRefusal, refusal));
}

bool IsLoopback(const Address& address) {
  if (address.bytes.ss_family == AF_INET6) {
    return IN6_IS_ADDR_LOOPBACK(&reinterpret_cast<const sockaddr_in6*>(&address.bytes)->sin6_addr);
  }
  const in_addr& ip = reinterpret_cast<const sockaddr_in*>(&address.bytes)->sin_addr;
  return ntohl(ip.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
}

}  // namespace

struct PeerListener::Connection {
  explicit Connection(PeerListener* owner) : listener(owner), auth({}, PeerAuth::Side::kListener) {}

  PeerListener* const listener;
  PeerAuth auth;
  std::variant<peer::Hello, peer::Join> first;
  int silent_checks = 0;
  size_t silent_bytes = 0;     // received during these
  int64_t frame_began_ns = 0;  // of the one that is arriving
  int64_t large_since_ns = 0;  // when it became its turn to send a large batch
  bool awaits_turn = false;
  PeerSocket socket;
  int64_t accepted_ns = 0;
  raft::NodeId peer = 0;  // 0 until its Hello was accepted
  Channel channel = Channel::kRaft;
  uint64_t join = 0;          // it has sent a Join and waits for the answer
  int64_t held_since_ns = 0;  // when LogIn first replied kBusy to its Join
  std::string input;
  size_t consumed = 0;
};

PeerListener::PeerListener(PeerLoop* loop, PeerHello* hello, PeerLinks* links)
    : loop_(loop), hello_(hello), links_(links), read_buffer_(kReadBytes) {}

PeerListener::~PeerListener() {
  if (accept_event_ != nullptr) event_free(accept_event_);
  if (fd_ >= 0) close(fd_);
}

// --- accepting -----------------------------------------------------------------------------------

Status PeerListener::Listen() {
  if (fd_ >= 0) return Status::Ok();
  const PeerTransportOptions& options = loop_->options;
  const std::string where = options.listen_host + ":" + std::to_string(options.listen_port);
  const std::vector<Address> addresses = LookUp(options.listen_host, options.listen_port);
  if (addresses.empty()) {
    return Status::IoError("cannot resolve the peer address " + where +
                           "; check this node's place in --cluster");
  }
  Address address;
  bool listening = false;
  // The first address that belongs to this machine; peers try them all.
  for (const Address& candidate : addresses) {
    address = candidate;
    if (os::kIsExperimental && !IsLoopback(address)) {
      return Status::IoError("cannot listen for peers on " + where +
                             ": on macOS, all members must use loopback addresses");
    }
    if (fd_ >= 0) close(fd_);
    fd_ = os::OpenSocket(address.bytes.ss_family);
    if (fd_ < 0) continue;
    int on = 1;
    setsockopt(fd_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    listening = bind(fd_, reinterpret_cast<sockaddr*>(&address.bytes), address.length) == 0 &&
                listen(fd_, 128) == 0;
    if (listening || errno != EADDRNOTAVAIL) break;
  }
  if (!listening) {
    const char* advice = errno == EADDRNOTAVAIL ? "; check --id and --cluster, or set --peer-listen"
                                                : "; is another node running there?";
    Status status = Status::IoError("cannot listen for peers on " + where + ": " +
                                    std::strerror(errno) + advice);
    if (fd_ >= 0) close(fd_);
    fd_ = -1;
    return status;
  }
  accept_event_ = event_new(
      loop_->base, fd_, EV_READ | EV_PERSIST,
      [](evutil_socket_t, short, void* self) { static_cast<PeerListener*>(self)->Accept(); }, this);
  event_add(accept_event_, nullptr);
  log::info("serving peers on {}", where);
  return Status::Ok();
}

void PeerListener::Accept() {
  loop_->Enter();
  for (;;) {
    const int fd = os::Accept(fd_);
    if (fd < 0) {
      // Out of descriptors: the waiting connection would wake the loop again and again.
      if (errno == EMFILE || errno == ENFILE) {
        event_del(accept_event_);
        accept_at_ns_ = loop_->now_ns + kAcceptPauseNs;
      }
      return;
    }
    if (connections_.size() >= kMaxInbound) {
      close(fd);
      continue;
    }
    auto connection = std::make_unique<Connection>(this);
    connection->accepted_ns = loop_->now_ns;
    PeerSocket& socket = connection->socket;
    socket.Open(fd);
    if (loop_->options.tls != nullptr) socket.tls = loop_->options.tls->AcceptPeer(fd);
    socket.read_event = event_new(
        loop_->base, fd, EV_READ | EV_PERSIST,
        [](evutil_socket_t, short, void* argument) {
          auto* from = static_cast<Connection*>(argument);
          from->listener->Read(from);
        },
        connection.get());
    event_add(socket.read_event, nullptr);
    connections_.push_back(std::move(connection));
  }
}

void PeerListener::Drop(raft::NodeId peer) {
  for (std::unique_ptr<Connection>& connection : connections_) {
    if (connection->peer == peer) connection->socket.Close();
  }
}

void PeerListener::Check(Connection* connection) {
  if (connection->peer == 0 || !connection->socket.is_open()) return;
  if (Waits(*connection) || connection->silent_bytes >= kProgressBytes) {
    connection->silent_checks = 0;
    connection->silent_bytes = 0;
  } else if (++connection->silent_checks >= kMaxSilentChecks) {
    return Reject(connection, "it has delivered no valid frame for several seconds");
  }
  if (!connection->socket.Send(replica::wire::MakeFrame(FrameType::kPing, ""))) {
    connection->socket.Close();
  }
}

void PeerListener::EndTurn() {
  handshakes_ = 0;
  if (loop_->checks_links) {
    for (std::unique_ptr<Connection>& connection : connections_) Check(connection.get());
  }
  for (std::unique_ptr<Connection>& connection : connections_) {
    if (connection->held_since_ns != 0 && connection->join == 0 && connection->socket.is_open()) {
      Admit(connection.get());
    }
    if (!connection->awaits_turn || !connection->socket.is_open()) continue;
    OnArrival(*connection);
    if (TakeTurn(connection.get()) && accept_forwards_) {
      event_add(connection->socket.read_event, nullptr);
    }
  }
  if (accept_at_ns_ != 0 && loop_->now_ns >= accept_at_ns_) {
    accept_at_ns_ = 0;
    event_add(accept_event_, nullptr);
  }
  std::erase_if(connections_, [this](const std::unique_ptr<Connection>& connection) {
    const int64_t patience_ns = connection->join == 0 ? kHelloTimeoutNs : kJoinTimeoutNs;
    const bool late =
        connection->peer == 0 && loop_->now_ns - connection->accepted_ns > patience_ns;
    return late || !connection->socket.is_open();
  });
}

// --- reading -------------------------------------------------------------------------------------

void PeerListener::Read(Connection* from) {
  loop_->Enter();
  PeerSocket& socket = from->socket;
  if (socket.tls != nullptr && !socket.tls->established()) return ShakeHands(from);
  const ssize_t got = socket.Receive(read_buffer_.data(), read_buffer_.size());
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (got <= 0) return socket.Close();
  from->input.append(read_buffer_.data(), static_cast<size_t>(got));
  from->silent_bytes += static_cast<size_t>(got);
  if (from->frame_began_ns == 0) from->frame_began_ns = loop_->now_ns;
  const bool feeds_log = from->channel == Channel::kAppend || from->channel == Channel::kForward;
  if (feeds_log && loop_->now_ns - from->frame_began_ns >= replica::Transport::kSlowFrameNs) {
    slow_frame_ns_ = loop_->now_ns;
  }
  TakeFrames(from);
  if (!from->input.empty()) OnArrival(*from);
}

void PeerListener::OnArrival(const Connection& from) {
  if (from.peer != 0) arrivals_ns_[{from.peer, from.channel}] = loop_->now_ns;
}

int64_t PeerListener::LastArrivalNs(raft::NodeId peer, Channel channel) const {
  if (channel == Channel::kForward && !accept_forwards_) channel = Channel::kRaft;
  const auto found = arrivals_ns_.find({peer, channel});
  return found == arrivals_ns_.end() ? 0 : found->second;
}

void PeerListener::ShakeHands(Connection* with) {
  PeerSocket& socket = with->socket;
  if (!socket.tls->begun() && handshakes_++ >= kMaxHandshakesPerTurn) return;
  const TlsStream::Handshake state = socket.tls->ShakeHands();
  if (state == TlsStream::Handshake::kDone || state == TlsStream::Handshake::kWantsRead) return;
  // What this side says fits into the buffer of a new socket, so it has not to wait for that.
  if (!socket.tls->error().empty()) {
    WarnOfStranger("refusing a connection to the peer port: " + socket.tls->error());
  }
  if (socket.tls->heard_plain_text()) {
    socket.tls.reset();
    // A socket that is closed unread would take the refusal back.
    socket.Receive(read_buffer_.data(), read_buffer_.size());
    Refuse(&socket,
           hello_->NewRefusal(
               "this node uses TLS between peers, which needs tls-cluster yes on every node"));
  }
  socket.Close();
}

void PeerListener::TakeFrames(Connection* from) {
  std::string& input = from->input;
  std::string_view rest = std::string_view(input).substr(from->consumed);
  size_t wanted = 0;
  while (from->socket.is_open() && !Waits(*from)) {
    Result<Frame> frame = replica::wire::TakeFrame(&rest, &wanted);
    if (!frame.ok()) {
      const bool too_long = from->peer == 0 && wanted > kMaxHelloBytes;
      // The limit has fallen since the entry was made. A snapshot replaces the entry in the end.
      if (!too_long && wanted > server::MemoryLimit() / 40 * 19) {
        return Reject(
            from,
            fmt::format(
                "this node cannot hold two copies of an entry of {} MB; raise its memory limit",
                wanted >> 20));
      }
      if (frame.code() == Code::kNotFound && !too_long) break;
      return Reject(from, too_long ? "no Hello" : frame.ToString());
    }
    from->frame_began_ns = from->large_since_ns = 0;
    wanted = 0;
    if (from->peer == 0) {
      TakeFirst(from, *frame);
      continue;
    }
    from->silent_checks = 0;
    from->silent_bytes = 0;
    if (frame->type == FrameType::kPing) continue;
    last_contact_ns_[from->peer] = loop_->now_ns;
    OnArrival(*from);
    if (!loop_->handler->OnFrame(from->peer, *frame)) {
      return Reject(from, "a frame is invalid");
    }
  }
  // Bytes are moved to the front only when most of the buffer is behind us, or a long frame needs
  // the room, which it gets at once.
  from->consumed = input.size() - rest.size();
  if (from->channel == Channel::kForward && from->socket.is_open() &&
      wanted >= QueueBytes(kLargeForwardBytes) && from->large_since_ns == 0 && !TakeTurn(from)) {
    event_del(from->socket.read_event);
    wanted = 0;
  }
  if (rest.empty()) {
    input.clear();
    from->consumed = 0;
    if (input.capacity() > 4 * kReadBytes) input.shrink_to_fit();
  } else if (from->consumed > input.size() / 2 ||
             from->consumed + wanted + kReadBytes > input.capacity()) {
    input.erase(0, from->consumed);
    from->consumed = 0;
    if (input.capacity() > 4 * kReadBytes + 2 * wanted) input.shrink_to_fit();
    // The read that completes the frame may also bring the start of the next one.
    input.reserve(wanted + kReadBytes);
  }
}

bool PeerListener::TakeTurn(Connection* from) {
  if (from->frame_began_ns == 0) from->frame_began_ns = loop_->now_ns;
  from->awaits_turn = std::ranges::any_of(connections_, [&](const auto& other) {
    if (other->awaits_turn) return other->frame_began_ns < from->frame_began_ns;
    return other->large_since_ns != 0 &&
           (!accept_forwards_ || loop_->now_ns - other->large_since_ns < kLargeForwardNs);
  });
  if (!from->awaits_turn) from->large_since_ns = loop_->now_ns;
  return !from->awaits_turn;
}

void PeerListener::Reject(Connection* from, const std::string& reason) {
  if (from->peer != 0) {
    log::warn("dropping the connection of node {}: {}", from->peer, reason);
  } else if (TlsStream::IsHandshake(from->input)) {
    WarnOfStranger(
        "refusing a connection to the peer port: it speaks TLS, for which this node needs "
        "tls-cluster yes");
    Refuse(&from->socket,
           hello_->NewRefusal(
               "this node does not use TLS"));  // which is how the other side hears of it
  } else {
    WarnOfStranger("a client that is not a node connected to the peer port: " + reason);
  }
  from->socket.Close();
}

void PeerListener::WarnOfStranger(const std::string& line) {
  if (loop_->now_ns < warn_of_strangers_at_ns_) return;
  warn_of_strangers_at_ns_ = loop_->now_ns + kStrangerWarningNs;
  log::warn("{}", line);
}

// --- Hello and Join ------------------------------------------------------------------------------

void PeerListener::TakeFirst(Connection* from, const Frame& frame) {
  // It has to wait for the answer.
  if (from->join != 0 || from->held_since_ns != 0) return from->socket.Close();
  if (from->auth.challenged()) {
    if (frame.type != FrameType::kProof) return from->socket.Close();
    from->auth.OnProof(frame.body);
    // A stranger at a member's address could relay its callers here, and pass off this proof as
    // that member's.
    const auto* hello = std::get_if<peer::Hello>(&from->first);
    if (from->auth.proven() && (hello == nullptr || hello->to() == loop_->options.id)) {
      from->socket.Send(from->auth.ProofFrame());
    }
    return Admit(from);
  }
  if (frame.type == FrameType::kJoin) {
    from->first = peer::Join();
  } else if (frame.type != FrameType::kHello) {
    return from->socket.Close();
  }
  bool has_secret = false;
  const auto parse = [&](auto& first) {
    const bool parsed =
        first.ParseFromArray(frame.body.data(), static_cast<int>(frame.body.size()));
    has_secret = !first.nonce().empty();
    return parsed;
  };
  if (!std::visit(parse, from->first)) return from->socket.Close();
  from->auth = PeerAuth(loop_->options.guard->Secrets(), PeerAuth::Side::kListener);
  const std::string nonce = from->auth.NewNonce();
  if (!has_secret || nonce.empty()) return Admit(from);
  from->auth.OnFirstFrame(frame.body);
  from->auth.OnChallenge(nonce);
  from->socket.Send(replica::wire::MakeFrame(FrameType::kChallenge, nonce));
}

void PeerListener::RefuseStranger(Connection* from, const std::string& reason) {
  WarnOfStranger("refusing a connection to the peer port: " + reason);
  Refuse(&from->socket, hello_->NewRefusal(reason));
  from->socket.Close();
}

void PeerListener::ShareSecrets(Connection* with) {
  const std::string body = with->auth.Crypt(loop_->options.guard->Share());
  with->socket.Send(replica::wire::MakeFrame(FrameType::kSecrets, body));
}

void PeerListener::Admit(Connection* from) {
  if (!from->auth.proven() && loop_->options.guard->NeedsProof()) {
    return RefuseStranger(from, kWrongSecret);
  }
  if (const auto* join = std::get_if<peer::Join>(&from->first)) return TakeJoin(from, *join);
  const auto& hello = std::get<peer::Hello>(from->first);
  if (hello.channel() >= static_cast<uint32_t>(replica::wire::kChannels))
    return from->socket.Close();
  TakeHello(from, hello);
}

void PeerListener::TakeJoin(Connection* from, const peer::Join& join) {
  // Anyone may ask who the members are, as an empty node does before it has any secret.
  const bool needs_login = !from->auth.proven() && (!join.url().empty() || join.wants_secrets());
  const int64_t waited_ns = from->held_since_ns == 0 ? 0 : loop_->now_ns - from->held_since_ns;
  const Status admitted = needs_login
                              ? loop_->options.guard->LogIn(IsFromLoopback(from->socket.fd),
                                                            join.user(), join.password(), waited_ns)
                              : Status::Ok();
  if (admitted.code() == Code::kBusy) {
    if (from->held_since_ns == 0) from->held_since_ns = loop_->now_ns;
    return;
  }
  if (admitted.code() == Code::kUnavailable) return from->socket.Close();
  if (!admitted.ok()) return RefuseStranger(from, admitted.message());
  if (join.wants_secrets()) ShareSecrets(from);
  from->join = ++last_join_;
  loop_->handler->OnJoin(from->join, join.SerializeAsString());
}

void PeerListener::AnswerJoin(uint64_t connection, std::string_view frame) {
  for (std::unique_ptr<Connection>& waiting : connections_) {
    if (waiting->join != connection || !waiting->socket.is_open()) continue;
    if (!frame.empty()) waiting->socket.Send(frame);  // who did not get it asks again
    waiting->socket.Close();
  }
}

void PeerListener::TakeHello(Connection* from, const peer::Hello& hello) {
  if (!loop_->options.accepts_peers) {
    loop_->handler->OnContact(hello.from(),
                              {.has_history = hello.has_history(), .called = hello.to()});
    return from->socket.Close();
  }
  std::optional<peer::Refusal> refusal = hello_->CheckRelease(hello);
  if (!hello_->Admits(from->auth, from->socket.fd, hello)) {
    hello_->HeedClaim(hello);
    return RefuseStranger(from, refusal ? refusal->reason() : kUnproven);
  }
  if (!refusal) refusal = hello_->Check(hello);
  if (refusal) {
    hello_->Warn("refusing a peer connection", refusal->reason());
    Refuse(&from->socket, *refusal);
    return from->socket.Close();
  }
  const raft::NodeId peer = hello.from();
  const Channel channel = static_cast<Channel>(hello.channel());
  if (hello.wants_secrets()) ShareSecrets(from);
  if (!from->socket.Send(hello_->To(peer, channel))) return from->socket.Close();
  // The peer has given up the connection it had before, which may have died without a word.
  for (std::unique_ptr<Connection>& old : connections_) {
    if (old->peer == peer && old->channel == channel) old->socket.Close();
  }
  hello_->Accept(hello);
  from->peer = peer;
  from->channel = channel;
  last_contact_ns_[peer] = loop_->now_ns;
  if (Waits(*from)) event_del(from->socket.read_event);
  links_->OnHeard(peer, SourceHost(from->socket.fd));
}

bool PeerListener::Waits(const Connection& connection) const {
  return connection.channel == Channel::kForward && (!accept_forwards_ || connection.awaits_turn);
}

void PeerListener::AcceptForwards(bool accept) {
  if (accept == accept_forwards_) return;
  accept_forwards_ = accept;
  for (std::unique_ptr<Connection>& connection : connections_) {
    if (!connection->socket.is_open() || connection->channel != Channel::kForward) continue;
    if (!Waits(*connection)) {
      if (connection->large_since_ns != 0) connection->large_since_ns = loop_->now_ns;
      OnArrival(*connection);
      event_add(connection->socket.read_event, nullptr);
      // Whole frames may lie in the buffer, for which no event would come.
      TakeFrames(connection.get());
    } else {
      event_del(connection->socket.read_event);
    }
  }
}

}  // namespace metastore::net

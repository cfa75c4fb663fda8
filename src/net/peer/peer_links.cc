#include "net/peer/peer_links.h"

#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <deque>
#include <optional>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "base/os/sockets.h"
#include "machine/membership_change.h"
#include "net/peer/peer_auth.h"

namespace metastore::net {

using replica::wire::Channel;
using replica::wire::Frame;
using replica::wire::FrameType;

namespace {

constexpr int64_t kDialMinNs = 20'000'000;
// Also after a refusal, because the dialling shows an emptied member that its cluster exists.
constexpr int64_t kDialMaxNs = 500'000'000;
// For each step of a connection's set-up, which with TLS and a secret has five round trips.
constexpr int64_t kDialTimeoutNs = 2'000'000'000;
// How old the address of a name may be when its host is dialled without asking for it anew.
constexpr int64_t kAddressNs = 1'000'000'000;
// A peer that is heard and cannot be reached for so long has a wrong address, or a firewall
// between.
constexpr int64_t kOneWayNs = 2'000'000'000;
constexpr int kMaxIovecs = 64;

const char* ChannelName(Channel channel) {
  switch (channel) {
    case Channel::kRaft:
      return "raft";
    case Channel::kForward:
      return "forward";
    case Channel::kSnapshot:
      return "snapshot";
    case Channel::kAppend:
      return "append";
  }
  return "?";
}

// A frame, or an end of one that is shared.
struct Piece {
  std::string own;
  std::shared_ptr<const std::string> shared;
  std::string_view bytes() const { return shared ? *shared : own; }
};

}  // namespace

class PeerLinks::Link {
 public:
  Link(Peer* peer, Channel channel);

  // Both sides have accepted the other's Hello.
  bool is_up() const { return is_up_; }

  // --- whoever plays the raft role -------------------------------------------------------------
  bool HasCapacity(size_t bytes) const {
    return queue_.empty() || queue_bytes_ + bytes <= kMaxLinkQueueBytes;
  }
  // False: dropped.
  bool Put(std::string&& frame, std::shared_ptr<const std::string>&& rest);
  // False: the loop has to go on.
  bool Flush() { return !HasUnsent() || SendQueue() == Sent::kAll; }

  // --- the loop's thread -----------------------------------------------------------------------
  // After a Flush that has left something.
  void AwaitRoom() {
    if (HasUnsent()) ArmWrite(true);
  }
  bool IsDue() const;
  void Dial();
  void DialAtOnce();
  void DialNameFirst() { tries_source_ = false; }
  // The peer has connected from another address than `old`.
  void OnMoved(const std::optional<Address>& old);
  void GiveUpIfLate();
  // True: it has queued a ping.
  bool Check();

 private:
  enum class Sent : uint8_t { kAll, kSome, kFailed };

  // What a full socket has not taken leaves when it is writable.
  bool HasUnsent() const { return is_up_ && !write_armed_ && !queue_.empty(); }
  Sent SendQueue();
  void ArmWrite(bool armed);
  void OnWritable();
  void OnReadable();
  void ShakeHands();
  void SayHello();
  // False: the link has failed, or may be gone.
  bool TakeFrame(const Frame& frame);
  void TakeHello(const peer::Hello& hello);
  void TakeRefusal(const peer::Refusal& refusal);
  void FailTls();
  enum class Cause : uint8_t { kError, kSilence, kMoved };
  void Fail(Cause cause = Cause::kError);

  Peer* const peer_;
  const Channel channel_;
  PeerSocket socket_;
  PeerAuth auth_{{}, PeerAuth::Side::kDialler};
  std::string shared_secrets_;  // adopted only if the Hello after them is accepted
  int silent_checks_ = 0;
  bool is_up_ = false;
  bool write_armed_ = false;
  std::deque<Piece> queue_;
  size_t queue_bytes_ = 0;
  size_t front_sent_ = 0;
  std::string input_;
  int64_t dial_at_ns_ = 0;
  int64_t dialled_ns_ = 0;
  int64_t backs_off_from_ns_ = 0;
  size_t failed_dials_ = 0;  // each moves on to the peer's next address
  int64_t backoff_ns_ = kDialMinNs;
  Address address_;            // the last one dialled
  bool is_at_source_ = false;  // that was Peer::source
  bool tries_source_ = false;  // next; after failures it alternates with the name's addresses
  bool is_outdated_ = false;   // the peer has left that address
};

struct PeerLinks::Peer {
  Peer(PeerLoop* loop, PeerHello* hello, raft::NodeId id, const replica::PeerAddress& member)
      : loop(loop), hello(hello), id(id), member(member) {}

  // Warns once of each time that it is so.
  void WatchOneWay(int64_t now_ns, int64_t last_contact_ns);
  bool MayDialSource() const {
    return source && is_heard && std::ranges::count(addresses, *source) == 0;
  }

  PeerLoop* const loop;
  PeerHello* const hello;
  const raft::NodeId id;
  const replica::PeerAddress member;
  std::string host;  // with the port, what the member's url says
  uint16_t port = 0;
  bool numeric = false;            // needs no lookup
  std::vector<Address> addresses;  // as last looked up
  bool asked = false;              // a lookup is in flight
  int64_t looked_up_ns = 0;        // 0: never
  std::string last_refusal;        // one line for all links
  int64_t one_way_since_ns = 0;    // it is heard and cannot be reached; 0: it is not so
  bool told_one_way = false;       // since it was last reached
  bool told_no_address = false;
  // The host from which it last connected, with its peer port. Behind NAT or a proxy that is
  // another machine, so it is dialled only while the peer is heard and its name's addresses fail.
  std::optional<Address> source;
  enum class Source : uint8_t { kUntried, kRight, kFailed } source_state = Source::kUntried;
  bool is_heard = false;
  // By channel.
  std::array<Link, replica::wire::kChannels> links = {{{this, Channel::kRaft},
                                                       {this, Channel::kForward},
                                                       {this, Channel::kSnapshot},
                                                       {this, Channel::kAppend}}};
};

// --- Link: dialling ------------------------------------------------------------------------------

PeerLinks::Link::Link(Peer* peer, Channel channel) : peer_(peer), channel_(channel) {}

bool PeerLinks::Link::Check() {
  if (!is_up_) return false;
  if (++silent_checks_ >= kMaxSilentChecks) Fail(Cause::kSilence);
  return queue_.empty() && Put(replica::wire::MakeFrame(FrameType::kPing, ""), nullptr);
}

bool PeerLinks::Link::IsDue() const {
  return !socket_.is_open() && peer_->loop->now_ns >= dial_at_ns_;
}

void PeerLinks::Link::DialAtOnce() {
  if (!socket_.is_open()) dial_at_ns_ = peer_->loop->now_ns;
}

void PeerLinks::Link::OnMoved(const std::optional<Address>& old) {
  is_outdated_ = socket_.is_open() && old && (!is_up_ || address_ == old);
  is_at_source_ = false;
}

void PeerLinks::Link::GiveUpIfLate() {
  if (std::exchange(is_outdated_, false) && socket_.is_open()) return Fail(Cause::kMoved);
  if (socket_.is_open() && !is_up_ && peer_->loop->now_ns - dialled_ns_ > kDialTimeoutNs) Fail();
}

void PeerLinks::Link::Dial() {
  const std::vector<Address>& named = peer_->addresses;
  is_at_source_ = peer_->MayDialSource() && (tries_source_ || named.empty());
  const Address& address = address_ =
      is_at_source_ ? *peer_->source : named[failed_dials_ % named.size()];
  dialled_ns_ = peer_->loop->now_ns;
  const int fd = os::OpenSocket(address.bytes.ss_family);
  if (fd < 0) return Fail();
  socket_.Open(fd);
  const auto* to = reinterpret_cast<const sockaddr*>(&address.bytes);
  if (connect(fd, to, address.length) != 0 && errno != EINPROGRESS) return Fail();
  socket_.read_event = event_new(
      peer_->loop->base, fd, EV_READ | EV_PERSIST,
      [](evutil_socket_t, short, void* link) { static_cast<Link*>(link)->OnReadable(); }, this);
  socket_.write_event = event_new(
      peer_->loop->base, fd, EV_WRITE | EV_PERSIST,
      [](evutil_socket_t, short, void* link) { static_cast<Link*>(link)->OnWritable(); }, this);
  ArmWrite(true);
}

void PeerLinks::Link::OnWritable() {
  peer_->loop->Enter();
  if (is_up_) {
    const Sent sent = SendQueue();
    return sent == Sent::kFailed ? Fail() : ArmWrite(sent == Sent::kSome);
  }
  if (socket_.tls != nullptr) return ShakeHands();
  int error = 0;
  socklen_t length = sizeof error;
  getsockopt(socket_.fd, SOL_SOCKET, SO_ERROR, &error, &length);
  if (error != 0) return Fail();
  dialled_ns_ = peer_->loop->now_ns;
  event_add(socket_.read_event, nullptr);
  ArmWrite(false);
  const TlsCredentials* tls = peer_->loop->options.tls;
  if (tls == nullptr) return SayHello();
  socket_.tls = tls->DialPeer(socket_.fd);
  ShakeHands();
}

void PeerLinks::Link::ShakeHands() {
  const TlsStream::Handshake state = socket_.tls->ShakeHands();
  if (state == TlsStream::Handshake::kFailed) return FailTls();
  ArmWrite(state == TlsStream::Handshake::kWantsWrite);
  if (state == TlsStream::Handshake::kDone) SayHello();
}

// Nothing but the Hello leaves before the other side has said who it is: a member that comes back
// with an empty disk must not be led as if it still had its log.
void PeerLinks::Link::SayHello() {
  auth_ = PeerAuth(peer_->loop->options.guard->Secrets(), PeerAuth::Side::kDialler);
  shared_secrets_.clear();
  const std::string frame =
      peer_->hello->To(peer_->id, channel_, auth_.NewNonce(), peer_->member.url);
  auth_.OnFirstFrame(std::string_view(frame).substr(replica::wire::kFrameHeaderBytes));
  if (!socket_.Send(frame)) Fail();
}

void PeerLinks::Link::OnReadable() {
  peer_->loop->Enter();
  if (!is_up_) dialled_ns_ = peer_->loop->now_ns;
  if (socket_.tls != nullptr && !socket_.tls->established()) return ShakeHands();
  char buffer[TlsStream::kLeastRoom];
  const ssize_t got = socket_.Receive(buffer, sizeof buffer);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
  // In TLS 1.3 it may refuse this node's certificate when for this side all is done.
  if (got < 0 && socket_.tls != nullptr) return FailTls();
  if (got <= 0) return Fail();
  input_.append(buffer, static_cast<size_t>(got));
  for (;;) {
    const std::string input = input_;
    std::string_view rest = input;
    size_t wanted;
    Result<Frame> frame = replica::wire::TakeFrame(&rest, &wanted);
    if (frame.code() == Code::kNotFound && wanted <= sizeof buffer) return;
    if (!frame.ok()) return Fail();
    input_ = rest;
    if (!TakeFrame(*frame)) return;
  }
}

bool PeerLinks::Link::TakeFrame(const Frame& frame) {
  silent_checks_ = 0;
  if (frame.type == FrameType::kPing) return true;
  if (frame.type == FrameType::kProof) {
    auth_.OnProof(frame.body);
    return true;
  }
  if (frame.type == FrameType::kSecrets) {
    shared_secrets_ = auth_.Crypt(frame.body);
    return true;
  }
  if (frame.type == FrameType::kChallenge && !is_up_ && auth_.OnChallenge(frame.body) &&
      socket_.Send(auth_.ProofFrame())) {
    return true;
  }
  const int size = static_cast<int>(frame.body.size());
  peer::Hello hello;
  peer::Refusal refusal;
  if (frame.type == FrameType::kHello && !is_up_ && hello.ParseFromArray(frame.body.data(), size)) {
    TakeHello(hello);
  } else if (frame.type == FrameType::kRefusal && refusal.ParseFromArray(frame.body.data(), size)) {
    TakeRefusal(refusal);
  } else {
    Fail();
  }
  return false;
}

void PeerLinks::Link::TakeHello(const peer::Hello& hello) {
  PeerGuard& guard = *peer_->loop->options.guard;
  std::optional<peer::Refusal> refusal = peer_->hello->CheckRelease(hello);
  if (!refusal && !peer_->hello->Admits(auth_, socket_.fd, hello)) {
    refusal = peer_->hello->NewRefusal(guard.NeedsProof()
                                           ? "it does not prove this node's cluster-secret"
                                           : "it has not proved that it belongs to the cluster");
  }
  if (!refusal) refusal = peer_->hello->Check(hello);
  if (!refusal && hello.from() != peer_->id) {
    refusal.emplace().set_reason("another node answers at its address");
  }
  if (refusal && is_at_source_) return Fail();
  peer_->loop->handler->OnContact(
      peer_->id, {.answered = true, .accepted = !refusal, .has_history = hello.has_history()});
  if (refusal) {
    peer_->hello->Warn("not sending to node " + std::to_string(peer_->id), refusal->reason());
    return Fail();
  }
  guard.Adopt(peer_->id, shared_secrets_);
  is_up_ = true;
  peer_->last_refusal.clear();
  if (is_at_source_ &&
      std::exchange(peer_->source_state, Peer::Source::kRight) != Peer::Source::kRight &&
      peer_->looked_up_ns != 0 && peer_->MayDialSource()) {
    log::info("reached node {} at the address from which it connects; {} does not resolve to it",
              peer_->id, peer_->host);
  }
  log::debug("connected to node {} ({})", peer_->id, ChannelName(channel_));
  replica::TransportHandler* const handler = peer_->loop->handler;
  const Channel channel = channel_;
  peer_->hello->Accept(hello);
  handler->OnLinkUp(hello.from(), channel);
}

void PeerLinks::Link::TakeRefusal(const peer::Refusal& refusal) {
  if (is_at_source_) return Fail();  // it may come from a stranger
  const raft::NodeId peer = peer_->id;
  replica::TransportHandler* const handler = peer_->loop->handler;
  if (refusal.reason() != peer_->last_refusal) {
    log::error("node {} refuses this node: {}", peer, refusal.reason());
    peer_->last_refusal = refusal.reason();
  }
  PeerGuard& guard = *peer_->loop->options.guard;
  const bool trusted =
      auth_.proven() || (!guard.NeedsProof() && guard.AdmitsAnonymous(IsFromLoopback(socket_.fd)));
  handler->OnContact(peer, {.answered = true,
                            .has_history = !refusal.log_is_empty(),
                            .other_history = trusted && refusal.other_history()});
  Fail();
  if (trusted && refusal.not_a_member()) handler->OnNotAMember(peer, refusal.membership_index());
}

// Where they cannot agree at all only an operator can help, who is told once.
void PeerLinks::Link::FailTls() {
  const std::string& error = socket_.tls->error();
  if (is_up_ || is_at_source_ || error.empty()) return Fail();
  if (error != peer_->last_refusal) {
    log::error(
        "the TLS handshake failed with node {}: {} (tls-cluster and the CA must be the same on "
        "every node)",
        peer_->id, error);
    peer_->last_refusal = error;
  }
  Fail();
}

void PeerLinks::Link::Fail(Cause cause) {
  const bool was_up = std::exchange(is_up_, false);
  if (!was_up && !is_at_source_) ++failed_dials_;
  const int64_t now_ns = peer_->loop->now_ns;
  // A link that worked for a while starts over with a short wait, and keeps to it at first: a
  // leader that does not reach its followers again within their promises is replaced.
  if (was_up && now_ns - dialled_ns_ > kDialMaxNs) {
    backoff_ns_ = kDialMinNs;
    backs_off_from_ns_ = now_ns + kDialMaxNs;
  }
  dial_at_ns_ = now_ns + backoff_ns_;
  if (is_at_source_ && peer_->source_state == Peer::Source::kUntried) {
    peer_->source_state = Peer::Source::kFailed;
  }
  tries_source_ = cause == Cause::kMoved || was_up == is_at_source_;
  if (tries_source_ && !is_at_source_ && peer_->MayDialSource()) dial_at_ns_ = now_ns;
  if (now_ns >= backs_off_from_ns_) backoff_ns_ *= 2;
  backoff_ns_ = std::min(backoff_ns_, kDialMaxNs);
  socket_.Close();
  write_armed_ = false;
  queue_.clear();
  queue_bytes_ = 0;
  front_sent_ = 0;
  input_.clear();
  if (!was_up) return;
  log::debug("lost the connection to node {} ({})", peer_->id, ChannelName(channel_));
  if (channel_ == Channel::kRaft && cause == Cause::kError) {
    peer_->loop->handler->OnDisconnected(peer_->id);
  }
  peer_->loop->handler->OnLinkDown(peer_->id, channel_);
}

// --- Link: sending -------------------------------------------------------------------------------

bool PeerLinks::Link::Put(std::string&& frame, std::shared_ptr<const std::string>&& rest) {
  if (!is_up_) return false;
  // The frame's own size does not count. A large append would otherwise be dropped each time, in
  // favour of the smaller ones after it, which the follower cannot use without it.
  if (queue_bytes_ >= kMaxLinkQueueBytes) return false;
  queue_bytes_ += frame.size() + (rest ? rest->size() : 0);
  queue_.push_back({std::move(frame), nullptr});
  if (rest) queue_.push_back({{}, std::move(rest)});
  return true;
}

PeerLinks::Link::Sent PeerLinks::Link::SendQueue() {
  while (!queue_.empty()) {
    iovec vectors[kMaxIovecs];
    int count = 0;
    size_t skip = front_sent_;
    for (const Piece& piece : queue_) {
      if (count == kMaxIovecs) break;
      const std::string_view bytes = piece.bytes().substr(skip);
      vectors[count].iov_base = const_cast<char*>(bytes.data());
      vectors[count].iov_len = bytes.size();
      skip = 0;
      ++count;
    }
    const ssize_t sent = net::Send(socket_.fd, socket_.tls.get(), vectors, count);
    if (sent < 0) return errno == EAGAIN || errno == EINTR ? Sent::kSome : Sent::kFailed;
    front_sent_ += static_cast<size_t>(sent);
    while (!queue_.empty() && front_sent_ >= queue_.front().bytes().size()) {
      front_sent_ -= queue_.front().bytes().size();
      queue_bytes_ -= queue_.front().bytes().size();
      queue_.pop_front();
    }
  }
  return Sent::kAll;
}

void PeerLinks::Link::ArmWrite(bool armed) {
  if (write_armed_ == armed) return;
  write_armed_ = armed;
  if (armed) {
    event_add(socket_.write_event, nullptr);
  } else {
    event_del(socket_.write_event);
  }
}

// --- Peer ----------------------------------------------------------------------------------------

void PeerLinks::Peer::WatchOneWay(int64_t now_ns, int64_t last_contact_ns) {
  const bool reached =
      std::any_of(links.begin(), links.end(), [](const Link& link) { return link.is_up(); });
  if (reached) told_one_way = false;
  // One that is down is not heard either, and costs no line.
  if (reached || !last_refusal.empty() || now_ns - last_contact_ns > kOneWayNs / 2) {
    one_way_since_ns = 0;
  } else if (one_way_since_ns == 0) {
    one_way_since_ns = now_ns;
  } else if (now_ns - one_way_since_ns > kOneWayNs && !told_one_way) {
    log::warn("node {} reaches this node, which cannot reach it at {}", id, member.url);
    told_one_way = true;
  }
}

// --- PeerLinks -----------------------------------------------------------------------------------

PeerLinks::PeerLinks(PeerLoop* loop, PeerHello* hello)
    : loop_(loop),
      hello_(hello),
      resolver_(loop->options.look_up ? loop->options.look_up : &LookUp, loop->wakeup) {}

PeerLinks::~PeerLinks() = default;

void PeerLinks::Send(raft::NodeId to, Channel channel, std::string&& frame,
                     std::shared_ptr<const std::string>&& rest) {
  auto peer = peers_.find(to);
  if (peer == peers_.end()) return;
  Link& link = peer->second->links[static_cast<size_t>(channel)];
  has_unsent_ |= link.Put(std::move(frame), std::move(rest));
}

bool PeerLinks::HasCapacity(raft::NodeId to, Channel channel, size_t bytes) const {
  const auto peer = peers_.find(to);
  return peer == peers_.end() ||
         peer->second->links[static_cast<size_t>(channel)].HasCapacity(bytes);
}

bool PeerLinks::Flush() {
  if (!has_unsent_) return true;
  has_unsent_ = false;
  for (auto& [id, peer] : peers_) {
    for (Link& link : peer->links) has_unsent_ |= !link.Flush();
  }
  return !has_unsent_;
}

void PeerLinks::FlushInLoop() {
  if (Flush()) return;
  has_unsent_ = false;
  for (auto& [id, peer] : peers_) {
    for (Link& link : peer->links) link.AwaitRoom();
  }
}

std::vector<raft::NodeId> PeerLinks::SetPeers(
    const std::map<raft::NodeId, replica::PeerAddress>& addresses) {
  std::vector<raft::NodeId> gone;
  std::erase_if(peers_, [&](const auto& entry) {
    const auto& [id, peer] = entry;
    const auto address = addresses.find(id);
    const bool same = address != addresses.end() && address->second.added == peer->member.added;
    if (!same) gone.push_back(id);
    return !same || address->second.url != peer->member.url;
  });
  for (const auto& [id, address] : addresses) {
    if (id == loop_->options.id || peers_.contains(id)) continue;
    auto peer = std::make_unique<Peer>(loop_, hello_, id, address);
    if (!replica::SplitUrl(address.url, &peer->host, &peer->port)) continue;
    peer->addresses = ParseAddress(peer->host, peer->port);
    peer->numeric = !peer->addresses.empty();
    peers_.emplace(id, std::move(peer));
  }
  return gone;
}

void PeerLinks::Dial(const std::map<raft::NodeId, int64_t>& last_contact_ns) {
  TakeAddresses();
  for (auto& [id, peer] : peers_) {
    const auto heard = last_contact_ns.find(id);
    const int64_t heard_ns = heard == last_contact_ns.end() ? 0 : heard->second;
    peer->WatchOneWay(loop_->now_ns, heard_ns);
    peer->is_heard = heard_ns != 0 && loop_->now_ns - heard_ns < kOneWayNs / 2;
    for (Link& link : peer->links) {
      link.GiveUpIfLate();
      if (loop_->checks_links) has_unsent_ |= link.Check();
      if (link.IsDue() && HasAddress(peer.get())) link.Dial();
    }
  }
}

void PeerLinks::OnHeard(raft::NodeId from, const std::string& host) {
  auto found = peers_.find(from);
  if (found == peers_.end()) return;
  Peer& peer = *found->second;
  const std::vector<Address> source = ParseAddress(host, peer.port);
  if (!peer.numeric && !source.empty() && source.front() != peer.source) {
    for (Link& link : peer.links) link.OnMoved(peer.source);
    peer.source = source.front();
    peer.source_state = Peer::Source::kUntried;
    peer.last_refusal.clear();
  } else if (peer.source_state == Peer::Source::kFailed) {
    for (Link& link : peer.links) link.DialNameFirst();
  }
  if (!peer.last_refusal.empty()) return;
  for (Link& link : peer.links) link.DialAtOnce();
}

void PeerLinks::TakeAddresses() {
  resolver_.TakeAnswers(&answers_);
  for (const Resolver::Answer& answer : answers_) {
    for (auto& [id, peer] : peers_) {
      if (peer->host != answer.host || peer->port != answer.port) continue;
      peer->asked = false;
      peer->looked_up_ns = loop_->now_ns;
      const std::vector<Address>& found = answer.addresses;
      if (found.empty() && peer->addresses.empty() && !std::exchange(peer->told_no_address, true)) {
        log::warn("the name {} of node {} does not resolve yet; retrying", peer->host, id);
      }
      // A name server that rotates its answers could otherwise keep a link on a dead address.
      const bool same = std::is_permutation(found.begin(), found.end(), peer->addresses.begin(),
                                            peer->addresses.end());
      if (!found.empty() && !same) peer->addresses = found;
    }
  }
}

bool PeerLinks::HasAddress(Peer* peer) {
  if (peer->numeric) return true;
  const bool fresh = peer->looked_up_ns != 0 && loop_->now_ns - peer->looked_up_ns < kAddressNs;
  if (!fresh && !peer->asked) {
    peer->asked = true;
    resolver_.Ask(peer->host, peer->port);
  }
  return !peer->addresses.empty() || peer->MayDialSource();
}

}  // namespace metastore::net

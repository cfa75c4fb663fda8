#include "replica/peers/peer_calls.h"

#include <utility>

#include "base/coding.h"
#include "replica/peers/peer_router.h"

namespace metastore::replica {
namespace {

constexpr char kCallRequest = 'q';
constexpr char kCallAnswer = 'a';
constexpr size_t kCallHeaderBytes = 1 + sizeof(uint64_t);

std::string CallFrame(char kind, uint64_t call, std::string_view bytes) {
  std::string frame(1, kind);
  PutBig64(&frame, call);
  return frame.append(bytes);
}

}  // namespace

// Halving the first number keeps the counter from wrapping around.
PeerCalls::PeerCalls(Options options, const Clock* clock, Transport* transport, PeerRouter* router)
    : options_(std::move(options)),
      clock_(clock),
      transport_(transport),
      next_call_(options_.first_call / 2) {
  router->Handle({wire::FrameType::kPeerCall}, [this](raft::NodeId from, const wire::Frame& frame) {
    return OnFrame(from, frame.body);
  });
}

void PeerCalls::Start(Responder responder) {
  thread_ = os::Thread([this, responder = std::move(responder)] { Respond(responder); });
}

void PeerCalls::Stop() {
  requests_.Close();
  if (thread_.joinable()) thread_.Join();
}

bool PeerCalls::Call(std::string request, Done done) {
  CHECK_LE(request.size(), kMaxRequestBytes);
  if (calls_in_flight_.fetch_add(1) >= kMaxCalls) {
    --calls_in_flight_;
    return false;
  }
  options_.post(
      [this, request = std::move(request), done = std::move(done)] { Begin(request, done); });
  return true;
}

std::set<raft::NodeId> PeerCalls::ReachablePeers() const {
  std::set<raft::NodeId> peers;
  for (const PeerInfo& peer : options_.info().peers) {
    if (peer.state_health == StateHealth::kMissing) continue;  // it runs no server
    if (peer.linked_since_ms > 0) peers.insert(peer.id);
  }
  return peers;
}

void PeerCalls::Send(raft::NodeId to, std::string_view frame) {
  // Heartbeats must not queue behind it.
  transport_->Send(to, wire::Channel::kAppend, wire::MakeFrame(wire::FrameType::kPeerCall, frame));
}

void PeerCalls::Begin(std::string_view request, Done done) {
  const uint64_t number = next_call_++;
  OpenCall& call = open_[number];
  call.deadline_ns = Deadline();
  call.awaited = ReachablePeers();
  call.done = std::move(done);
  const std::string frame = CallFrame(kCallRequest, number, request);
  for (const raft::NodeId peer : call.awaited) Send(peer, frame);
  if (call.awaited.empty()) Finish(number);
}

void PeerCalls::Finish(uint64_t call) {
  const auto finished = open_.extract(call);
  --calls_in_flight_;
  finished.mapped().done(finished.mapped().answers);
}

bool PeerCalls::OnFrame(raft::NodeId from, std::string_view frame) {
  if (frame.size() < kCallHeaderBytes) return false;
  const uint64_t number = ReadBig64(&frame[1]);
  const std::string_view bytes = frame.substr(kCallHeaderBytes);
  if (frame[0] == kCallRequest) {
    if (bytes.size() > kMaxRequestBytes) return false;
    if (requests_waiting_ >= kMaxCalls) return true;
    ++requests_waiting_;
    requests_.Put({from, number, Deadline(), std::string(bytes)});
    return true;
  }
  if (frame[0] != kCallAnswer) return false;
  const auto call = open_.find(number);
  if (call == open_.end() || call->second.awaited.erase(from) == 0) return true;
  call->second.answers.emplace(from, bytes);
  if (call->second.awaited.empty()) Finish(number);
  return true;
}

void PeerCalls::OnTurn(int64_t now_ns) {
  while (!open_.empty() && open_.begin()->second.deadline_ns <= now_ns) {
    Finish(open_.begin()->first);
  }
}

void PeerCalls::Respond(const Responder& responder) {
  os::NameThread("peer-calls");
  std::vector<Request> requests;
  for (requests_.WaitAndTakeAll(&requests); !requests.empty();
       requests_.WaitAndTakeAll(&requests)) {
    for (const Request& request : requests) {
      --requests_waiting_;
      if (clock_->BootNs() >= request.deadline_ns) continue;  // the caller has given up
      options_.post([this, to = request.from,
                     frame = CallFrame(kCallAnswer, request.call, responder(request.bytes))] {
        Send(to, frame);
      });
    }
  }
}

}  // namespace metastore::replica

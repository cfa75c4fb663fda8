// EarlyResponder: serves the peer port of a node that has no data directory yet, on a thread of its
// own. It accepts no peer, and only passes on who has called.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/os/thread.h"
#include "net/peer/peer_transport.h"
#include "replica/peer.pb.h"

namespace metastore {

class EarlyResponder final : private replica::TransportHandler {
 public:
  // Both run on the responder's thread.
  struct Calls {
    // Returns the frame to answer with, or an empty string to hang up.
    std::function<std::string(const peer::Join& join)> on_join;
    std::function<void(raft::NodeId peer, const replica::PeerContact& contact)> on_contact;
  };

  static Result<std::unique_ptr<EarlyResponder>> Start(net::PeerTransportOptions options,
                                                       Calls calls) {
    options.accepts_peers = false;
    Result<std::unique_ptr<replica::Transport>> transport = net::MakePeerTransport(options);
    if (!transport.ok()) return transport.status();
    return std::make_unique<EarlyResponder>(std::move(*transport), std::move(calls));
  }

  EarlyResponder(std::unique_ptr<replica::Transport> transport, Calls calls)
      : transport_(std::move(transport)),
        calls_(std::move(calls)),
        thread_([this] { transport_->Run(this); }) {}
  ~EarlyResponder() override {
    transport_->Stop();
    thread_.Join();
  }
  EarlyResponder(const EarlyResponder&) = delete;
  EarlyResponder& operator=(const EarlyResponder&) = delete;

 private:
  void OnJoin(uint64_t connection, std::string_view body) override {
    peer::Join join;
    const bool parsed = join.ParseFromArray(body.data(), static_cast<int>(body.size()));
    transport_->AnswerJoin(connection, parsed ? calls_.on_join(join) : "");
  }
  void OnContact(raft::NodeId peer, const replica::PeerContact& contact) override {
    calls_.on_contact(peer, contact);
  }

  // The transport accepts no peer, so there is nothing else to handle.
  void Enter() override {}
  void Leave() override {}
  void OnTurn() override {}
  bool OnFrame(raft::NodeId, const replica::wire::Frame&) override { return false; }
  void OnLinkUp(raft::NodeId, replica::wire::Channel) override {}
  void OnLinkDown(raft::NodeId, replica::wire::Channel) override {}
  bool KnowsDisk(raft::NodeId, uint64_t) override { return false; }
  replica::Greeting GreetingTo(raft::NodeId) override { return {}; }
  void OnGreeting(raft::NodeId, const replica::Greeting&) override {}
  std::optional<raft::Index> NotAMember(raft::NodeId, raft::Index) override { return {}; }
  void OnNotAMember(raft::NodeId, raft::Index) override {}

  const std::unique_ptr<replica::Transport> transport_;
  const Calls calls_;
  os::Thread thread_;
};

}  // namespace metastore

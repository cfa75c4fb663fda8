#include "net/peer/peer_transport.h"

#include <event2/event.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <utility>

#include "base/clock.h"
#include "base/os/sockets.h"
#include "base/thread_role.h"
#include "net/peer/peer_hello.h"
#include "net/peer/peer_links.h"
#include "net/peer/peer_listener.h"
#include "net/peer/peer_loop.h"

namespace metastore::net {
namespace {

using replica::wire::Channel;

// libevent's clock advances in steps of up to this size, and it waits again if a timer seems early.
constexpr int64_t kClockStepNs = 4'000'000;

class PeerTransport : public replica::Transport {
 public:
  explicit PeerTransport(std::unique_ptr<PeerLoop> loop)
      : loop_(std::move(loop)),
        hello_(loop_.get()),
        links_(loop_.get(), &hello_),
        listener_(loop_.get(), &hello_, &links_) {}

  void Run(replica::TransportHandler* handler) override {
    role_.Bind();
    loop_->handler = handler;
    event* wake = event_new(loop_->base, loop_->wakeup->fd(), EV_READ | EV_PERSIST | EV_ET, &OnWake,
                            loop_->wakeup.get());
    event_add(wake, nullptr);
    const int64_t tick_ns = loop_->options.tick_ns;
    event* timer = event_new(
        loop_->base, -1, EV_PERSIST, [](evutil_socket_t, short, void*) {}, nullptr);
    loop_->Enter();
    int64_t checked_ns = 0;
    bool is_ticking = false;
    while (!stopping_.load(std::memory_order_acquire)) {
      loop_->now_ns = SystemClock()->BootNs();
      loop_->checks_links = loop_->now_ns - checked_ns >= kLinkCheckNs;
      if (loop_->checks_links) checked_ns = loop_->now_ns;
      links_.Dial(listener_.last_contact_ns());
      const int64_t idle_until_ns = handler->IdleUntilNs();
      loop_->sleep_ns = idle_until_ns == 0 ? 0 : idle_until_ns - loop_->now_ns;
      if (!std::exchange(is_ticking, idle_until_ns == 0) || !is_ticking) {
        const int64_t steps = std::max<int64_t>(loop_->sleep_ns, 0) / kClockStepNs + 1;
        const int64_t ns = is_ticking ? tick_ns : steps * kClockStepNs;
        const timeval wait{ns / 1'000'000'000, static_cast<suseconds_t>(ns % 1'000'000'000 / 1000)};
        event_add(timer, &wait);
      }
      loop_->Leave();
      event_base_loop(loop_->base, EVLOOP_ONCE);
      loop_->Enter();
      handler->OnTurn();
      links_.FlushInLoop();
      listener_.EndTurn();
    }
    links_.FlushInLoop();
    loop_->Leave();
    event_free(timer);
    event_free(wake);
  }
  void Wake() override { loop_->wakeup->Signal(); }
  void Stop() override {
    stopping_.store(true, std::memory_order_release);
    Wake();
  }

  void Send(raft::NodeId to, Channel channel, std::string frame,
            std::shared_ptr<const std::string> rest) override {
    links_.Send(to, channel, std::move(frame), std::move(rest));
  }
  bool HasCapacity(raft::NodeId to, Channel channel, size_t bytes) const override {
    return links_.HasCapacity(to, channel, bytes);
  }
  void Flush() override {
    if (!links_.Flush()) Wake();
  }

  void SetPeers(const std::map<raft::NodeId, replica::PeerAddress>& peers) override {
    role_.Assert();
    for (raft::NodeId gone : links_.SetPeers(peers)) listener_.Drop(gone);
  }
  Status Listen() override { return listener_.Listen(); }
  void AnswerJoin(uint64_t connection, std::string frame) override {
    role_.Assert();
    listener_.AnswerJoin(connection, frame);
  }
  void AcceptForwards(bool accept) override { listener_.AcceptForwards(accept); }
  int64_t LastSlowFrameNs() const override { return listener_.slow_frame_ns(); }
  int64_t LastArrivalNs(raft::NodeId peer, Channel channel) const override {
    return listener_.LastArrivalNs(peer, channel);
  }
  int64_t LastContactNs(raft::NodeId peer) const override {
    const auto heard = listener_.last_contact_ns().find(peer);
    return heard == listener_.last_contact_ns().end() ? 0 : heard->second;
  }

 private:
  // The event is edge-triggered, so each write reports it, and the counter need not be read.
  static void OnWake(evutil_socket_t, short, void* wakeup) {
    static_cast<os::Wakeup*>(wakeup)->ClearAfterEdge();
  }

  const std::unique_ptr<PeerLoop> loop_;
  PeerHello hello_;
  PeerLinks links_;
  PeerListener listener_;
  ThreadRole role_;  // the loop's thread
  std::atomic<bool> stopping_{false};
};

}  // namespace

Result<std::unique_ptr<replica::Transport>> MakePeerTransport(const PeerTransportOptions& options) {
  auto loop = std::make_unique<PeerLoop>(options);
  if (loop->base == nullptr || loop->wakeup->fd() < 0) {
    return Status::IoError("cannot create an event loop");
  }
  auto transport = std::make_unique<PeerTransport>(std::move(loop));
  if (options.listen) RETURN_IF_ERROR(transport->Listen());
  return std::unique_ptr<replica::Transport>(std::move(transport));
}

}  // namespace metastore::net

// Front: a real Server and IoLoop, with listeners on Unix sockets, in front of one node of a
// simulated cluster. Everything runs on the test's thread and in simulated time, except the reads
// that wait for the disk.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>

#include "config/config.h"
#include "net/io_loop.h"
#include "replica/jobs/board.h"
#include "tests/support/timed_node.h"

namespace metastore::crossing {

inline constexpr raft::NodeId kFrontNode = 1;

class Front final : public replica::Replica, public Clock, private replica::LaneSink {
 public:
  // Before the node starts.
  explicit Front(replica::timed::World* world) : world_(*world) {
    world->machine(kFrontNode).front = this;
  }
  ~Front() override;
  // Once it runs.
  void Start();
  // Makes the loop look at its sockets and its mail at once.
  void Wake();
  // Cold reads wait while this is set.
  void HoldDisk(bool holds);

  server::Server& server() { return *server_; }
  net::IoLoop& loop() { return *loop_; }
  std::string path(bool for_http) const { return for_http ? path_ + ".http" : path_; }
  replica::jobs::Board& board() { return board_; }

  std::function<void()> in_turn = [] {};  // is called wherever the loop turns to its replica
  std::function<void()> after_turn = [] {};
  std::set<replica::Routed> routes;  // that apply has reported
  bool has_logged_time = false;
  std::optional<engine::Family> cold_family;  // reading it needs the disk

  int64_t BootNs() const override { return now_ns_; }
  int64_t WallMs() const override { return 1'700'000'000'000 + now_ns_ / replica::timed::kMs; }

  void SetLane(replica::Lane /*lane*/, replica::LaneSink* /*sink*/) override {}
  void Submit(replica::Lane lane, uint64_t ticket, std::string body, uint32_t count) override {
    SubmitAfter(UINT64_MAX, lane, ticket, std::move(body), count);
  }
  void SubmitAfter(uint64_t absences, replica::Lane lane, uint64_t ticket, std::string body,
                   uint32_t count) override;
  bool MayReadNow() override;
  void RequestRead(replica::Lane lane, uint64_t ticket) override;
  void CancelRead(replica::Lane lane, uint64_t ticket) override {
    role().replies().CancelRead(lane, ticket);
  }
  void LogTime(replica::Lane lane, uint64_t ticket) override;
  std::unique_ptr<engine::View> NewView() const override;
  void Tell(const std::shared_ptr<const engine::CommitEvents>& events) override {
    if (loop_ != nullptr && events != nullptr) Deliver(events);
  }
  void Reply(replica::Lane lane, uint64_t ticket, std::string_view reply) override {
    role().replies().Reply(lane, ticket, std::string(reply));
  }
  replica::ReplicaInfo Info() const override;
  void WatchCopies() override { role().WatchCopies(); }
  int64_t RoundNs() const override { return role().round_ns(); }
  replica::Failover& failover() override { return role().failover(); }
  const replica::PresenceStatus* presence() const override {
    return &node().state_machine().presence();
  }
  const replica::jobs::Board& job_board() const override { return board_; }

  // No command of the test needs these.
  void SubmitWhenCurrent(replica::Lane /*lane*/, uint64_t /*ticket*/,
                         std::function<std::string()> /*reply*/) override {}
  void SubmitReload(replica::Lane /*lane*/, uint64_t /*ticket*/) override {}
  void EndTurn(bool /*is_idle*/) override {}
  bool SyncsAreQuick() const override { return false; }
  void AwaitShown() override {}
  bool ShowAnsweredWrites() override { return true; }
  engine::EngineStats EngineStats() const override { return {}; }
  bool DiskNearlyFull() const override { return false; }
  void ChangeOptions(const replica::OptionChanges& /*changes*/) override {}
  void ChangeMembership(replica::MembershipChange /*change*/,
                        std::function<void(const replica::ChangeResult&)> /*done*/) override {}
  replica::ScriptSupervisor* scripts() override { return nullptr; }
  replica::PeerCalls* peer_calls() override { return nullptr; }

 private:
  void Deliver(replica::BatchReply reply) override;
  void Deliver(replica::ReadPermission permission) override;
  void Deliver(std::shared_ptr<const engine::CommitEvents> events) override;

  replica::timed::Node& node() const { return *world_.node(kFrontNode); }
  replica::RaftRole& role() const { return node().role(); }
  void Schedule(int64_t after_ns);
  void Turn();

  replica::timed::World& world_;
  const std::thread::id thread_ = std::this_thread::get_id();
  std::atomic<int64_t> now_ns_ = 0;  // of the loop's turn
  std::atomic<bool> holds_disk_ = false;
  std::atomic<int> busy_turns_ = 0;  // that follow each other at once
  int64_t next_turn_ns_ = INT64_MAX;
  bool has_stopped_ = false;
  int64_t probed_ns_ = 0;
  int64_t ticked_ns_ = 0;
  uint64_t probe_ticket_ = uint64_t{1} << 40;  // of the read that measures the Freshness
  std::string path_;
  replica::jobs::Board board_;
  server::Config config_;
  std::unique_ptr<server::Server> server_;
  net::UnreadReplies unread_;
  net::InputTurns input_turns_;
  std::unique_ptr<net::IoLoop> loop_;
};

}  // namespace metastore::crossing

#include "replica/peers/snapshot_transfer.h"

#include <gtest/gtest.h>

#include <deque>
#include <filesystem>
#include <future>
#include <random>

#include "base/coding.h"
#include "base/mailbox.h"
#include "disk/file.h"
#include "engine/core/system_keys.h"
#include "raft/membership.h"
#include "replica/peer.pb.h"
#include "tests/support/fake_clock.h"
#include "tests/support/memory_engine.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"

namespace metastore::replica {
namespace {

constexpr int64_t kSnapshotTestSecondNs = 1'000'000'000;

// One node's end of the snapshot channel, and its disk.
class SnapshotEnd final : public Transport {
 public:
  explicit SnapshotEnd(const std::string& directory)
      : engine(std::move(
            *engine::Engine::Open({.directory = directory, .write_buffer_bytes = 4 << 20}))),
        worker(Options(directory), engine.get(), &clock_) {
    worker.Start();
  }

  // Waits for the disk, and handles what it has done.
  void Settle() {
    std::promise<void> idle;
    done_.Put([] {});
    worker.Post([&idle] { idle.set_value(); });
    idle.get_future().wait();
    std::vector<std::function<void()>> tasks;
    done_.WaitAndTakeAll(&tasks);
    for (const std::function<void()>& task : tasks) task();
  }

  void Send(raft::NodeId, wire::Channel, std::string frame,
            std::shared_ptr<const std::string>) override {
    sent.push_back(std::move(frame));
  }
  void Run(TransportHandler*) override {}
  void Wake() override {}
  void Stop() override { worker.Stop(); }
  void SetPeers(const std::map<raft::NodeId, PeerAddress>&) override {}
  Status Listen() override { return Status::Ok(); }
  void AnswerJoin(uint64_t, std::string) override {}
  bool HasCapacity(raft::NodeId, wire::Channel, size_t) const override { return true; }
  void Flush() override {}
  void AcceptForwards(bool) override {}
  int64_t LastContactNs(raft::NodeId) const override { return 0; }

  std::unique_ptr<engine::Engine> engine;
  Worker worker;
  std::deque<std::string> sent;

 private:
  WorkerOptions Options(const std::string& directory) {
    WorkerOptions options;
    options.directory = directory;
    options.log_bytes_written = [] { return uint64_t{0}; };
    options.post_back = [this](std::function<void()> task) { done_.Put(std::move(task)); };
    options.on_flushed = [](raft::Position) {};
    return options;
  }

  test::FakeClock clock_;
  Mailbox<std::function<void()>> done_;
};

// The checkpoints of newer versions of RocksDB begin with an empty file, which gets no chunk. This
// engine adds one to the checkpoints of `real`, so that the tests meet it with every version.
class EmptyFileFirst final : public testing_support::MemoryEngine {
 public:
  explicit EmptyFileFirst(engine::Engine* real) : real_(real) {}

  Status Checkpoint(const std::string& directory) override {
    RETURN_IF_ERROR(real_->Checkpoint(directory));
    return engine::WriteFileAtomically(directory + "/0", "");
  }

 private:
  engine::Engine* const real_;
};

class SnapshotTransferTest : public testing::Test {
 protected:
  static constexpr int kValues = 12;  // of one chunk each

  SnapshotTransferTest() {
    engine::Txn& txn = leader_.engine->txn();
    txn.BeginEntry(1, 1, 1);
    for (int i = 0; i < kValues; ++i) {
      std::string value(engine::kCheckpointChunkBytes, '\0');
      for (char& byte : value) byte = static_cast<char>(random_());
      txn.Put(engine::Family::kMeta, std::to_string(i), value);
    }
    engine::Applied applied;
    applied.index = applied.term = 1;
    txn.Put(engine::Family::kSystem, engine::kAppliedKey, engine::EncodeApplied(applied));
    raft::Membership members;
    members.voters = {1};
    members.peers.resize(1);
    members.peers[0].id = 1;
    members.peers[0].url = "http://a:1";
    std::string record;
    PutBig64(&record, 1);
    txn.Put(engine::Family::kSystem, engine::kMembershipKey,
            record + raft::EncodeMembership(members));
    leader_.engine->Commit();
    StartLeader(/*term=*/1);
  }
  ~SnapshotTransferTest() override {
    leader_.Stop();
    follower_.Stop();
  }

  // Starts a transfer as a new process would, which knows nothing of earlier transfers.
  void StartLeader(raft::Term term) {
    leader_.sent.clear();
    sender_ = std::make_unique<SnapshotSender>(
        &checkpoints_, &leader_, &leader_.worker, scratch_ / "out", 0,
        [this](raft::NodeId, bool ok, raft::Index) { failed_ = !ok; });
    sender_->Start(2, term, 1, now_ns_);
  }

  // Returns the offer that the leader sends next, and leaves it in the queue.
  peer::SnapshotOffer NextOffer() {
    Pass(0);
    std::string_view in = leader_.sent.at(0);
    size_t wanted = 0;
    peer::SnapshotOffer offer;
    EXPECT_TRUE(offer.ParseFromString(std::string(wire::TakeFrame(&in, &wanted)->body)));
    return offer;
  }

  // Delivers a part of the snapshot. The leader then writes, restarts and is elected again.
  void RestartLeaderHalfway() {
    for (size_t chunks = AcceptOffer() / 2; chunks > 0; --chunks) Carry(&leader_);
    follower_.Settle();
    follower_.sent.clear();
    engine::Txn& txn = leader_.engine->txn();
    txn.BeginEntry(2, 1, 1);
    txn.Put(engine::Family::kMeta, "later", "value");
    leader_.engine->Commit();
    StartLeader(/*term=*/2);
  }

  // Lets the leader send all that it may.
  void Pass(int64_t ns) {
    now_ns_ += ns;
    for (int idle = 0; idle < 2;) {
      const size_t before = leader_.sent.size();
      sender_->OnTime(now_ns_);
      leader_.Settle();
      idle = leader_.sent.size() == before ? idle + 1 : 0;
    }
  }

  // Delivers or loses the oldest frame of this end.
  void Carry(SnapshotEnd* from, bool lose = false) {
    if (from->sent.empty()) return;
    const std::string bytes = std::move(from->sent.front());
    from->sent.pop_front();
    std::string_view in = bytes;
    size_t wanted = 0;
    const wire::Frame frame = *wire::TakeFrame(&in, &wanted);
    ++frames_[frame.type];
    if (lose) return;
    if (frame.type == wire::FrameType::kSnapshotOffer) receiver_.OnOffer(1, frame.body, 0);
    if (frame.type == wire::FrameType::kSnapshotChunk) receiver_.OnChunk(1, frame.body);
    if (frame.type == wire::FrameType::kSnapshotAck) sender_->OnAck(2, frame.body, now_ns_);
  }

  // Carries one frame each way per `step_ns`, until the follower has the snapshot.
  void Complete(int64_t step_ns, unsigned lost_percent = 0) {
    for (int step = 0; step < 2000 && !received_; ++step) {
      Pass(step_ns);
      Carry(&leader_, random_() % 100 < lost_percent);
      follower_.Settle();
      Carry(&follower_, random_() % 100 < lost_percent);
    }
    EXPECT_TRUE(received_);
    EXPECT_FALSE(failed_);
  }

  // Returns the number of chunks that the leader then has in flight.
  size_t AcceptOffer() {
    Pass(0);
    Carry(&leader_);
    follower_.Settle();
    Carry(&follower_);
    Pass(0);
    return leader_.sent.size();
  }

  engine::ScratchDirectory scratch_;
  std::mt19937 random_{1};
  int64_t now_ns_ = kSnapshotTestSecondNs;
  bool failed_ = false;
  bool received_ = false;
  std::map<wire::FrameType, size_t> frames_;
  SnapshotEnd leader_{scratch_ / "leader"};
  SnapshotEnd follower_{scratch_ / "follower"};
  EmptyFileFirst checkpoints_{leader_.engine.get()};
  std::unique_ptr<SnapshotSender> sender_;
  SnapshotReceiver receiver_{&follower_, &follower_.worker, scratch_ / "in",
                             [this](const raft::SnapshotMetadata&) { return received_ = true; }};
};

TEST_F(SnapshotTransferTest, ChunksDoNotWaitForAcknowledgements) {
  EXPECT_GE(AcceptOffer(), size_t{kValues});
  Complete(1);
  EXPECT_EQ(frames_[wire::FrameType::kSnapshotOffer], 1U);
}

TEST_F(SnapshotTransferTest, ABitThatFlippedBeforeTheLeadersChecksumIsRefused) {
  peer::SnapshotOffer offer = NextOffer();
  const std::string copy = scratch_ / ("out/" + std::to_string(offer.id()));
  for (const auto& file : std::filesystem::directory_iterator(copy)) {
    std::string bytes = engine::ReadWhole(file.path());
    if (bytes.size() < engine::kCheckpointChunkBytes) continue;
    bytes[bytes.size() / 2] ^= 1;
    engine::WriteWhole(file.path(), bytes);
  }
  offer.set_manifest((*engine::CheckpointSource::Open(copy))->manifest());
  leader_.sent[0] = wire::MakeFrame(wire::FrameType::kSnapshotOffer, offer);
  for (size_t chunks = AcceptOffer(); chunks > 0; --chunks) Carry(&leader_);
  follower_.Settle();
  while (!follower_.sent.empty()) Carry(&follower_);
  EXPECT_FALSE(received_);
  EXPECT_TRUE(failed_);
}

TEST_F(SnapshotTransferTest, RepeatedFailuresRaiseAnAlarmAndSlowTheAttemptsDown) {
  engine::WriteWhole(scratch_ / "in", "a file in the way");
  peer::SnapshotOffer offer = NextOffer();
  for (uint64_t id = 1; id <= 20; ++id) {
    offer.set_id(id);
    receiver_.OnOffer(1, offer.SerializeAsString(), 0);
    follower_.Settle();
    EXPECT_EQ(receiver_.CurrentAlarm(0).has_value(), id >= 3) << id;
  }
  EXPECT_EQ(std::exchange(follower_.sent, {}).size(), 3U);
  EXPECT_FALSE(receiver_.CurrentAlarm(/*stale_index=*/1));

  std::filesystem::remove(scratch_ / "in");
  Complete(kSnapshotTestSecondNs / 4);
  EXPECT_FALSE(receiver_.CurrentAlarm(0));
}

TEST_F(SnapshotTransferTest, LostFramesAreRepeated) {
  Complete(kSnapshotTestSecondNs / 4, /*lost_percent=*/20);
}

TEST_F(SnapshotTransferTest, ARestartedLeaderStartsANewTransfer) {
  const uint64_t first_id = NextOffer().id();
  RestartLeaderHalfway();
  EXPECT_NE(NextOffer().id(), first_id) << "followers compare only the ID";
  Complete(1);
}

class SnapshotWindowTest : public SnapshotTransferTest, public testing::WithParamInterface<int> {};

TEST_P(SnapshotWindowTest, AnyWindowCompletesOnALossyLink) {
  random_.seed(test::Seed() + GetParam());
  const uint64_t window_bytes = 1 + random_() % (uint64_t{1} << GetParam());
  sender_->set_window_bytes(window_bytes);
  EXPECT_LE(AcceptOffer(), 8 + window_bytes / engine::kCheckpointChunkBytes);
  Complete(kSnapshotTestSecondNs / (1 + random_() % 8), /*lost_percent=*/random_() % 20);
}
INSTANTIATE_TEST_SUITE_P(Bits, SnapshotWindowTest, testing::Values(0, 10, 18, 19, 20, 21));

TEST_F(SnapshotTransferTest, ASlowLinkCarriesEachChunkOnce) {
  const size_t chunks = AcceptOffer();
  Complete(10 * kSnapshotTestSecondNs);
  EXPECT_EQ(frames_[wire::FrameType::kSnapshotChunk], chunks);
  EXPECT_LE(leader_.sent.size(), 2U) << "offers end once the leader knows the pace";
}

TEST_F(SnapshotTransferTest, TheLeaderWaitsForABusyDisk) {
  const size_t chunks = AcceptOffer();
  std::promise<void> disk;
  follower_.worker.Post([resumed = disk.get_future().share()] { resumed.wait(); });
  for (int i = 0; i < 100; ++i) {
    while (!leader_.sent.empty()) Carry(&leader_);
    Carry(&follower_);
    Pass(3 * kSnapshotTestSecondNs);
  }
  disk.set_value();
  Complete(1);
  EXPECT_EQ(frames_[wire::FrameType::kSnapshotChunk], chunks);
}

TEST_F(SnapshotTransferTest, TheLeaderGivesUpOnASilentFollower) {
  AcceptOffer();
  for (int i = 0; i < 100; ++i) Pass(kSnapshotTestSecondNs);
  EXPECT_TRUE(failed_);
}

}  // namespace
}  // namespace metastore::replica

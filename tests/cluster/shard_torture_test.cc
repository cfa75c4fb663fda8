// Three shards whose slots move all the time, while their nodes are killed and paused and their
// links are cut. What the clients see (shard_workload.h) must be linearizable throughout.
//
// Environment: TORTURE_SECONDS, TORTURE_SEED and TORTURE_IO_THREADS, as in torture.h.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <iostream>
#include <memory>
#include <set>
#include <thread>

#include "base/algorithms/crc16.h"
#include "tests/cluster/shard_workload.h"

namespace metastore::cluster_test {
namespace {

class ShardTorture {
 public:
  explicit ShardTorture(uint64_t seed)
      : seed_(seed),
        random_(seed),
        cluster_({"--log-retain", "1mb", "--log-flush", "4mb", "--request-timeout", "2000",
                  "--io-threads",
                  std::to_string(EnvNumber("TORTURE_IO_THREADS", seed % 2 == 1 ? 1 : 8))}) {}

  void Run(int64_t seconds) {
    ASSERT_NO_FATAL_FAILURE(cluster_.Found());
    ASSERT_NO_FATAL_FAILURE(Fill());
    std::vector<std::thread> threads;
    for (int i = 0; i < kClients; ++i) {
      threads.emplace_back([this, seed = random_.Next()] { Work(seed); });
    }
    threads.emplace_back([this, seed = random_.Next()] { OrderMoves(seed); });
    for (int i = 0; i < kJudges; ++i) {
      threads.emplace_back([this, seed = random_.Next()] { JudgeWindows(seed); });
    }
    const int64_t end_ms = NowMs() + seconds * 1000;
    while (NowMs() < end_ms && !testing::Test::HasFailure()) Torment();
    EXPECT_TRUE(WaitFor([this] { return Total(&ShardReport::released) > 0; })) << Reports();
    stop_ = true;
    for (std::thread& thread : threads) thread.join();
    PrintCounts(seconds);
    ASSERT_TRUE(WaitFor([this] { return MovesHaveEnded(); })) << Reports();
    EXPECT_LE(tally_.undecided * 20, tally_.histories) << "too many histories were too hard";
    VerifyOwners();
    VerifyKeys();
    VerifyNodes();
  }

 private:
  static constexpr int kShards = ShardedCluster::kShards;
  static constexpr int kMembers = ShardedCluster::kMembers;
  static constexpr int kClients = 10;
  static constexpr int kJudges = 4;
  // They are spread over all slots, so that a wide order needs several moves.
  static constexpr int kRestingKeys = 1000;
  static constexpr int64_t kWindowMs = 1000;
  static constexpr size_t kWindowsBeforeJudgement = 5;
  // Clients wait at this backlog, so that a slow judge does not outlast the ONCE tokens.
  static constexpr size_t kMaxWindows = 20;
  static constexpr char kStreamKey[] = "changes";

  static std::string RestingKey(int number) { return "resting" + std::to_string(number); }
  static std::string RestingValue(int number) { return RestingKey(number).append(100, '.'); }
  static int Draw(Random* random, int count) {
    return static_cast<int>(random->Uniform(static_cast<uint64_t>(count)));
  }

  void Fill() {
    Command options = {"CONFIG", "SET", "shard-move-batch", "2kb"};
    if (seed_ / 2 % 2 == 0) {
      options.insert(options.end(), {"change-stream", kStreamKey, "change-stream-maxlen", "1000"});
    }
    Reply reply;
    ASSERT_TRUE(WaitFor([&] { return (reply = Client(cluster_.Port(0, 0)).Run(options)).ok(); }))
        << reply.ToString();
    ASSERT_TRUE(WaitFor([this] {
      Client client(cluster_.Port(0, 0));
      for (int i = 0; i < kRestingKeys; ++i) {
        client.Append({"SET", RestingKey(i), RestingValue(i), "EX", "1000000"});
      }
      int stored = 0;
      for (int i = 0; i < kRestingKeys; ++i) stored += client.Receive().ok() ? 1 : 0;
      return stored == kRestingKeys;
    }));
  }

  void Work(uint64_t seed) {
    Random random(seed);
    ShardClient client(&cluster_, random.Next());
    while (!stop_) {
      if (const std::shared_ptr<Window> window = EnterWindow()) {
        window->Operate(&random, &client);
        LeaveWindow(window);
      }
      std::this_thread::sleep_for(Millis(random.Uniform(8)));
    }
  }

  // Null while the judges are too far behind.
  std::shared_ptr<Window> EnterWindow() {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (windows_.empty() || NowMs() >= window_end_ms_) {
      if (windows_.size() >= kMaxWindows) return nullptr;
      window_end_ms_ = NowMs() + kWindowMs;
      windows_.push_back(std::make_shared<Window>(window_count_++, &tally_));
    }
    in_use_.insert(windows_.back());
    return windows_.back();
  }

  void LeaveWindow(const std::shared_ptr<Window>& window) {
    const std::lock_guard<std::mutex> lock(mutex_);
    in_use_.erase(in_use_.find(window));
  }

  void JudgeWindows(uint64_t seed) {
    ShardClient client(&cluster_, seed);
    for (;;) {
      std::unique_lock<std::mutex> lock(mutex_);
      if (stop_ && windows_.empty()) return;
      if (windows_.size() <= (stop_ ? 0 : kWindowsBeforeJudgement) ||
          in_use_.contains(windows_.front())) {
        lock.unlock();
        std::this_thread::sleep_for(kPollInterval);
        continue;
      }
      const std::shared_ptr<Window> window = windows_.front();
      windows_.pop_front();
      lock.unlock();
      if (tally_.anomalies == 0) window->JudgeAndDelete(&client);
    }
  }

  // Several orders are open at once, so that shards send and receive at the same time.
  void OrderMoves(uint64_t seed) {
    constexpr int kMaxReachSlots = 300;
    Random random(seed);
    for (; !stop_; std::this_thread::sleep_for(5 * kPollInterval)) {
      const int shard = Draw(&random, kShards), member = Draw(&random, kMembers);
      const std::optional<ShardReport> report = cluster_.Report(shard, member);
      if (!report || report->has_orders) continue;
      Client client(cluster_.Port(shard, member), Millis(3000));
      for (uint64_t tag = 0; tag < kHotTags; ++tag) {
        const int slot = KeySlot(HotTag(tag));
        const int reach = random.OneIn(4) ? Draw(&random, kMaxReachSlots) : 0;
        client.Run({"SHARD", "MOVE", std::to_string(Draw(&random, kShards)),
                    std::to_string(std::max(0, slot - reach)),
                    std::to_string(std::min(kSlots - 1, slot + reach))});
      }
    }
  }

  // One fault, sometimes two at once. Then all is healed and must come back.
  void Torment() {
    Rest(100, 1000);
    std::string names = Inflict();
    if (random_.OneIn(3)) names += " and " + Inflict();
    if (random_.OneIn(20)) {
      Rest(4000, 8000);
    } else {
      Rest(200, 2000);
    }
    Heal();
    for (int shard = 0; shard < kShards; ++shard) {
      ASSERT_TRUE(WaitFor([&] { return HasLeader(shard); }))
          << "shard " << shard << " does not recover after " << names;
    }
  }

  void Rest(int least_ms, int most_ms) {
    std::this_thread::sleep_for(Millis(least_ms + Draw(&random_, most_ms - least_ms)));
  }

  std::string Inflict() {
    const int shard = BusyShard(), leader = Leader(shard);
    const auto whole = [this](int id, void (ShardTorture::*hit)(int, int)) {
      for (int member = 0; member < kMembers; ++member) (this->*hit)(id, member);
    };
    const auto everything = [&](void (ShardTorture::*hit)(int, int)) {
      for (int id = 0; id < kShards; ++id) whole(id, hit);
    };
    ShardLinks& links = cluster_.links();
    const std::vector<std::pair<std::string, std::function<void()>>> faults = {
        {"kill a leader", [&] { Kill(shard, leader); }},
        {"kill a follower", [&] { Kill(shard, (leader + 1) % kMembers); }},
        {"kill a shard", [&] { whole(shard, &ShardTorture::Kill); }},
        {"kill shard 0", [&] { whole(0, &ShardTorture::Kill); }},
        {"kill everything", [&] { everything(&ShardTorture::Kill); }},
        {"pause a leader", [&] { Pause(shard, leader); }},
        {"pause a shard", [&] { whole(shard, &ShardTorture::Pause); }},
        {"pause shard 0", [&] { whole(0, &ShardTorture::Pause); }},
        {"pause everything", [&] { everything(&ShardTorture::Pause); }},
        {"isolate a leader", [&] { Isolate(shard, leader); }},
        {"transfer leadership", [&] { Transfer(shard, leader); }},
        {"hold requests to a shard", [&] { links.HoldRequests(shard); }},
        {"hold a shard's replies", [&] { links.HoldReplies(shard); }},
        {"delay links", [&] { links.Delay(shard, Millis(5 + Draw(&random_, 200))); }},
        {"lose replies", [&] { LoseReplies(shard); }}};
    const auto& [name, inflict] = faults[random_.Uniform(faults.size())];
    ++fault_counts_[name];
    inflict();
    return name;
  }

  bool IsAwake(int shard, int member) { return !down_.contains({shard, member}); }

  // The source or target of a move, if a few looks find one.
  int BusyShard() {
    const int first = Draw(&random_, kShards);
    for (int i = 0; i < 3 * kShards; ++i) {
      const int shard = (first + i) % kShards;
      if (!IsAwake(shard, 0)) continue;
      const std::optional<ShardReport> report = cluster_.Report(shard, 0);
      if (report && report->has_open_move) return shard;
    }
    return first;
  }

  // The member that says it leads; else the first.
  int Leader(int shard) {
    for (int member = 0; member < kMembers; ++member) {
      if (!IsAwake(shard, member)) continue;
      if (cluster_.shard(shard).node(member).Metric("raft_is_leader") == 1) return member;
    }
    return 0;
  }

  // Each member answers a linearizable read.
  bool HasLeader(int shard) {
    for (int member = 0; member < kMembers; ++member) {
      if (Client(cluster_.Port(shard, member)).Run({"DBSIZE"}).failed()) return false;
    }
    return true;
  }

  // False if it is down already. A node that has exited by itself fails the test.
  bool TakeDown(int shard, int member) {
    if (!IsAwake(shard, member) || !ExpectRunning(shard, member)) return false;
    return down_.insert({shard, member}).second;
  }

  bool ExpectRunning(int shard, int member) {
    Node& node = cluster_.shard(shard).node(member);
    if (node.Running()) return true;
    ADD_FAILURE() << "node " << node.id() << " of shard " << shard << " has exited with "
                  << node.process().exit_code();
    return false;
  }

  void Kill(int shard, int member) {
    if (TakeDown(shard, member)) cluster_.shard(shard).node(member).Kill();
  }

  void Pause(int shard, int member) {
    if (TakeDown(shard, member)) cluster_.shard(shard).node(member).Pause();
  }

  // It still reaches its clients and the other shards.
  void Isolate(int shard, int member) {
    for (int id = 1; id <= kMembers; ++id) cluster_.peers(shard).CutBoth(member + 1, id);
  }

  void Transfer(int shard, int leader) {
    if (!IsAwake(shard, leader)) return;
    Client(cluster_.Port(shard, leader), Millis(3000))
        .Run({"RAFT", "TRANSFER", std::to_string((leader + 1) % kMembers + 1)});
  }

  void LoseReplies(int shard) {
    for (int i = 0; i < 8; ++i) {
      cluster_.links().HoldReplies(shard);
      Rest(10, 50);
      cluster_.links().Reset(shard);
      Rest(10, 20);
      cluster_.links().Heal();
      Rest(10, 150);
    }
  }

  void Heal() {
    cluster_.links().Heal();
    for (int shard = 0; shard < kShards; ++shard) {
      cluster_.peers(shard).Heal();
      for (int member = 0; member < kMembers; ++member) {
        Node& node = cluster_.shard(shard).node(member);
        if (IsAwake(shard, member)) ExpectRunning(shard, member);
        if (node.Running()) {
          node.Resume();
        } else {
          cluster_.shard(shard).Start(member);
        }
      }
    }
    down_.clear();
  }

  int64_t Total(int64_t ShardReport::*count) {
    int64_t total = 0;
    for (int shard = 0; shard < kShards; ++shard) {
      total += cluster_.Report(shard, 0).value_or(ShardReport()).*count;
    }
    return total;
  }

  std::string Reports() {
    std::string text;
    for (int shard = 0; shard < kShards; ++shard) {
      text += cluster_.Report(shard, 0).value_or(ShardReport()).json + "\n";
    }
    return text;
  }

  bool MovesHaveEnded() {
    std::set<std::string> owners;
    for (int i = 0; i < kShards * kMembers; ++i) {
      const std::optional<ShardReport> report = cluster_.Report(i / kMembers, i % kMembers);
      if (!report || report->has_orders || report->has_open_move) return false;
      owners.insert(report->owners);
    }
    return owners.size() == 1;
  }

  // Asks the shards for a key of each slot, because only their slot states decide who serves it.
  void VerifyOwners() {
    std::map<int, std::string> probes;
    for (int i = 0; probes.size() < kSlots; ++i) {
      probes.try_emplace(KeySlot(std::to_string(i)), std::to_string(i));
    }
    std::vector<int> owners(kSlots);
    for (int shard = 0; shard < kShards; ++shard) {
      Client client(cluster_.Port(shard, Leader(shard)));
      for (const auto& probe : probes) client.Append({"EXISTS", probe.second});
      for (int& count : owners) count += client.Receive().failed() ? 0 : 1;
    }
    const auto odd = std::ranges::find_if(owners, [](int count) { return count != 1; });
    if (odd == owners.end()) return;
    ADD_FAILURE() << "slot " << odd - owners.begin() << " has " << *odd << " owners\n" << Reports();
  }

  void VerifyKeys() {
    std::multiset<std::string> listed;
    for (int shard = 0; shard < kShards; ++shard) {
      Client client(cluster_.Port(shard, Draw(&random_, kMembers)));
      Reply keys, size;
      // DBSIZE counts an expired key until it is deleted.
      EXPECT_TRUE(WaitFor([&] {
        keys = client.Run({"KEYS", "*"});
        size = client.Run({"DBSIZE"});
        return !keys.failed() && size.integer == std::ssize(keys.elements);
      })) << "shard "
          << shard << " lists " << keys.elements.size() << " keys, but DBSIZE is "
          << size.ToString();
      for (const Reply& key : keys.elements) {
        listed.insert(key.text);
        if (!key.text.starts_with("resting")) continue;
        client.Append({"GET", key.text});
        client.Append({"TTL", key.text});
        EXPECT_EQ(client.Receive().text, RestingValue(std::stoi(key.text.substr(7))));
        EXPECT_GT(client.Receive().integer, 0) << key.text;
      }
    }
    listed.erase(kStreamKey);
    for (const std::string& key : listed) EXPECT_EQ(listed.count(key), 1U) << key;
    for (int i = 0; i < kRestingKeys; ++i) EXPECT_TRUE(listed.contains(RestingKey(i))) << i;
  }

  void VerifyNodes() {
    std::vector<Node*> nodes;
    for (int i = 0; i < kShards * kMembers; ++i) {
      nodes.push_back(&cluster_.shard(i / kMembers).node(i % kMembers));
      EXPECT_EQ(nodes.back()->Metric("raft_state_differs"), 0);
    }
    for (Node* node : nodes) node->RequestEnd();
    for (Node* node : nodes) {
      ASSERT_TRUE(node->process().WaitExit());
      EXPECT_EQ(node->process().exit_code(), 0);
      const RunResult check =
          RunCommand({BinaryUnderTest(), "check", "--data-dir", node->data_dir()});
      EXPECT_EQ(check.exit_code, 0) << check.output;
    }
  }

  void PrintCounts(int64_t seconds) {
    std::cout << seconds << " s: " << tally_.done << " commands done, " << tally_.refused
              << " refused, " << tally_.unknown << " unknown; " << tally_.histories
              << " histories, " << tally_.undecided << " undecided; "
              << Total(&ShardReport::released) << " moves released, "
              << Total(&ShardReport::aborted) << " aborted; " << tally_.anomalies << " anomalies\n";
    for (const auto& [name, count] : fault_counts_) std::cout << " " << name << " " << count << ",";
    std::cout << std::endl;
  }

  const uint64_t seed_;
  Random random_;
  ShardedCluster cluster_;
  std::set<std::pair<int, int>> down_;  // the shard and member of killed and paused nodes
  std::map<std::string, int> fault_counts_;
  Tally tally_;
  std::atomic<bool> stop_{false};

  // The clients and the judges share the windows, each for as long as it needs one.
  std::mutex mutex_;
  std::deque<std::shared_ptr<Window>> windows_;  // not judged yet; clients enter the last
  std::multiset<std::shared_ptr<Window>> in_use_;
  uint64_t window_count_ = 0;
  int64_t window_end_ms_ = 0;
};

TEST(ShardTortureTest, SlotsThatMoveUnderFaultsStayLinearizable) {
  const int seed = EnvNumber("TORTURE_SEED", 1);
  std::cout << "TORTURE_SEED=" << seed << std::endl;
  ShardTorture(static_cast<uint64_t>(seed)).Run(EnvNumber("TORTURE_SECONDS", 5));
}

}  // namespace
}  // namespace metastore::cluster_test

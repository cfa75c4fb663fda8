// Clients that time out and retry on another node, checked by the rules in attempts.h. Unlike in
// torture.h, the nodes keep their default timeouts, most faults outlast the bound, and faults come
// one at a time, so that each doubled write has one cause.
//
// Environment: TORTURE_SECONDS, TORTURE_SEED and TORTURE_IO_THREADS.
#include <gtest/gtest.h>

#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <list>
#include <thread>

#include "tests/cluster/attempts.h"
#include "tests/cluster/retrying_client.h"
#include "tests/cluster/torture.h"

namespace metastore::cluster_test {
namespace {

constexpr int kNodeCount = 3;
constexpr Millis kBound{2000};
// The default of go-redis. The shorter timeouts abandon more attempts per fault.
constexpr Millis kLibraryTimeout{3000};
constexpr Millis kClientTimeouts[] = {Millis(200),  Millis(300),     Millis(500),
                                      Millis(1000), kLibraryTimeout, kLibraryTimeout};
constexpr size_t kMaxViolationsShown = 30;

class RetryTorture {
 public:
  explicit RetryTorture(uint64_t seed)
      : seed_(seed),
        random_(seed),
        cluster_(kNodeCount, {"--io-threads", TortureIoThreads(seed)}),
        proxy_(&cluster_) {
    const std::string library =
        std::filesystem::read_symlink("/proc/self/exe").parent_path() / "hanging_disk.so";
    std::vector<int> ports;
    for (int i = 0; i < kNodeCount; ++i) {
      node(i).prefix = {"env", "LD_PRELOAD=" + library, "ASAN_OPTIONS=verify_asan_link_order=0",
                        "DISK_HANGS_WHILE=" + HangFile(i)};
      ports.push_back(node(i).redis_port());
    }
    for (const Millis timeout : kClientTimeouts) {
      for (const bool closes : {true, false}) {
        const std::string name = (closes ? "closing" : "open") + std::to_string(clients_.size());
        clients_.emplace_back(RetryingClient::Options{name, ports, timeout, closes, random_.Next()},
                              &event_);
      }
    }
  }

  void Run(int64_t seconds) {
    cluster_.StartAll();
    ASSERT_TRUE(AllNodesWrite());
    std::atomic<bool> stop{false};
    std::vector<std::thread> threads;
    for (RetryingClient& client : clients_) {
      threads.emplace_back([&client, &stop] { client.Run(stop); });
    }
    InflictUntil(NowMs() + seconds * 1000);
    stop = true;
    for (std::thread& thread : threads) thread.join();
    if (!testing::Test::HasFailure()) Verify();
  }

 private:
  // How long a fault stays: not at all, or beyond the bound with or without a serving majority.
  enum class Span { kInstant, kWithQuorum, kWithoutQuorum };
  struct FaultKind {
    const char* name;
    Span span;
    std::function<void()> inflict;
  };

  // A default run reaches only the first few.
  std::vector<FaultKind> FaultKinds() {
    return {
        {"pause the leader", Span::kWithQuorum, [this] { node(leader_).Pause(); }},
        {"transfer", Span::kInstant, [this] { Transfer(); }},
        {"isolate a follower", Span::kWithQuorum, [this] { Isolate(follower_); }},
        {"terminate the leader", Span::kInstant, [this] { Terminate(leader_); }},
        {"kill the leader", Span::kInstant, [this] { node(leader_).Kill(); }},
        {"isolate all", Span::kWithoutQuorum,
         [this] {
           Isolate(leader_);
           Isolate(follower_);
         }},
        {"hang the leader's disk", Span::kWithQuorum, [this] { HangDisk(leader_); }},
        {"pause a follower", Span::kWithQuorum, [this] { node(follower_).Pause(); }},
        {"isolate the leader", Span::kWithQuorum, [this] { Isolate(leader_); }},
        {"hold a follower's output", Span::kWithQuorum, [this] { HoldOutput(follower_); }},
        {"kill a majority", Span::kWithoutQuorum, [this] { ForMajority(&Node::Kill); }},
        {"hold the leader's input", Span::kWithQuorum, [this] { HoldInput(leader_); }},
        {"hang a follower's disk", Span::kWithQuorum, [this] { HangDisk(follower_); }},
        {"terminate a follower", Span::kInstant, [this] { Terminate(follower_); }},
        {"pause a majority", Span::kWithoutQuorum, [this] { ForMajority(&Node::Pause); }},
        {"hold a follower's input", Span::kWithQuorum, [this] { HoldInput(follower_); }},
        {"hold the leader's output", Span::kWithQuorum, [this] { HoldOutput(leader_); }},
        {"kill a follower", Span::kInstant, [this] { node(follower_).Kill(); }},
        {"cut one link of the leader", Span::kWithQuorum,
         [this] { proxy_.CutBoth(leader_ + 1, follower_ + 1); }},
    };
  }

  // The first pass takes the faults in order, starting at the seed. After it they are random, and
  // some end around the time at which the nodes detect them.
  void InflictUntil(int64_t end_ms) {
    const std::vector<FaultKind> kinds = FaultKinds();
    for (size_t i = 0; NowMs() < end_ms && !testing::Test::HasFailure(); ++i) {
      const bool first_pass = i < kinds.size();
      const FaultKind& kind = kinds[(first_pass ? seed_ - 1 + i : random_.Next()) % kinds.size()];
      SCOPED_TRACE(kind.name);
      Sleep(Millis(200), Millis(400));
      leader_ = cluster_.WaitLeader();
      ASSERT_GE(leader_, 0);
      follower_ = (leader_ + (random_.OneIn(2) ? 1 : 2)) % kNodeCount;
      event_ = kind.name;
      ++event_counts_[kind.name];
      kind.inflict();
      if (!first_pass && random_.OneIn(3)) {
        Sleep(Millis(300), kBound);
      } else if (kind.span != Span::kInstant) {
        // The bound starts once the majority serves, however long its election takes.
        EXPECT_TRUE(kind.span == Span::kWithoutQuorum || cluster_.WaitWritable(Bystander()));
        Sleep(kBound + Millis(700), kBound + Millis(first_pass ? 1500 : 5000));
      }
      Heal();
      ASSERT_TRUE(AllNodesWrite());
    }
  }

  Node& node(int index) { return cluster_.node(index); }
  int Bystander() const { return kNodeCount - leader_ - follower_; }
  std::string HangFile(int index) { return node(index).data_dir() + ".hangs"; }

  void Sleep(Millis least, Millis most) {
    std::this_thread::sleep_for(least + Millis(random_.Uniform((most - least).count())));
  }

  // The proxy delivers the held bytes when it is healed.
  void HoldOutput(int index) {
    for (int id = 1; id <= kNodeCount; ++id) proxy_.Cut(index + 1, id);
  }
  void HoldInput(int index) {
    for (int id = 1; id <= kNodeCount; ++id) proxy_.Cut(id, index + 1);
  }
  void Isolate(int index) {
    HoldOutput(index);
    HoldInput(index);
  }
  void HangDisk(int index) { std::ofstream(HangFile(index)).close(); }
  void Terminate(int index) { EXPECT_EQ(node(index).Terminate(), 0); }
  void Transfer() {
    Client(node(leader_).redis_port()).Run({"RAFT", "TRANSFER", std::to_string(follower_ + 1)});
  }
  void ForMajority(void (Node::*fault)()) {
    for (const int index : {follower_, random_.OneIn(2) ? leader_ : Bystander()}) {
      std::invoke(fault, node(index));
    }
  }

  void Heal() {
    proxy_.Heal();
    for (int i = 0; i < kNodeCount; ++i) {
      std::filesystem::remove(HangFile(i));
      node(i).Resume();
      if (node(i).Running()) continue;
      const int code = node(i).process().exit_code();
      EXPECT_TRUE(code == 0 || code == -SIGKILL) << "node " << i + 1 << " exited with " << code;
      cluster_.Start(i);
    }
  }

  bool AllNodesWrite() {
    return cluster_.WaitWritable(0) && cluster_.WaitWritable(1) && cluster_.WaitWritable(2);
  }

  void Verify() {
    ASSERT_TRUE(AllNodesWrite());
    const Reply list =
        Client(node(0).redis_port()).Run({"LRANGE", RetryingClient::kListKey, "0", "-1"});
    ASSERT_FALSE(list.elements.empty()) << list.ToString();
    std::vector<std::string> effects;
    for (const Reply& element : list.elements) effects.push_back(element.text);
    std::vector<Attempt> attempts;
    for (const RetryingClient& client : clients_) {
      EXPECT_EQ(client.unexpected_reply(), "");
      attempts.insert(attempts.end(), client.attempts().begin(), client.attempts().end());
    }
    const AttemptReport report = CheckAttempts(attempts, effects, kBound.count());
    PrintEvents(attempts, report);
    std::string sample;
    const size_t step = report.violations.size() / kMaxViolationsShown + 1;
    for (size_t i = 0; i < report.violations.size(); i += step)
      sample += report.violations[i] + "\n";
    EXPECT_EQ(report.violations.size(), 0u) << sample;
  }

  void PrintEvents(const std::vector<Attempt>& attempts, const AttemptReport& report) const {
    std::printf("%-26s times acknowledged refused unknown doubled\n", "event");
    for (const auto& [event, times] : event_counts_) {
      std::map<Attempt::Outcome, int> outcomes;
      for (const Attempt& attempt : attempts) outcomes[attempt.outcome] += attempt.event == event;
      std::printf("%-26s %5d %12d %7d %7d %7d\n", event.c_str(), times,
                  outcomes[Attempt::Outcome::kAcknowledged], outcomes[Attempt::Outcome::kRefused],
                  outcomes[Attempt::Outcome::kUnknown],
                  report.doubled.contains(event) ? report.doubled.at(event) : 0);
    }
  }

  const uint64_t seed_;
  Random random_;
  Cluster cluster_;
  Proxy proxy_;
  // Node indexes, chosen before each fault.
  int leader_ = 0;
  int follower_ = 1;
  std::atomic<const char*> event_{"start"};
  std::map<std::string, int> event_counts_ = {{"start", 1}};
  std::list<RetryingClient> clients_;
};

TEST(TortureTest, AbandonedWritesTakeEffectWithinTheBoundOrNever) {
  RetryTorture(TortureSeed()).Run(EnvNumber("TORTURE_SECONDS", 18));
}

}  // namespace
}  // namespace metastore::cluster_test

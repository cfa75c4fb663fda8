// Everything that can happen to a cluster of real processes, while clients work on all of its
// nodes: kills, pauses, cut links, a full disk, flipped bits, members that come and go. What the
// clients do, and how what they saw is judged, is a subclass's.
//
// Environment: TORTURE_SECONDS for each cluster, TORTURE_SEED repeats the choices of a run,
// and TORTURE_FAULT names the first fault of every round.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/cluster/clients.h"
#include "tests/cluster/harness.h"
#include "tests/cluster/proxy.h"

namespace metastore::cluster_test {

class SmallDisk;

class Torture {
 public:
  enum class Answer { kDone, kRefused, kUnknown, kWrong };

  // One more node than `members` waits to become one.
  Torture(int members, int seconds, uint64_t seed);
  virtual ~Torture();

  void Run();

 protected:
  // One thing that a client does, on the client's own thread. `token` is no other operation's.
  virtual void Operate(const std::string& token, Random* random, Client* client) = 0;
  // After the faults, when no client works any more: a member's data, once for each of them.
  virtual void VerifyMember(int id, Client* client) = 0;
  // After all members.
  virtual void VerifyHistory() = 0;
  // For the line that tells of the run.
  virtual std::string Summary() const = 0;

  // What a reply says of its command. An error that a client must never get is a fault of the run.
  Answer Judge(const Reply& reply, const std::string& command);
  void Fault(const std::string& what);

 private:
  void Work(int number, Random random);
  void Verify();
  void Report();

  Node& node(int index) { return cluster_.node(index); }
  int AnyMember();
  int Leader();
  void Kill(int index);
  void Pause(int index);
  void Heal();
  bool Settled();
  Millis Time(uint64_t least_ms, uint64_t most_ms);
  void Torment();
  void Inflict(size_t kind);
  template <class F>
  void ForOthers(int index, F&& f);
  bool Ask(const std::vector<std::string>& command, const std::function<bool(const Reply&)>& done);
  void ChangeMembers();
  void FlipBit(int index);
  void AwaitRepairs();

  const int members_;
  const int64_t seconds_;
  Random random_;
  Cluster cluster_;
  Proxy proxy_;
  std::unique_ptr<SmallDisk> small_;
  int spare_;  // the one that is no member; -1 for a moment
  bool paused_[8] = {};
  std::set<int> damaged_;
  std::vector<std::atomic<bool>> up_;
  std::atomic<bool> stop_{false};
  std::atomic<int64_t> answers_[4] = {};
  std::atomic<int64_t> last_answer_ms_{NowMs()};
  std::atomic<int64_t> longest_gap_ms_{0};
  std::map<std::string, int> counts_;
  std::string last_;
  std::mutex mutex_;
  std::map<std::string, int> faults_;  // and how often each came
};

// When a client calls and hears: monotonic.
int64_t NowNs();

// Prints and returns TORTURE_SEED, which defaults to 1.
uint64_t TortureSeed();
// The value for --io-threads: TORTURE_IO_THREADS, or else the seed's choice.
std::string TortureIoThreads(uint64_t seed);

// Runs a Torture of the type for `seconds`, unless TORTURE_SECONDS says otherwise. In a thread of
// its own: the mounts that it makes are seen by none else.
void RunTorture(int seconds,
                const std::function<std::unique_ptr<Torture>(int seconds, uint64_t seed)>& make);

}  // namespace metastore::cluster_test

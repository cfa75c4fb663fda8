#include "tests/cluster/torture.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <optional>
#include <random>
#include <string_view>
#include <thread>
#include <utility>

#include "base/check.h"

namespace metastore::cluster_test {
namespace {

constexpr size_t kMaxFaults = 50;

// A moment between two choices of a client or of the tormentor: the pace of the test, nothing that
// a result depends on.
void Rest(Millis time) { std::this_thread::sleep_for(time); }

}  // namespace

// A file system of its own for one node, small enough to be filled. It lies in a mount namespace
// of this thread, which the nodes that the thread starts share, so it outlives them.
class SmallDisk {
 public:
  explicit SmallDisk(const std::string& path) : path_(path) {
    std::filesystem::create_directories(path);
    mounted_ = ::unshare(CLONE_NEWNS) == 0 &&
               ::mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
               ::mount("none", path.c_str(), "tmpfs", 0, "size=400m") == 0;
  }
  ~SmallDisk() {
    if (mounted_) ::umount2(path_.c_str(), MNT_DETACH);
  }
  bool mounted() const { return mounted_; }
  // A file that leaves so much free, or as little as there is.
  void LeaveFree(uint64_t bytes) {
    struct statvfs fs;
    CHECK_EQ(::statvfs(path_.c_str(), &fs), 0);
    const uint64_t free = uint64_t{fs.f_bavail} * fs.f_frsize;
    if (free <= bytes) return;
    std::FILE* file = std::fopen(Ballast().c_str(), "w");
    CHECK(file != nullptr);
    (void)::posix_fallocate(::fileno(file), 0, static_cast<off_t>(free - bytes));
    std::fclose(file);
  }
  void MakeRoom() { ::unlink(Ballast().c_str()); }

 private:
  std::string Ballast() const { return path_ + "/ballast"; }
  const std::string path_;
  bool mounted_ = false;
};

int64_t NowNs() {
  return std::chrono::duration_cast<std::chrono::nanoseconds>(
             std::chrono::steady_clock::now().time_since_epoch())
      .count();
}

uint64_t TortureSeed() {
  uint64_t seed = 1;
  if (const char* given = std::getenv("TORTURE_SEED")) seed = std::strtoull(given, nullptr, 10);
  std::printf("TORTURE_SEED=%" PRIu64 "\n", seed);
  return seed;
}

std::string TortureIoThreads(uint64_t seed) {
  return std::to_string(EnvNumber("TORTURE_IO_THREADS", 1 + static_cast<int>((seed - 1) % 16)));
}

Torture::Torture(int members, int seconds, uint64_t seed)
    : members_(members),
      seconds_(seconds),
      random_(seed),
      cluster_(members + 1,
               {"--disk-reserve", "48mb", "--log-retain", "1mb", "--log-flush", "4mb",
                "--request-timeout", "3000", "--repairs-per-day", "1000", "--scrub-rate", "0",
                "--enable-debug-command", "yes", "--io-threads", TortureIoThreads(seed)}),
      proxy_(&cluster_),
      spare_(members),
      up_(static_cast<size_t>(members) + 1) {}

Torture::~Torture() = default;

void Torture::Run() {
  small_ = std::make_unique<SmallDisk>(cluster_.node(1).data_dir());
  std::string urls;
  for (int i = 0; i < members_; ++i) {
    urls += (i > 0 ? "," : "") + cluster_.node(i).peer_url();
  }
  for (int i = 0; i < members_; ++i) {
    cluster_.node(i).Start(urls);
    up_[static_cast<size_t>(i)] = true;
  }
  ASSERT_TRUE(Settled());
  std::vector<std::thread> clients;
  for (int i = 0; i < 2 * members_ + 1; ++i) {
    clients.emplace_back([this, i, seed = random_.Next()] { Work(i, Random(seed)); });
  }
  const int64_t end = NowMs() + seconds_ * 1000;
  while (NowMs() < end && !testing::Test::HasFailure()) Torment();
  Heal();
  const bool settled = Settled();
  stop_ = true;
  for (std::thread& client : clients) client.join();
  ASSERT_TRUE(settled) << "the cluster does not recover after " << last_;
  Verify();
  Report();
}

// --- clients -------------------------------------------------------------------------------------

void Torture::Work(int number, Random random) {
  const int node = number % (members_ + 1);
  std::optional<Client> client;
  int64_t written = 0;
  while (!stop_) {
    if (!client || !client->connected()) {
      client.reset();
      if (up_[static_cast<size_t>(node)]) {
        client.emplace(cluster_.node(node).redis_port(), Millis(20'000));
      }
      if (!client || !client->connected()) Rest(Millis(20));
      continue;
    }
    const std::string token = std::to_string(number) + "." + std::to_string(written++);
    Operate(token, &random, &*client);
    Rest(Millis(random.Uniform(4)));
  }
}

Torture::Answer Torture::Judge(const Reply& reply, const std::string& command) {
  Answer answer = Answer::kDone;
  if (reply.lost() || (reply.error() && reply.text.starts_with("UNKNOWNOUTCOME"))) {
    answer = Answer::kUnknown;
  } else if (reply.error()) {
    // These promise that the command was not and will not be applied.
    const bool refused = reply.text.starts_with("CLUSTERDOWN") ||
                         reply.text.starts_with("LOADING") || reply.text.starts_with("EXECABORT") ||
                         reply.text.find("disk") != std::string::npos;
    answer = refused ? Answer::kRefused : Answer::kWrong;
  }
  ++answers_[static_cast<size_t>(answer)];
  if (answer == Answer::kWrong) Fault(command + ": " + reply.ToString());
  if (answer != Answer::kDone) return answer;
  const int64_t now = NowMs();
  const int64_t gap = now - last_answer_ms_.exchange(now);
  int64_t longest = longest_gap_ms_;
  while (gap > longest && !longest_gap_ms_.compare_exchange_weak(longest, gap)) {
  }
  return answer;
}

void Torture::Fault(const std::string& what) {
  std::lock_guard<std::mutex> lock(mutex_);
  // The same one may come any number of times.
  if (faults_.size() < kMaxFaults) ++faults_[what];
}

// --- torment -------------------------------------------------------------------------------------

int Torture::AnyMember() {
  for (;;) {
    const int index = static_cast<int>(random_.Uniform(static_cast<uint64_t>(members_) + 1));
    if (index != spare_) return index;
  }
}

// The one that says it leads; else any.
int Torture::Leader() {
  for (int i = 0; i <= members_; ++i) {
    if (i == spare_ || paused_[i] || !node(i).Running()) continue;
    if (node(i).Metric("raft_is_leader") == 1) return i;
  }
  return AnyMember();
}

void Torture::Kill(int index) {
  up_[static_cast<size_t>(index)] = false;
  if (node(index).Running()) node(index).Kill();
  paused_[index] = false;
}

void Torture::Pause(int index) {
  if (!node(index).Running()) return;
  node(index).Pause();
  paused_[index] = true;
}

void Torture::Heal() {
  proxy_.Heal();
  if (small_->mounted()) small_->MakeRoom();
  for (int i = 0; i <= members_; ++i) {
    if (paused_[i]) node(i).Resume();
    paused_[i] = false;
    if (i == spare_ || node(i).Running()) continue;
    cluster_.Start(i);
    up_[static_cast<size_t>(i)] = true;
  }
}

// Every member answers reads and writes.
bool Torture::Settled() {
  return WaitFor([this] {
    for (int i = 0; i <= members_; ++i) {
      if (i == spare_) continue;
      if (!node(i).Running()) {
        ADD_FAILURE() << "node " << i + 1 << " has ended: " << node(i).LogText();
        return true;
      }
      Client client(node(i).redis_port(), Millis(5000));
      if (!client.Run({"SET", "settled", "yes"}).ok()) return false;
    }
    return true;
  });
}

Millis Torture::Time(uint64_t least_ms, uint64_t most_ms) {
  return Millis(least_ms + random_.Uniform(most_ms - least_ms));
}

// One of these, sometimes two at once; then all is healed and must come back.
void Torture::Torment() {
  static constexpr const char* kNames[] = {"kill",
                                           "kill the leader",
                                           "kill all",
                                           "pause",
                                           "pause the leader",
                                           "isolate",
                                           "cut one way out",
                                           "cut one way in",
                                           "two halves",
                                           "a ring",
                                           "a flapping link",
                                           "slow links",
                                           "a full disk",
                                           "reset and damaged links",
                                           "transfer",
                                           "terminate",
                                           "members",
                                           "kill twice",
                                           "a flipped bit"};
  constexpr size_t kKinds = std::size(kNames);
  const int faults = random_.OneIn(3) ? 2 : 1;
  last_.clear();
  for (int i = 0; i < faults; ++i) {
    size_t kind = random_.Uniform(kKinds);
    if (const char* wanted = std::getenv("TORTURE_FAULT"); wanted != nullptr && i == 0) {
      kind = static_cast<size_t>(std::ranges::find(kNames, std::string_view(wanted)) - kNames);
      ASSERT_LT(kind, kKinds) << "there is no fault " << wanted;
    }
    last_ += (last_.empty() ? "" : " and ") + std::string(kNames[kind]);
    ++counts_[kNames[kind]];
    Inflict(kind);
  }
  // What lasts long is rare: the schedule is short.
  Rest(random_.OneIn(12) ? Time(8'000, 15'000) : Time(300, 3000));
  Heal();
  AwaitRepairs();
  ASSERT_TRUE(Settled()) << "the cluster does not recover after " << last_;
  // Now and then nothing happens for a while.
  if (random_.OneIn(3)) Rest(Time(200, 1000));
}

void Torture::Inflict(size_t kind) {
  const int victim = AnyMember();
  const int other = AnyMember();
  const int id = victim + 1;
  switch (kind) {
    case 0:
      return Kill(victim);
    case 1:
      return Kill(Leader());
    case 2:
      for (int i = 0; i <= members_; ++i) {
        if (i != spare_) Kill(i);
      }
      return;
    case 3:
      return Pause(victim);
    case 4:
      return Pause(Leader());
    case 5:
      return ForOthers(Leader(), [&](int leader, int to) { proxy_.CutBoth(leader, to); });
    case 6:
      return ForOthers(random_.OneIn(2) ? Leader() : victim,
                       [&](int from, int to) { proxy_.Cut(from, to); });
    case 7:
      return ForOthers(random_.OneIn(2) ? Leader() : victim,
                       [&](int to, int from) { proxy_.Cut(from, to); });
    case 8: {
      const uint64_t sides = random_.Next();
      for (int a = 1; a <= members_ + 1; ++a) {
        for (int b = 1; b < a; ++b) {
          if (((sides >> a) & 1) != ((sides >> b) & 1)) proxy_.CutBoth(a, b);
        }
      }
      return;
    }
    case 9:  // each hears its neighbours only
      for (int a = 1; a <= members_ + 1; ++a) {
        for (int b = a + 2; b <= members_ + 1; ++b) {
          if (b - a != members_) proxy_.CutBoth(a, b);
        }
      }
      return;
    case 10:
      for (int i = 0; i < 6; ++i) {
        proxy_.CutBoth(id, other + 1);
        Rest(Time(20, 400));
        proxy_.Heal();
        Rest(Time(20, 200));
      }
      return;
    case 11:
      return ForOthers(victim, [&](int a, int b) { proxy_.Delay(a, b, Time(5, 120)); });
    case 12:
      if (small_->mounted() && spare_ != 1) {
        small_->LeaveFree(random_.OneIn(2) ? 2 << 20 : 40 << 20);
      }
      return;
    case 13:
      return ForOthers(victim, [&](int a, int b) {
        proxy_.Reset(a, b);
        proxy_.Damage(a, b, /*one_in=*/20);
      });
    case 14:
      for (int i = 0; i < 3; ++i) {
        const int leader = Leader();
        if (!node(leader).Running() || paused_[leader]) continue;
        Client(node(leader).redis_port(), Millis(4000))
            .Run({"RAFT", "TRANSFER", std::to_string(AnyMember() + 1)});
      }
      return;
    case 15: {
      const int leader = Leader();
      if (!node(leader).Running() || paused_[leader]) return;
      node(leader).RequestEnd();
      up_[static_cast<size_t>(leader)] = false;
      if (!node(leader).process().WaitExit(Millis(10'000))) node(leader).Kill();
      return;
    }
    case 16:
      return ChangeMembers();
    case 17:
      Kill(victim);
      cluster_.Start(victim);
      Rest(Time(1, 300));
      return Kill(victim);
    case 18:
      return FlipBit(random_.OneIn(2) ? Leader() : victim);
    default:
      return;
  }
}

// A round has at most two faults, so a good copy remains. A node that is down finds the damage when
// it starts, or in AwaitRepairs.
void Torture::FlipBit(int index) {
  namespace fs = std::filesystem;
  const auto run = [&](const std::vector<std::string>& command) {
    if (!paused_[index]) Client(node(index).redis_port(), Millis(4000)).Run(command);
  };
  run({"DEBUG", "RELOAD"});  // writes tables
  std::vector<fs::path> files;
  std::error_code error;
  for (fs::recursive_directory_iterator at(node(index).data_dir() + "/db", error), end;
       !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename().string();
    if (name.ends_with(".sst") || name.ends_with(".blob") || name.starts_with("MANIFEST-")) {
      files.push_back(at->path());
    }
  }
  if (files.empty()) return;
  const fs::path& path = files[random_.Uniform(files.size())];
  uint64_t bytes = fs::file_size(path, error);
  // Damage to the last record of a MANIFEST can pass for an interrupted write.
  if (!path.has_extension()) bytes /= 2;
  if (error || bytes == 0) return;  // a compaction has deleted or just created it
  const auto offset = static_cast<std::streamoff>(random_.Uniform(bytes));
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const int byte = file.seekg(offset).get();
  file.seekp(offset).put(static_cast<char>(byte ^ 1 << random_.Uniform(8))).flush();
  damaged_.insert(index);
  // Either the clients' reads meet the damage, or a scrub does.
  if (random_.OneIn(2)) return run({"DEBUG", "RELOAD"});
  run({"SCRUB", "START"});
}

// Until a whole scrub of each damaged node has found nothing. The test does not restart them.
void Torture::AwaitRepairs() {
  for (const int index : std::exchange(damaged_, {})) {
    EXPECT_TRUE(WaitFor([&] {
      Client client(node(index).redis_port(), Millis(5000));
      Reply reply = client.Run({"SCRUB", "START"});
      while (!reply.failed() && reply.text.find("scrub_in_progress:0") == std::string::npos) {
        Rest(kPollInterval);
        reply = client.Run({"INFO", "persistence"});
      }
      const bool is_sound = !std::filesystem::exists(node(index).data_dir() + "/DAMAGED");
      return !node(index).Running() || (is_sound && !client.Run({"PING"}).failed());
    })) << "node "
        << index + 1 << " is not repaired after " << last_;
  }
}

template <class F>
void Torture::ForOthers(int index, F&& f) {
  for (int other = 1; other <= members_ + 1; ++other) {
    if (other != index + 1) f(index + 1, other);
  }
}

// Asks one after another; true once it is done, whoever has done it.
bool Torture::Ask(const std::vector<std::string>& command,
                  const std::function<bool(const Reply&)>& done) {
  return WaitFor([&] {
    const int index = AnyMember();
    if (!node(index).Running() || paused_[index]) return false;
    return done(Client(node(index).redis_port(), Millis(8000)).Run(command));
  });
}

// The spare node enters, and then another leaves; its leader may die in between.
void Torture::ChangeMembers() {
  Heal();
  AwaitRepairs();
  ASSERT_TRUE(Settled()) << "before a change of members";
  const int enters = spare_;
  const std::string id = std::to_string(enters + 1);
  std::filesystem::create_directories(node(enters).data_dir());
  for (const auto& file : std::filesystem::directory_iterator(node(enters).data_dir())) {
    std::filesystem::remove_all(file.path());
  }
  if (random_.OneIn(3)) Kill(Leader());
  ASSERT_TRUE(Ask({"RAFT", "ADD", id, node(enters).peer_url()},
                  [](const Reply& reply) {
                    return !reply.failed() || reply.text.find("already") != std::string::npos;
                  }))
      << "node " << id << " cannot be added";
  std::vector<std::string> flags = node(enters).extra_flags;
  node(enters).extra_flags.push_back("--join");
  cluster_.Start(enters);
  node(enters).extra_flags = flags;
  spare_ = -1;
  up_[static_cast<size_t>(enters)] = true;
  if (random_.OneIn(3)) Kill(Leader());
  Heal();
  ASSERT_TRUE(Settled()) << "after node " << id << " was added";
  const int leaves = random_.OneIn(2) ? Leader() : AnyMember();
  up_[static_cast<size_t>(leaves)] = false;
  const std::string gone = std::to_string(leaves + 1);
  // The node itself may be asked, and end before it answers.
  ASSERT_TRUE(Ask({"RAFT", "REMOVE", gone},
                  [](const Reply& reply) {
                    return !reply.failed() ||
                           reply.text.find("is not a member") != std::string::npos;
                  }))
      << "node " << gone << " cannot be removed";
  spare_ = leaves;
  EXPECT_TRUE(node(leaves).process().WaitExit()) << node(leaves).LogText();
  EXPECT_EQ(node(leaves).process().exit_code(), 3) << node(leaves).LogText();
}

// --- the judgement -------------------------------------------------------------------------------

void Torture::Verify() {
  for (const auto& [fault, times] : faults_) ADD_FAILURE() << fault << ", " << times << " times";
  for (int i = 0; i <= members_; ++i) {
    if (i == spare_) continue;
    Client client(node(i).redis_port());
    VerifyMember(i + 1, &client);
    EXPECT_EQ(node(i).Metric("raft_state_differs"), 0);
  }
  VerifyHistory();
  // What lies on the disks makes sense as well.
  for (int i = 0; i <= members_; ++i) {
    if (i == spare_) continue;
    EXPECT_EQ(node(i).Terminate(), 0);
    const RunResult check =
        RunCommand({BinaryUnderTest(), "check", "--data-dir", node(i).data_dir()});
    EXPECT_EQ(check.exit_code, 0) << check.output;
  }
}

void Torture::Report() {
  std::printf("%d nodes, %" PRId64 " s: %" PRId64 " done, %" PRId64 " refused, %" PRId64
              " unknown; %s; longest time without an answer %" PRId64 " ms\n ",
              members_, seconds_, answers_[0].load(), answers_[1].load(), answers_[2].load(),
              Summary().c_str(), longest_gap_ms_.load());
  for (const auto& [name, count] : counts_) std::printf(" %s %d,", name.c_str(), count);
  std::printf("\n");
}

void RunTorture(int seconds,
                const std::function<std::unique_ptr<Torture>(int seconds, uint64_t seed)>& make) {
  const uint64_t seed = TortureSeed();
  std::thread([&] { make(EnvNumber("TORTURE_SECONDS", seconds), seed)->Run(); }).join();
}

}  // namespace metastore::cluster_test

#include "net/peer/peer_transport.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <mutex>
#include <set>
#include <thread>

#include "base/log.h"
#include "net/peer/peer_auth.h"
#include "replica/peer.pb.h"
#include "tests/net/node.h"

namespace metastore::net {
namespace {

uint16_t FreeTcpPort() {
  int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t length = sizeof address;
  EXPECT_EQ(::bind(fd, reinterpret_cast<sockaddr*>(&address), length), 0);
  EXPECT_EQ(::getsockname(fd, reinterpret_cast<sockaddr*>(&address), &length), 0);
  ::close(fd);
  return ntohs(address.sin_port);
}

// What a peer speaks unless its test says otherwise; null: plain text.
const TlsCredentials* default_tls = nullptr;

// A node's transport with its loop in a thread.
class Peer final : public replica::TransportHandler {
 public:
  Peer(raft::NodeId id, LookUpFunction look_up,
       std::map<raft::NodeId, replica::PeerAddress> peers = {},
       const TlsCredentials* tls = default_tls, uint16_t port = FreeTcpPort(),
       PeerGuard* guard = PeerGuard::None())
      : port_(port), peers_(std::move(peers)) {
    PeerTransportOptions options;
    options.cluster_id = 1;
    options.id = id;
    options.disk_incarnation = id;
    options.listen_host = "127.0.0.1";
    options.listen_port = port_;
    options.look_up = std::move(look_up);
    options.tls = tls;
    options.guard = guard;
    Result<std::unique_ptr<replica::Transport>> made = MakePeerTransport(options);
    CHECK_OK(made.status());
    transport_ = std::move(*made);
    thread_ = std::thread([this] { transport_->Run(this); });
  }
  ~Peer() override {
    transport_->Stop();
    thread_.join();
  }
  uint16_t port() const { return port_; }
  // From now on no peer is left once one has said Hello.
  void DropPeersWhenGreeted() { drops_peers_ = true; }

  void ClaimVersion(uint8_t version) { version_ = version; }

  replica::Transport& transport() { return *transport_; }
  // Done in the loop's thread, once, at the end of a turn.
  void AtTurn(std::function<void()> task) {
    std::unique_lock<std::mutex> lock(mutex_);
    task_ = std::move(task);
    changed_.wait(lock, [this] { return !task_; });
  }
  // Done in this thread, while the loop waits.
  void WhileItWaits(const std::function<void()>& task) {
    std::lock_guard<std::mutex> lock(role_);
    task();
  }
  // Bodies of the frames that came.
  std::vector<std::string> Frames() {
    std::lock_guard<std::mutex> lock(mutex_);
    return frames_;
  }
  bool WaitFrames(size_t count) {
    return Wait([this, count] { return frames_.size() >= count; });
  }
  // Its link for Raft messages came up that often.
  bool WaitRaftLinks(int times) {
    return Wait([this, times] { return raft_links_ >= times; });
  }
  bool WaitMachineVersion(raft::NodeId peer, uint8_t version) {
    return Wait([this, peer, version] {
      const auto told = machine_versions_.find(peer);
      return told != machine_versions_.end() && told->second == version;
    });
  }
  bool WaitLink(raft::NodeId peer) {
    return Wait([this, peer] { return links_.contains(peer); });
  }
  // The loop turns `turns` more times.
  bool WaitTurns(int turns) {
    std::unique_lock<std::mutex> lock(mutex_);
    const int wanted = turns_ + turns;
    lock.unlock();
    return Wait([this, wanted] { return turns_ >= wanted; });
  }
  bool HasLink(raft::NodeId peer) {
    std::lock_guard<std::mutex> lock(mutex_);
    return links_.contains(peer);
  }

 private:
  bool Wait(const std::function<bool()>& condition) {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_for(lock, std::chrono::milliseconds(kPatienceMs), condition);
  }

  void Enter() override { role_.lock(); }
  void Leave() override { role_.unlock(); }
  bool OnFrame(raft::NodeId, const replica::wire::Frame& frame) override {
    std::lock_guard<std::mutex> lock(mutex_);
    frames_.emplace_back(frame.body);
    changed_.notify_all();
    return true;
  }
  void OnLinkUp(raft::NodeId peer, replica::wire::Channel channel) override {
    std::lock_guard<std::mutex> lock(mutex_);
    if (channel == replica::wire::Channel::kRaft) ++raft_links_;
    links_.insert(peer);
    changed_.notify_all();
  }
  void OnLinkDown(raft::NodeId, replica::wire::Channel) override {}
  bool KnowsDisk(raft::NodeId, uint64_t) override { return true; }
  replica::Greeting GreetingTo(raft::NodeId) override {
    replica::Greeting greeting;
    greeting.machine_version = version_;
    return greeting;
  }
  void OnGreeting(raft::NodeId peer, const replica::Greeting& greeting) override {
    {
      std::lock_guard<std::mutex> lock(mutex_);
      machine_versions_[peer] = greeting.machine_version;
      changed_.notify_all();
    }
    if (drops_peers_) transport_->SetPeers({});
  }
  std::optional<raft::Index> NotAMember(raft::NodeId, raft::Index) override { return std::nullopt; }
  void OnNotAMember(raft::NodeId, raft::Index) override {}
  void OnJoin(uint64_t, std::string_view) override {}
  void OnTurn() override {
    if (!peers_set_) transport_->SetPeers(peers_);
    peers_set_ = true;
    std::lock_guard<std::mutex> lock(mutex_);
    if (task_) task_();
    task_ = nullptr;
    ++turns_;
    changed_.notify_all();
  }

  const uint16_t port_;
  const std::map<raft::NodeId, replica::PeerAddress> peers_;
  std::unique_ptr<replica::Transport> transport_;
  bool peers_set_ = false;
  bool drops_peers_ = false;
  std::atomic<uint8_t> version_ = engine::kMachineVersion;
  std::thread thread_;
  std::mutex role_;
  std::mutex mutex_;
  std::condition_variable changed_;
  int turns_ = 0;
  std::set<raft::NodeId> links_;
  std::map<raft::NodeId, uint8_t> machine_versions_;  // as they were told
  std::function<void()> task_;
  std::vector<std::string> frames_;
  int raft_links_ = 0;
};

std::string Url(const std::string& host, uint16_t port) {
  return "http://" + host + ":" + std::to_string(port);
}

// What the peers log while it lives.
class LogFile {
 public:
  LogFile() : path_(::testing::TempDir() + "peers." + std::to_string(getpid())) {
    CHECK_OK(log::Init("info", path_));
  }
  ~LogFile() {
    CHECK_OK(log::Init("info", ""));
    std::filesystem::remove(path_);
  }
  // Does `meanwhile` again and again until the line is there.
  bool WaitFor(const std::string& line, const std::function<void()>& meanwhile) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(kPatienceMs);
    std::string text;
    while (text.find(line) == std::string::npos) {
      if (std::chrono::steady_clock::now() > end) {
        ADD_FAILURE() << text;
        return false;
      }
      meanwhile();
      std::ifstream in(path_);
      text.assign(std::istreambuf_iterator<char>(in), {});
    }
    return true;
  }

 private:
  const std::string path_;
};

// Each test runs without TLS and with it.
class PeerTransportTest : public testing::TestWithParam<bool> {
 protected:
  void SetUp() override { default_tls = GetParam() ? &SharedTls().credentials : nullptr; }
  void TearDown() override { default_tls = nullptr; }
};
INSTANTIATE_TEST_SUITE_P(Tls, PeerTransportTest, testing::Bool());

TEST_P(PeerTransportTest, ASilentNameServerStopsNeitherTheLoopNorLinksToNumericAddresses) {
  auto answered = std::make_shared<std::promise<void>>();
  std::shared_future<void> answer(answered->get_future());
  std::promise<void> asked;
  auto look_up = [&asked, answer, first = std::make_shared<bool>(true)](const std::string& host,
                                                                        uint16_t port) {
    EXPECT_EQ(host, "third.test");
    if (std::exchange(*first, false)) asked.set_value();
    answer.wait();
    return ParseAddress("127.0.0.1", port);
  };
  Peer second(2, nullptr);
  Peer third(3, nullptr);
  Peer peer(1, look_up,
            {{2, {Url("127.0.0.1", second.port())}}, {3, {Url("third.test", third.port())}}});
  ASSERT_EQ(asked.get_future().wait_for(std::chrono::milliseconds(kPatienceMs)),
            std::future_status::ready);
  EXPECT_TRUE(peer.WaitLink(2));
  EXPECT_TRUE(peer.WaitTurns(20));
  EXPECT_FALSE(peer.HasLink(3));
  answered->set_value();
  EXPECT_TRUE(peer.WaitLink(3));
}

TEST_P(PeerTransportTest, APeerThatIsHeardAndCannotBeReachedIsTold) {
  LogFile log;
  const std::string url = Url("127.0.0.1", FreeTcpPort());
  Peer deaf(2, nullptr, {{1, {url}}});
  Peer peer(1, nullptr, {{2, {Url("127.0.0.1", deaf.port())}}});
  ASSERT_TRUE(peer.WaitLink(2));
  EXPECT_TRUE(log.WaitFor("node 1 reaches this node, which cannot reach it at " + url + "\n", [&] {
    peer.AtTurn([&peer] {
      peer.transport().Send(
          2, replica::wire::Channel::kRaft,
          replica::wire::MakeFrame(replica::wire::FrameType::kStateDigest, "body"));
    });
  }));
}

TEST_P(PeerTransportTest, ANameThatDoesNotResolveIsAskedForAgain) {
  auto times = std::make_shared<std::atomic<int>>(0);
  auto look_up = [times](const std::string&, uint16_t port) {
    return ++*times > 1 ? ParseAddress("127.0.0.1", port) : std::vector<Address>();
  };
  Peer second(2, nullptr);
  Peer peer(1, look_up, {{2, {Url("second.test", second.port())}}});
  EXPECT_TRUE(peer.WaitLink(2));
  EXPECT_GT(times->load(), 1);
}

TEST_P(PeerTransportTest, AllAddressesOfANameAreTried) {
  auto look_up = [](const std::string&, uint16_t port) {
    return std::vector{ParseAddress("127.0.0.2", port)[0], ParseAddress("127.0.0.1", port)[0],
                       ParseAddress("127.0.0.3", port)[0]};
  };
  Peer second(2, nullptr);
  Peer peer(1, look_up, {{2, {Url("second.test", second.port())}}});
  EXPECT_TRUE(peer.WaitLink(2));
}

TEST_P(PeerTransportTest, APeerWhoseNameIsOutdatedIsDialledWhereItConnectsFrom) {
  for (const bool resolves : {true, false}) {
    auto look_up = [resolves](const std::string&, uint16_t port) {
      return resolves ? ParseAddress("127.0.0.2", port) : std::vector<Address>();
    };
    Peer moved(2, nullptr);
    Peer peer(1, look_up, {{2, {Url("second.test", moved.port())}}});
    ASSERT_TRUE(peer.WaitTurns(5));
    ASSERT_FALSE(peer.HasLink(2));
    moved.AtTurn([&] { moved.transport().SetPeers({{1, {Url("127.0.0.1", peer.port())}}}); });
    EXPECT_TRUE(peer.WaitLink(2));
  }
}

TEST_P(PeerTransportTest, TheSourceAddressIsTriedAgainWhileThePeerIsHeard) {
  const uint16_t port = FreeTcpPort();
  Peer peer(1, [](const std::string&, uint16_t) { return std::vector<Address>(); },
            {{2, {Url("second.test", port)}}});
  Peer caller(2, nullptr, {{1, {Url("127.0.0.1", peer.port())}}});
  const auto speak = [&caller] {
    caller.AtTurn([&caller] {
      caller.transport().Send(1, replica::wire::Channel::kRaft,
                              replica::wire::MakeFrame(replica::wire::FrameType::kProbe, ""));
    });
  };
  ASSERT_TRUE(caller.WaitLink(1));
  ASSERT_TRUE(peer.WaitTurns(20));
  ASSERT_FALSE(peer.HasLink(2));
  // The port opens late, as when a network policy is set up after its pod.
  const Peer listener(2, nullptr, {}, default_tls, port);
  for (int turn = 0; turn < kPatienceMs / 10 && !peer.HasLink(2); ++turn) speak();
  EXPECT_TRUE(peer.HasLink(2));
}

TEST_P(PeerTransportTest, AStrangerAtThePeersSourceAddressDoesNotKeepItsNameFromBeingTried) {
  auto is_known = std::make_shared<std::atomic<bool>>(false);
  Peer second(2, nullptr);
  auto look_up = [is_known, port = second.port()](const std::string&, uint16_t) {
    return *is_known ? ParseAddress("127.0.0.1", port) : std::vector<Address>();
  };
  Peer stranger(3, nullptr);
  Peer peer(1, look_up, {{2, {Url("second.test", stranger.port())}}});
  second.AtTurn([&] { second.transport().SetPeers({{1, {Url("127.0.0.1", peer.port())}}}); });
  ASSERT_TRUE(second.WaitLink(1));
  ASSERT_TRUE(peer.WaitTurns(5));
  EXPECT_FALSE(peer.HasLink(2));
  *is_known = true;
  EXPECT_TRUE(peer.WaitLink(2));
}

TEST_P(PeerTransportTest, BothSidesHearWhichStateMachinesTheOtherKnows) {
  Peer called(1, nullptr);
  Peer calling(2, nullptr, {{1, {Url("127.0.0.1", called.port())}}});
  EXPECT_TRUE(called.WaitMachineVersion(2, engine::kMachineVersion));
  EXPECT_TRUE(calling.WaitMachineVersion(1, engine::kMachineVersion));
}

TEST_P(PeerTransportTest, AReleaseBeforeThePreviousOneIsRefusedInBothDirections) {
  LogFile log;
  Peer old(1, nullptr);
  old.ClaimVersion(engine::kOldestPeerVersion - 1);
  Peer current(2, nullptr, {{1, {Url("127.0.0.1", old.port())}}});
  EXPECT_TRUE(log.WaitFor("not sending to node 1: node 1 runs a release before 0.8.0", [] {}));
  old.AtTurn([&] { old.transport().SetPeers({{2, {Url("127.0.0.1", current.port())}}}); });
  EXPECT_TRUE(log.WaitFor("node 2 refuses this node: node 1 runs a release before 0.8.0", [] {}));
  EXPECT_FALSE(current.HasLink(1));
  EXPECT_FALSE(old.HasLink(2));

  old.ClaimVersion(engine::kOldestPeerVersion);
  EXPECT_TRUE(current.WaitLink(1));
  EXPECT_TRUE(old.WaitLink(2));
}

TEST_P(PeerTransportTest, AnotherThreadSendsWhileTheLoopWaits) {
  Peer receiver(1, nullptr);
  Peer sender(2, nullptr, {{1, {Url("127.0.0.1", receiver.port())}}});
  ASSERT_TRUE(sender.WaitRaftLinks(1));
  // More than the socket takes at once, so that the loop has to go on with it.
  std::vector<std::string> bodies;
  for (size_t i = 0; i < 200; ++i) bodies.push_back(std::to_string(i) + std::string(i * 1000, 'x'));
  for (const std::string& body : bodies) {
    sender.WhileItWaits([&] {
      sender.transport().Send(
          1, replica::wire::Channel::kRaft,
          replica::wire::MakeFrame(replica::wire::FrameType::kStateDigest, body));
      sender.transport().Flush();
    });
  }
  ASSERT_TRUE(receiver.WaitFrames(bodies.size()));
  EXPECT_EQ(receiver.Frames(), bodies);
}

// The network may harm what TCP's own checksum does not notice.
TEST_P(PeerTransportTest, AFrameHarmedOnItsWayCostsTheConnectionAndIsNotHandedOn) {
  Peer receiver(1, nullptr);
  Peer sender(2, nullptr, {{1, {Url("127.0.0.1", receiver.port())}}});
  ASSERT_TRUE(sender.WaitRaftLinks(1));
  const std::string whole =
      replica::wire::MakeFrame(replica::wire::FrameType::kStateDigest, "body");
  int links = 1;
  // Version, type, length, checksum, body; a length that became longer is noticed by what follows.
  for (size_t at : {size_t{0}, size_t{1}, size_t{7}, size_t{8}, whole.size() - 1}) {
    std::string harmed = whole;
    harmed[at] = static_cast<char>(harmed[at] ^ 4);
    sender.AtTurn(
        [&] { sender.transport().Send(1, replica::wire::Channel::kRaft, harmed + whole); });
    ASSERT_TRUE(sender.WaitRaftLinks(++links)) << "byte " << at;
  }
  EXPECT_EQ(receiver.Frames(), std::vector<std::string>());
  sender.AtTurn([&] { sender.transport().Send(1, replica::wire::Channel::kRaft, whole); });
  ASSERT_TRUE(receiver.WaitFrames(1));
}

// An append reply that was under way when its sender was removed, its disk wiped and the id added
// again would count for the new disk: the leader's term is the same, and so is the id.
TEST_P(PeerTransportTest, NothingThatAnEarlierMemberOfAnIdSentIsTakenFromTheNextOne) {
  const raft::Position first{1, 1}, second{1, 9};
  Peer leader(1, nullptr);
  Peer member(2, nullptr, {{1, {Url("127.0.0.1", leader.port())}}});
  const std::string url = Url("127.0.0.1", member.port());
  auto added = [&leader, &url](raft::Position at) {
    leader.AtTurn([&leader, &url, at] { leader.transport().SetPeers({{2, {url, at}}}); });
  };
  auto send = [&member](const std::string& body) {
    member.AtTurn([&member, &body] {
      member.transport().Send(
          1, replica::wire::Channel::kRaft,
          replica::wire::MakeFrame(replica::wire::FrameType::kStateDigest, body));
    });
  };
  added(first);
  ASSERT_TRUE(member.WaitRaftLinks(1));
  send("before");
  ASSERT_TRUE(leader.WaitFrames(1));
  // What the leader's loop has not read when it learns of the next member lies in the socket. The
  // turn waits until it is there.
  leader.AtTurn([&] {
    send("under way");
    ASSERT_TRUE(member.WaitTurns(2));
    leader.transport().SetPeers({{2, {url, second}}});
  });
  ASSERT_TRUE(member.WaitRaftLinks(2));
  send("after");
  ASSERT_TRUE(leader.WaitFrames(2));
  EXPECT_EQ(leader.Frames(), (std::vector<std::string>{"before", "after"}));
}

TEST_P(PeerTransportTest, TheHandlerMayDropThePeerWhoseHelloItHears) {
  Peer second(2, nullptr);
  const std::map<raft::NodeId, replica::PeerAddress> peers = {
      {2, {Url("127.0.0.1", second.port())}}};
  Peer first(1, nullptr);
  first.AtTurn([&] {
    first.DropPeersWhenGreeted();
    first.transport().SetPeers(peers);
  });
  EXPECT_TRUE(first.WaitLink(2));
}

TEST_P(PeerTransportTest, RunningOutOfDescriptorsPassesBy) {
  Peer first(1, nullptr);
  const int late = ::socket(AF_INET, SOCK_STREAM, 0);
  struct rlimit old = {};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &old), 0);
  const int probe = ::open("/dev/null", O_RDONLY);
  const struct rlimit small = {static_cast<rlim_t>(std::max(probe, late) + 1), old.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &small), 0);
  std::vector<int> taken = {probe, late};
  for (int fd; (fd = ::open("/dev/null", O_RDONLY)) >= 0;) taken.push_back(fd);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(first.port());
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  // The kernel takes the connection; the node has no descriptor for it.
  EXPECT_EQ(::connect(late, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  EXPECT_TRUE(first.WaitTurns(5)) << "the loop goes on";
  for (int fd : taken) ::close(fd);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &old), 0);
  Peer second(2, nullptr, {{1, {Url("127.0.0.1", first.port())}}});
  EXPECT_TRUE(second.WaitLink(1)) << "accepting goes on";
}

// A lookup cannot be cancelled.
TEST_P(PeerTransportTest, TheTransportEndsWhileANameIsLookedUp) {
  auto answered = std::make_shared<std::promise<void>>();
  std::shared_future<void> answer(answered->get_future());
  auto asked = std::make_shared<std::promise<void>>();
  {
    Peer peer(1,
              [answer, asked](const std::string&, uint16_t) {
                asked->set_value();
                answer.wait();
                return std::vector<Address>();
              },
              {{2, {"http://second.test:1"}}});
    ASSERT_EQ(asked->get_future().wait_for(std::chrono::milliseconds(kPatienceMs)),
              std::future_status::ready);
  }
  answered->set_value();
}

// Each says why, and that of the other is not heard by chance only: both have dialled.
TEST(PeerTlsTest, ANodeWithAndOneWithoutTlsRefuseEachOther) {
  LogFile log;
  Peer with(1, nullptr, {}, &SharedTls().credentials);
  Peer without(2, nullptr, {{1, {Url("127.0.0.1", with.port())}}});
  with.AtTurn([&] { with.transport().SetPeers({{2, {Url("127.0.0.1", without.port())}}}); });
  for (const char* line : {"node 1 refuses this node: this node uses TLS between peers, which "
                           "needs tls-cluster yes on every node\n",
                           "the TLS handshake failed with node 2: the other side does not speak "
                           "TLS (tls-cluster and the CA must be the same on every node)\n"}) {
    EXPECT_TRUE(log.WaitFor(line, [&] { ASSERT_TRUE(with.WaitTurns(1)); }));
  }
  EXPECT_FALSE(with.HasLink(2));
  EXPECT_FALSE(without.HasLink(1));
}

class SecretGuard final : public PeerGuard {
  std::vector<std::string> Secrets() override { return {"secret"}; }
  bool NeedsProof() override { return true; }
};

// Whether the node proves its secret to a member that means to reach node `to`.
bool ProvesItselfTo(const Peer& node, raft::NodeId to) {
  using replica::wire::FrameType;
  const Address address = ParseAddress("127.0.0.1", node.port()).front();
  const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  EXPECT_EQ(::connect(fd, reinterpret_cast<const sockaddr*>(&address.bytes), address.length), 0);
  PeerAuth auth({"secret"}, PeerAuth::Side::kDialler);
  peer::Hello hello;
  hello.set_cluster_id(1);
  hello.set_from(2);
  hello.set_to(to);
  hello.set_machine_version(engine::kMachineVersion);
  hello.set_nonce(auth.NewNonce());
  auth.OnFirstFrame(hello.SerializeAsString());
  Send(fd, nullptr, replica::wire::MakeFrame(FrameType::kHello, hello));
  std::string input;
  for (char byte = 0; !auth.proven() && ::recv(fd, &byte, 1, 0) == 1;) {
    std::string_view rest = input += byte;
    size_t wanted = 0;
    const Result<replica::wire::Frame> frame = replica::wire::TakeFrame(&rest, &wanted);
    if (!frame.ok()) continue;
    if (frame->type == FrameType::kProof) auth.OnProof(frame->body);
    if (frame->type == FrameType::kChallenge && auth.OnChallenge(frame->body)) {
      Send(fd, nullptr, auth.ProofFrame());
    }
    input.clear();
  }
  ::close(fd);
  return auth.proven();
}

// A stranger at the address of node 4 could otherwise relay the proof, and be sent the log.
TEST(PeerSecretTest, ANodeGivesNoProofToACallerThatMeantAnotherNode) {
  SecretGuard guard;
  const Peer node(1, nullptr, {}, nullptr, FreeTcpPort(), &guard);
  EXPECT_TRUE(ProvesItselfTo(node, 1));
  EXPECT_FALSE(ProvesItselfTo(node, 4));
}

TEST(PeerTlsTest, ANodeOfAnotherCaIsRefused) {
  LogFile log;
  TestTls& tls = SharedTls();
  const test::Authority stranger(tls.directory, "other-ca");
  TlsCredentials credentials;
  // It trusts this CA, so that the refusal is the others'.
  Load(&credentials, tls.Options(stranger.Issue("node-of-another-ca")));
  Peer good(1, nullptr, {}, &tls.credentials);
  Peer bad(2, nullptr, {{1, {Url("127.0.0.1", good.port())}}}, &credentials);
  EXPECT_TRUE(
      log.WaitFor("the TLS handshake failed with node 1: tlsv1 alert unknown ca (tls-cluster and",
                  [&] { ASSERT_TRUE(bad.WaitTurns(1)); }));
  EXPECT_FALSE(bad.HasLink(1));
}

}  // namespace
}  // namespace metastore::net

// The connections between shards, against members that answer, refuse or hang.
#include "features/sharding/node/links/links.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <future>
#include <list>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "features/sharding/node/links/wire.h"
#include "resp/parser.h"

namespace metastore::test {
namespace {

using sharding::LinkCall;
using shards::ShardId;
using shards::ShardMap;

// Replies with its name and the message. It answers nothing from the message "hang" on, on that
// connection.
class FakeShardMember {
 public:
  FakeShardMember(ShardMap map, std::string name) : map_(std::move(map)), name_(std::move(name)) {
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    CHECK_EQ(::bind(listener_, reinterpret_cast<sockaddr*>(&address), size), 0);
    CHECK_EQ(::getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size), 0);
    CHECK_EQ(::listen(listener_, SOMAXCONN), 0);
    port_ = ntohs(address.sin_port);
    acceptor_ = std::thread([this] {
      std::vector<std::thread> clients;
      for (int fd = 0; (fd = ::accept(listener_, nullptr, nullptr)) >= 0;) {
        clients.emplace_back([this, fd] { Serve(fd); });
      }
      for (std::thread& client : clients) client.join();
    });
  }
  // Its clients must have closed their connections.
  ~FakeShardMember() {
    ::shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    ::close(listener_);
  }

  uint16_t port() const { return port_; }
  void AwaitHang() const { has_hung_.wait(false); }

 private:
  void Serve(int fd) {
    resp::Parser parser;
    std::string input;
    std::array<char, 1 << 16> buffer{};
    bool hangs = false;
    for (ssize_t size = 0; (size = ::read(fd, buffer.data(), buffer.size())) > 0;) {
      input.append(buffer.data(), static_cast<size_t>(size));
      while (!hangs) {
        size_t consumed = 0;
        std::vector<std::string_view> args;
        const bool is_whole =
            parser.Next(input, &consumed, &args) == resp::Parser::Result::kCommand;
        if (is_whole) hangs = !Answer(fd, args);
        input.erase(0, consumed);
        if (!is_whole) break;
      }
    }
    ::close(fd);
  }

  bool Answer(int fd, const std::vector<std::string_view>& args) {
    const std::string message(args.size() > 3 ? args[3] : "");
    if (message == "hang") {
      has_hung_ = true;
      has_hung_.notify_all();
      return false;
    }
    const Status proved = sharding::CheckLinkToken(&map_, args[1], args[2]);
    // The check of a new link gets the member's clock.
    const std::string answer = args.size() > 3 ? name_ + message : "0";
    const std::string reply =
        proved.ok() ? sharding::EncodeLinkReply(answer) : "-" + proved.message() + "\r\n";
    return ::send(fd, reply.data(), reply.size(), MSG_NOSIGNAL) > 0;
  }

  const ShardMap map_;
  const std::string name_;
  const int listener_ = ::socket(AF_INET, SOCK_STREAM, 0);
  uint16_t port_ = 0;
  std::atomic<bool> has_hung_{false};
  std::thread acceptor_;
};

class LinksTest : public testing::Test {
 protected:
  struct Sent {
    std::shared_ptr<LinkCall> call;
    std::future<Result<std::string>> reply;
  };

  LinksTest() {
    map_.cluster = "cluster";
    map_.secret = "secret";
    map_.shards.resize(3);
    for (ShardId id = 0; id < 3; ++id) map_.shards[id].id = id;
  }

  // Lists a node as a member of one shard, while it believes to belong to `believed`.
  FakeShardMember& AddMember(ShardId shard, ShardId believed, const std::string& name) {
    ShardMap its_map = map_;
    its_map.own = believed;
    FakeShardMember& member = members_.emplace_back(its_map, name);
    replica::Topology& topology = map_.Find(shard)->topology;
    topology.nodes.push_back({topology.nodes.size() + 1, name, "127.0.0.1", member.port()});
    topology.leader = 1;
    Publish();
    return member;
  }
  void Publish() { interest_.Shared<shards::Published>().SetMap(std::make_shared<ShardMap>(map_)); }

  Sent Send(ShardId to, std::string message, uint64_t caller = 1) {
    const auto call = std::make_shared<LinkCall>();
    call->to = to;
    call->caller = caller;
    call->message = std::move(message);
    const auto reply = std::make_shared<std::promise<Result<std::string>>>();
    call->done = [reply](Result<std::string> answer) { reply->set_value(std::move(answer)); };
    Sent sent = {call, reply->get_future()};
    links_.Send(call);
    return sent;
  }
  static std::string TextOf(Sent sent) {
    const Result<std::string> reply = sent.reply.get();
    return reply.ok() ? *reply : std::string(CodeName(reply.code()));
  }

  const std::string unavailable_ = std::string(CodeName(Code::kUnavailable));
  ShardMap map_;
  std::list<FakeShardMember> members_;
  engine::Interest interest_;
  sharding::Links links_{&interest_, [] { return client::Endpoint(); }};
};

TEST_F(LinksTest, PipelinedMessagesOfAnySizeGetTheirOwnReplies) {
  AddMember(1, 1, "a:");
  const auto message = [](size_t i) { return std::string(i % 10 == 0 ? 1 << 20 : i, 'x'); };
  std::vector<Sent> calls;
  for (size_t i = 0; i < 100; ++i) calls.push_back(Send(1, message(i)));
  for (size_t i = 0; i < 100; ++i) EXPECT_TRUE(TextOf(std::move(calls[i])) == "a:" + message(i));
}

TEST_F(LinksTest, AnAddressThatAnotherShardHasTakenIsSkipped) {
  AddMember(1, 2, "stranger:");
  EXPECT_EQ(TextOf(Send(1, "m")), unavailable_);
  AddMember(1, 1, "member:");
  EXPECT_EQ(TextOf(Send(1, "m")), "member:m");
}

TEST_F(LinksTest, AHangingCallDelaysNeitherOtherCallersNorOtherShardsNorStop) {
  FakeShardMember& member = AddMember(1, 1, "a:");
  AddMember(2, 2, "b:");
  Sent hanging = Send(1, "hang");
  member.AwaitHang();
  EXPECT_EQ(TextOf(Send(1, "m", /*caller=*/2)), "a:m");
  EXPECT_EQ(TextOf(Send(2, "m")), "b:m");
  links_.Stop();
  EXPECT_EQ(TextOf(std::move(hanging)), unavailable_);
  EXPECT_EQ(TextOf(Send(2, "m")), unavailable_);
}

TEST_F(LinksTest, AfterATimeoutTheNextMemberIsAsked) {
  FakeShardMember& leader = AddMember(1, 1, "leader:");
  Sent hanging = Send(1, "hang");
  leader.AwaitHang();
  AddMember(1, 1, "follower:");
  ASSERT_EQ(TextOf(Send(2, "a call that makes it read the map")), unavailable_);
  hanging.call->interest = LinkCall::Interest::kTimedOut;
  EXPECT_EQ(TextOf(std::move(hanging)), unavailable_);
  EXPECT_EQ(TextOf(Send(1, "m")), "follower:m");
}

TEST_F(LinksTest, MessagesForAHangingMemberAreBounded) {
  FakeShardMember& member = AddMember(1, 1, "a:");
  const Sent hanging = Send(1, "hang");
  member.AwaitHang();
  for (size_t i = 1; i < sharding::Connection::kMaxCalls; ++i) Send(1, "m");
  EXPECT_EQ(TextOf(Send(1, "m")), unavailable_);
}

TEST_F(LinksTest, ADetachedShardNeitherSendsNorAnswers) {
  AddMember(1, 1, "a:");
  const std::string token = sharding::LinkToken(map_, 0);
  EXPECT_TRUE(sharding::CheckLinkToken(&map_, "0", token).ok());
  map_.detached = true;
  Publish();
  EXPECT_FALSE(sharding::CheckLinkToken(&map_, "0", token).ok());
  EXPECT_EQ(TextOf(Send(1, "m")), unavailable_);
}

}  // namespace
}  // namespace metastore::test

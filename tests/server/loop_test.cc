#include "tests/server/loop_test.h"

#include <algorithm>
#include <utility>

namespace metastore::server {
namespace {

std::vector<std::string> WordsOf(std::string_view line) {
  std::vector<std::string> words;
  for (size_t at = 0; at <= line.size();) {
    const size_t end = std::min(line.find(' ', at), line.size());
    words.emplace_back(line.substr(at, end - at));
    at = end + 1;
  }
  return words;
}

}  // namespace

LoopTest::Loop::Loop(Server* server, test::FakeReplica* replica, replica::Lane lane)
    : stats_(server->AddLoop()), dispatcher_(server, lane, stats_) {
  replica->SetLane(lane, this);
}

LoopTest::Loop::~Loop() = default;

void LoopTest::Loop::Deliver(replica::BatchReply reply) { dispatcher_.Handle(std::move(reply)); }

void LoopTest::Loop::Deliver(replica::ReadPermission permission) { dispatcher_.Handle(permission); }

void LoopTest::Loop::Deliver(std::shared_ptr<const engine::CommitEvents> events) {
  size_t next = 0;
  while (!dispatcher_.Handle(*events, &next)) {
  }
}

LoopTest::Client::Client(Server* server, Loop* loop, int64_t now_ms) : loop_(loop) {
  session_ = std::make_unique<Session>(server->clients().NextId(), SessionKind::kResp, now_ms);
  server->clients().Add(session_.get(), nullptr);
}

LoopTest::Client::Client(Client&& other) = default;

LoopTest::Client::~Client() { Close(); }

void LoopTest::Client::Close() {
  if (session_ != nullptr) loop_->dispatcher().Close(std::move(session_));
}

bool LoopTest::Client::Send(const test::Words& words) {
  Dispatcher& dispatcher = loop_->dispatcher();
  if (!dispatcher.MayServe(session_.get())) return false;
  return dispatcher.Dispatch(session_.get(), words);
}

bool LoopTest::Client::Send(std::string_view line) { return Send(WordsOf(line)); }

std::string LoopTest::Client::Received() {
  session_->pipeline.EndRefusal();  // as a connection does that has no further input
  if (!session_->replies.has_slots()) session_->pipeline.OnAnswered();
  return session_->replies.output().TakeAll();
}

std::string LoopTest::Client::Run(const test::Words& words) {
  EXPECT_TRUE(Send(words));
  loop_->dispatcher().EndOfTurn();
  return Received();
}

std::string LoopTest::Client::Run(std::string_view line) { return Run(WordsOf(line)); }

LoopTest::LoopTest(int loops) {
  replica_.at_once = true;
  for (int i = 0; i < loops; ++i) {
    loops_.push_back(std::make_unique<Loop>(&server_, &replica_, static_cast<replica::Lane>(i)));
  }
}

LoopTest::~LoopTest() = default;

LoopTest::Client LoopTest::NewClient(size_t loop) {
  return Client(&server_, loops_[loop].get(), clock_.WallMs());
}

LoopTest::Client LoopTest::NewResp3Client(size_t loop) {
  Client client = NewClient(loop);
  client.Run("HELLO 3");
  return client;
}

void LoopTest::EndOfTurn() {
  for (auto& loop : loops_) loop->dispatcher().EndOfTurn();
}

}  // namespace metastore::server

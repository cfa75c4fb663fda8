#include "tests/crossing/front.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include "engine/reads/disk_wait.h"
#include "server/node/disk_readers.h"

namespace metastore::crossing {
namespace {

using replica::timed::kMs;

constexpr int64_t kBusyTurnNs = 50'000;
constexpr int64_t kIdleTurnNs = 100 * kMs;  // the loop's tick

class ColdView final : public testing_support::MemoryView {
 public:
  ColdView(std::shared_ptr<const testing_support::Tables> tables, int64_t now_ms,
           std::optional<engine::Family> cold, const std::atomic<bool>* is_held)
      : MemoryView(std::move(tables), now_ms), cold_(cold), is_held_(is_held) {}

  bool Get(engine::Family family, std::string_view key, std::string* value) const override {
    if (family == cold_) {
      engine::ReadFiles([this] {
        engine::ReadAttempt* const attempt = engine::ReadAttempt::current();
        attempt != nullptr ? attempt->Refuse() : is_held_->wait(true);
      });
    }
    return MemoryView::Get(family, key, value);
  }

 private:
  const std::optional<engine::Family> cold_;
  const std::atomic<bool>* const is_held_;
};

}  // namespace

void Front::Start() {
  now_ns_ = world_.time.now_ns();
  // HTTP is served on a Unix socket here, so its clients have no loopback address.
  config_.SetListener(nullptr);
  config_.Change([](server::Settings* settings) { settings->protected_mode = false; });
  server_ = std::make_unique<server::Server>(this, &config_, this, &server::CommandTable::All());
  loop_ = std::make_unique<net::IoLoop>(server_.get(), /*lane=*/0, /*tls=*/nullptr, &unread_,
                                        &input_turns_);
  role().replies().SetLane(0, this);
  intake().loops.front().wake = [this] { Wake(); };
  path_ = testing::TempDir() + "crossing." + std::to_string(getpid());
  const Result<int> socket = net::OpenUnixSocket(path_, /*mode=*/0, /*backlog=*/8);
  CHECK_OK(socket.status());
  loop_->set_listener(std::make_unique<net::Listener>(server_.get(), loop_.get(),
                                                      std::vector{loop_.get()},
                                                      std::vector{*socket}, std::vector<int>()));
  const Result<int> http_socket = net::OpenUnixSocket(path(true), /*mode=*/0, /*backlog=*/8);
  CHECK_OK(http_socket.status());
  loop_->set_http(std::make_unique<net::HttpServer>(loop_.get(), std::vector{*http_socket},
                                                    /*max_connections=*/8, /*tls=*/nullptr));
  Wake();
}

Front::~Front() {
  in_turn = [] {};
  HoldDisk(false);
  if (!has_stopped_) loop_->BeginStop(/*grace_ms=*/0);
  while (!has_stopped_) has_stopped_ = !loop_->Step();
  server_->disk_readers().AwaitIdle();
  for (const bool for_http : {false, true}) unlink(path(for_http).c_str());
}

void Front::HoldDisk(bool holds) {
  holds_disk_ = holds;
  holds_disk_.notify_all();
  if (holds) return;
  server_->disk_readers().AwaitIdle();
  Wake();
}

void Front::Wake() {
  busy_turns_ = 3;
  if (std::this_thread::get_id() == thread_) Schedule(kBusyTurnNs);
}

void Front::Schedule(int64_t after_ns) {
  const int64_t at_ns = world_.time.now_ns() + after_ns;
  if (at_ns >= next_turn_ns_ || has_stopped_) return;
  next_turn_ns_ = at_ns;
  const auto turn = [this, at_ns](replica::timed::Node& /*node*/) {
    if (next_turn_ns_ == at_ns) Turn();
  };
  world_.At(kFrontNode, after_ns, turn, /*turns=*/false);
}

void Front::Turn() {
  next_turn_ns_ = INT64_MAX;
  now_ns_ = world_.time.now_ns();
  if (freshness().Ask(now_ns_)) {
    probed_ns_ = now_ns_;
    RequestRead(0, ++probe_ticket_);
  }
  --busy_turns_;
  if (now_ns_ - ticked_ns_ >= kIdleTurnNs) {
    ticked_ns_ = now_ns_;
    loop_->http()->Tick();
  }
  has_stopped_ = !loop_->Step();
  if (!holds_disk_) server_->disk_readers().AwaitIdle();
  in_turn();
  after_turn();
  const bool is_busy = busy_turns_ > 0 || loop_->dispatcher().HasRunnableReads() ||
                       (!has_stopped_ && loop_->http()->HasRunnable());
  const int64_t deadline_ns = loop_->dispatcher().next_deadline_ns();
  Schedule(is_busy ? kBusyTurnNs : std::clamp(deadline_ns - now_ns_, kMs, kIdleTurnNs));
}

void Front::SubmitAfter(uint64_t absences, replica::Lane lane, uint64_t ticket, std::string body,
                        uint32_t count) {
  in_turn();
  if (!role().replies().OpenWrite(lane, ticket)) return;
  world_.At(kFrontNode, 0, [=, body = std::move(body)](replica::timed::Node& node) {
    node.role().Submit(lane, ticket, body, count, absences);
  });
}

bool Front::MayReadNow() {
  in_turn();
  return role().gate().MayReadNow(node());
}

void Front::RequestRead(replica::Lane /*lane*/, uint64_t ticket) {
  world_.At(kFrontNode, 0, [ticket](replica::timed::Node& node) { node.AskToRead(ticket); });
}

void Front::LogTime(replica::Lane lane, uint64_t ticket) {
  has_logged_time = true;
  replica::BatchBuilder batch;
  batch.Add(replica::ItemKind::kExpire, 2, 0, {});
  const replica::ReplyAddress own = role().replies().OwnWrite([=, this](const auto& reply) {
    role().replies().OnTimeLogged(lane, ticket, reply.outcome == replica::BatchOutcome::kApplied);
  });
  Submit(own.lane, own.ticket, batch.Take(), 1);
}

std::unique_ptr<engine::View> Front::NewView() const {
  return std::make_unique<ColdView>(world_.machine(kFrontNode).disk.engine.Share(), WallMs(),
                                    cold_family, &holds_disk_);
}

replica::ReplicaInfo Front::Info() const {
  replica::ReplicaInfo info = role().Info();
  info.applied_index = node().applied();
  return info;
}

void Front::Deliver(replica::BatchReply reply) {
  if (has_stopped_) return;
  for (const replica::BatchReply::End& end : reply.ends) routes.insert(end.routed);
  loop_->Deliver(std::move(reply));
  Wake();
}

void Front::Deliver(replica::ReadPermission permission) {
  if (permission.ticket == probe_ticket_)
    return freshness().OnAnswer(probed_ns_, permission.granted);
  loop_->Deliver(std::move(permission));
  Wake();
}

void Front::Deliver(std::shared_ptr<const engine::CommitEvents> events) {
  loop_->Deliver(std::move(events));
  Wake();
}

}  // namespace metastore::crossing

#include "features/sharding/node/node_port.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "features/sharding/node/messages.h"
#include "machine/shards/items.h"
#include "machine/shards/published.h"
#include "replica/patience.h"
#include "server/options/catch_up_call.h"

namespace metastore::sharding {
namespace {

using std::chrono::milliseconds;

// For how long a change of users, options or code may be on its way to another shard.
constexpr int64_t kChangeLifetimeMs = 2000;
// The log gives up sooner, after request-timeout, unless apply is busy.
constexpr int64_t kProposeTimeoutMs = 600'000;
// How soon a wait notices the end of its tenure.
constexpr int64_t kTenurePollMs = 50;

// Timeouts alone raise the estimate no further, because the shard may hang.
constexpr int64_t kMaxGuessedWriteMs = 1000;

Status NoQuorum() { return {Code::kUnavailable, "the shard has no quorum"}; }

}  // namespace

void Tenure::End() {
  const MutexLock lock(mutex_);
  has_ended_ = true;
  ended_.NotifyAll();
}

bool Tenure::Sleep(milliseconds time) const {
  const auto deadline = std::chrono::steady_clock::now() + time;
  const MutexLock lock(mutex_);
  while (!has_ended_ && ended_.WaitUntil(mutex_, deadline)) {
  }
  return !has_ended_;
}

void Alarm::Ring() {
  const MutexLock lock(mutex_);
  if (!std::exchange(has_rung_, true)) rung_.NotifyAll();
}

void Alarm::Await(milliseconds patience) {
  const auto deadline = std::chrono::steady_clock::now() + patience;
  const MutexLock lock(mutex_);
  while (!has_rung_ && rung_.WaitUntil(mutex_, deadline)) {
  }
  has_rung_ = false;
}

void WriteTimes::Record(ShardId shard, int64_t ms) {
  const MutexLock lock(mutex_);
  int64_t& average = ms_.try_emplace(shard, ms).first->second;
  average = (average + ms) / 2;
}

int64_t WriteTimes::Ms(ShardId shard) {
  const MutexLock lock(mutex_);
  const auto found = ms_.find(shard);
  return found == ms_.end() ? 0 : found->second;
}

void PortBase::AnswerLater(std::string message,
                           const std::function<void(Result<std::string>)>& done) {
  const bool posted = answering.Post([this, message = std::move(message), done] {
    NodePort port(this, &life);
    done(Answer(port, message));
  });
  if (!posted) done(shards::NotYet("too many messages of other shards are waiting"));
}

Result<replica::BatchBuilder> BatchOf(replica::ItemKind kind, std::string_view request,
                                      const replica::Replica& replica) {
  if (replica::Features().Find(kind) == nullptr) {
    return shards::Refusal("this server was built without a feature that the request needs");
  }
  if (kind == shards::kStepsItem && replica.DiskNearlyFull()) {
    return shards::Refusal("the target's disk is nearly full");
  }
  replica::BatchBuilder batch;
  batch.Add(kind, /*protocol=*/2, /*db=*/0, {&request, 1});
  return batch;
}

NodePort::~NodePort() {
  for (const auto& [id, call] : calls_) {
    if (call.link != nullptr) call.link->interest = LinkCall::Interest::kForgotten;
  }
}

Result<std::string> NodePort::Propose(replica::ItemKind kind, std::string_view request) {
  return Finish(Submit(kind, request), kProposeTimeoutMs);
}

NodePort::OpenCall NodePort::Submit(replica::ItemKind kind, std::string_view request) {
  Result<replica::BatchBuilder> batch = BatchOf(kind, request, base_->log.replica());
  OpenCall call;
  if (batch.ok()) {
    call.applied = base_->log.Submit(std::move(*batch));
  } else {
    std::promise<Result<std::string>> refusal;
    call.reply = refusal.get_future();
    refusal.set_value(batch.status());
  }
  return call;
}

Result<std::unique_ptr<engine::View>> NodePort::Read() {
  Result<std::unique_ptr<engine::View>> view = base_->log.Read();
  if (!view.ok()) return NoQuorum();
  return view;
}

void NodePort::AwaitMembers() {
  const auto done = std::make_shared<std::promise<void>>();
  server::AskMembersToCatchUp(base_->log.replica(), /*holds=*/"", [done] { done->set_value(); });
  done->get_future().wait_for(std::chrono::milliseconds(kCallTimeoutMs));
}

Port::CallId NodePort::Send(ShardId to, std::string message) {
  const std::shared_ptr<const shards::ShardMap> map = shards::PublishedOf(interest()).map();
  OpenCall& call = calls_[++last_call_];
  if (to == (map != nullptr ? map->own : shards::kFirstShard)) {
    call = SendToOwnShard(std::move(message));
  } else {
    call.link = std::make_shared<LinkCall>();
    call.link->to = to;
    call.link->caller = number_;
    const std::optional<LogMessage> item = AsLogMessage(message);
    const bool is_write = item.has_value();
    if (is_write && item->kind == shards::kSharedStateItem) {
      call.link->expires_ms = now_ns() / 1'000'000 + kChangeLifetimeMs + RoundMs(to);
    }
    call.link->message = std::move(message);
    const auto reply = std::make_shared<std::promise<Result<std::string>>>();
    call.reply = reply->get_future();
    call.link->done = [reply, to, alarm = alarm_, times = is_write ? base_->write_times : nullptr,
                       sent_ns = now_ns()](Result<std::string> answer) {
      if (times != nullptr && answer.ok())
        times->Record(to, (SystemClock()->BootNs() - sent_ns) / 1'000'000);
      reply->set_value(std::move(answer));
      alarm->Ring();
    };
    base_->links.Send(call.link);
  }
  call.to = to;
  call.sent_ns = now_ns();
  return last_call_;
}

NodePort::OpenCall NodePort::SendToOwnShard(std::string message) {
  if (const std::optional<LogMessage> item = AsLogMessage(message)) {
    return Submit(item->kind, item->request);
  }
  const auto reply = std::make_shared<std::promise<Result<std::string>>>();
  OpenCall call;
  call.reply = reply->get_future();
  base_->AnswerLater(std::move(message),
                     [reply](Result<std::string> answer) { reply->set_value(std::move(answer)); });
  return call;
}

Result<std::string> NodePort::Await(CallId call, int64_t timeout_ms) {
  auto found = calls_.extract(call);
  CHECK(!found.empty());
  if (timeout_ms == 0) return Finish(std::move(found.mapped()), 0);
  const ShardId to = found.mapped().to;
  const std::shared_ptr<LinkCall> link = found.mapped().link;
  const int64_t age_ms = (now_ns() - found.mapped().sent_ns) / 1'000'000;
  const int64_t extra_ms = std::max<int64_t>(0, replica::kPatientRounds * RoundMs(to) - age_ms);
  Result<std::string> reply = Finish(std::move(found.mapped()), timeout_ms + extra_ms);
  // A call that always times out would never be measured.
  if (link != nullptr && link->interest == LinkCall::Interest::kTimedOut) {
    const int64_t guess_ms = std::min(age_ms + timeout_ms, kMaxGuessedWriteMs);
    base_->write_times->Record(to, std::max(guess_ms, base_->write_times->Ms(to)));
  }
  return reply;
}

int64_t NodePort::RoundMs(ShardId to) {
  return base_->log.replica().RoundNs() / 1'000'000 + base_->write_times->Ms(to);
}

bool NodePort::MayAwait(CallId call) {
  const OpenCall& open = calls_.at(call);
  return open.applied.valid() ? Wait(open.applied, 0) : Wait(open.reply, 0);
}

template <class Future>
bool NodePort::Wait(const Future& future, int64_t timeout_ms) {
  const int64_t start_ns = now_ns();
  for (int64_t left_ms = timeout_ms;;) {
    const milliseconds slice(std::clamp<int64_t>(left_ms, 0, kTenurePollMs));
    if (future.wait_for(slice) == std::future_status::ready) return true;
    left_ms = timeout_ms - (now_ns() - start_ns) / 1'000'000;
    if (left_ms <= 0 || !Leads()) return false;
  }
}

Result<std::string> NodePort::Finish(OpenCall call, int64_t timeout_ms) {
  if (call.applied.valid()) {
    if (!Wait(call.applied, timeout_ms)) return NoQuorum();
    const replica::BatchReply reply = call.applied.get();
    if (reply.outcome != replica::BatchOutcome::kApplied) return NoQuorum();
    return shards::ParseItemReply(reply.bytes);
  }
  if (Wait(call.reply, timeout_ms)) return call.reply.get();
  if (call.link != nullptr) {
    call.link->interest =
        timeout_ms == 0 ? LinkCall::Interest::kForgotten : LinkCall::Interest::kTimedOut;
  }
  return Status(Code::kUnavailable, Leads()
                                        ? fmt::format("shard {} did not answer in time", call.to)
                                        : "the leader changed");
}

bool NodePort::AwaitChange(uint64_t seen, int64_t ms) {
  const shards::Published& published = shards::PublishedOf(interest());
  for (; ms > 0 && Leads(); ms -= kTenurePollMs) {
    if (published.AwaitChange(seen, milliseconds(std::min(ms, kTenurePollMs)))) break;
  }
  return Leads();
}

bool NodePort::AwaitWake(int64_t ms) {
  alarm_->Await(milliseconds(ms));
  return Leads();
}

std::function<void()> NodePort::Waker() {
  return [alarm = alarm_] { alarm->Ring(); };
}

int64_t NodePort::now_ns() { return SystemClock()->BootNs(); }

}  // namespace metastore::sharding

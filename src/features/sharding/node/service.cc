#include "features/sharding/node/service.h"

#include <map>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/os/thread.h"
#include "features/sharding/node/duties.h"
#include "features/sharding/node/links/wire.h"
#include "features/sharding/node/messages.h"
#include "features/sharding/node/node_port.h"
#include "machine/shards/items.h"
#include "machine/shards/published.h"
#include "resp/refusal.h"
#include "resp/writer.h"

namespace metastore::sharding {
namespace {

constexpr std::chrono::milliseconds kLeadershipPoll(50);

// The threads of the duties, for one term.
class RunningDuties {
 public:
  explicit RunningDuties(PortBase* base) {
    for (const Duty& duty : Duties()) {
      threads_.emplace_back([this, base, duty] {
        os::NameThread(duty.name);
        NodePort port(base, &tenure_);
        duty.run(port);
      });
    }
  }
  ~RunningDuties() {
    tenure_.End();
    for (os::Thread& thread : threads_) thread.Join();
  }

 private:
  Tenure tenure_;
  std::vector<os::Thread> threads_;
};

}  // namespace

class Service::Parts {
 public:
  Parts(replica::Replica* replica, replica::Lane lane, Options options)
      : base{.log = {replica, lane},
             .links = {&replica->interest(), std::move(options.link_defaults),
                       std::move(options.make_claim)},
             .answering = {"shard-answer", kMaxWorkThreads},
             .facts = std::move(options.facts)},
        archive_interval_(options.log_archive_interval_ms) {}

  void StartIfSharded() {
    if (is_started_ || map() == nullptr) return;
    const MutexLock lock(mutex_);
    if (is_started_.exchange(true)) return;
    threads_.emplace_back([this] { Supervise(); });
    if (archive_interval_.count() > 0) threads_.emplace_back([this] { StampLog(); });
  }

  void Stop() {
    base.life.End();
    base.log.Stop();
    base.links.Stop();
    work.Stop();
    base.answering.Stop();
    const MutexLock lock(mutex_);
    is_started_ = true;
    for (os::Thread& thread : std::exchange(threads_, {})) thread.Join();
  }

  replica::Replica& replica() const { return base.log.replica(); }

  // For a message that is not for the log.
  void Answer(std::string_view message, const Done& done) {
    const auto found =
        message.empty() ? receivers.end() : receivers.find(static_cast<Method>(message[0]));
    if (found != receivers.end()) return found->second(message.substr(1), done);
    base.AnswerLater(std::string(message), done);
  }

  std::shared_ptr<const shards::ShardMap> map() const {
    return shards::PublishedOf(replica().interest()).map();
  }

  std::map<Method, Receiver> receivers;
  PortBase base;
  TaskPool work{"shard-work", kMaxWorkThreads};

 private:
  // Zero unless the duties should run. Stale information is safe, because the logs decide.
  raft::Term LeadingTerm() const {
    const std::shared_ptr<const shards::ShardMap> current = map();
    if (current == nullptr || current->detached) return 0;
    const replica::ReplicaInfo info = replica().Info();
    return info.role == raft::Role::kLeader && !info.loading ? info.term : 0;
  }

  void Supervise() {
    os::NameThread("shards");
    std::optional<RunningDuties> duties;
    raft::Term running = 0;
    do {
      const raft::Term term = LeadingTerm();
      if (std::exchange(running, term) == term) continue;
      duties.reset();
      if (term != 0) duties.emplace(&base);
    } while (base.life.Sleep(kLeadershipPoll));
  }

  // All shards are restored to one time, and only a later entry proves that an archive is complete
  // up to it. Without these entries, one idle shard would hold back the restore of all.
  void StampLog() {
    os::NameThread("log-stamp");
    while (base.life.Sleep(archive_interval_)) std::ignore = base.log.CommitEmptyEntry();
  }

  const std::chrono::milliseconds archive_interval_;
  Mutex mutex_;
  std::atomic<bool> is_started_{false};
  std::vector<os::Thread> threads_ GUARDED_BY(mutex_);
};

Service::Service(replica::Replica* replica, replica::Lane lane, Options options)
    : parts_(std::make_unique<Parts>(replica, lane, std::move(options))) {}

Service::~Service() { Stop(); }

void Service::StartIfSharded() { parts_->StartIfSharded(); }

void Service::Stop() { parts_->Stop(); }

void Service::Run(Work work, replica::Lane lane, uint64_t ticket) {
  replica::Replica& replica = parts_->replica();
  const bool posted = Post([&replica, work = std::move(work), lane, ticket](Port& port) {
    replica.Reply(lane, ticket, work(port));
  });
  if (posted) return;
  replica.Reply(
      lane, ticket,
      resp::Refusal{resp::Cause::kTryAgain, "too many commands are waiting for other shards"}
          .Reply());
}

bool Service::Post(std::function<void(Port&)> work) {
  return parts_->work.Post([this, work = std::move(work)] {
    NodePort port(&parts_->base, &parts_->base.life);
    work(port);
    StartIfSharded();
  });
}

void Service::Receive(std::string_view message, replica::Lane lane, uint64_t ticket) {
  StartIfSharded();
  replica::Replica& replica = parts_->replica();
  const auto answer = [&replica, lane, ticket](const Result<std::string>& result) {
    replica.Reply(lane, ticket, EncodeLinkReply(result));
  };
  const std::optional<LogMessage> item = AsLogMessage(message);
  if (!item) return parts_->Answer(message, answer);
  Result<replica::BatchBuilder> batch = BatchOf(item->kind, item->request, replica);
  if (!batch.ok()) return answer(batch.status());
  replica.Submit(lane, ticket, batch->Take(), 1);
}

std::function<void()> Service::Call(ShardId to, std::string message, Done done,
                                    int64_t expires_ms) {
  if (const auto map = parts_->map(); map != nullptr && map->own == to) {
    parts_->Answer(message, done);
    return [] {};
  }
  const auto call = std::make_shared<LinkCall>();
  call->to = to;
  call->expires_ms = expires_ms;
  call->caller = ++parts_->base.ports;
  call->message = std::move(message);
  call->done = [self = call.get(), done = std::move(done)](Result<std::string> reply) {
    done(self->was_sent ? std::move(reply) : shards::NotYet(reply.status().message()));
  };
  parts_->base.links.Send(call);
  return [call] { call->interest = LinkCall::Interest::kTimedOut; };
}

void Service::SetReceiver(Method method, Receiver receiver) {
  parts_->receivers[method] = std::move(receiver);
}

}  // namespace metastore::sharding

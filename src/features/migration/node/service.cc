#include "features/migration/node/service.h"

#include <chrono>

#include "features/migration/node/link.h"
#include "resp/refusal.h"
#include "resp/writer.h"

namespace metastore::migration {
namespace {

constexpr std::chrono::milliseconds kSuperviseInterval(100);
constexpr std::chrono::milliseconds kIdleInterval(500);

}  // namespace

ImportService::ImportService(replica::Replica* replica, replica::Lane lane, ImportNode node)
    : log_(replica, lane), node_(std::move(node)) {
  node_.log = &log_;
}

ImportService::~ImportService() { CHECK(!supervisor_.joinable()); }

void ImportService::Start() {
  supervisor_ = os::Thread([this, stopped = stopped_.get_future()] { Supervise(stopped); });
}

void ImportService::Stop() {
  log_.Stop();
  stopped_.set_value();
  supervisor_.Join();
  control_.Stop();
  migrations_.Stop();
}

void ImportService::Run(Queue queue, Command command, replica::Lane lane, uint64_t ticket) {
  const auto answer = [this, lane, ticket](const Result<std::string>& result) {
    std::string reply;
    resp::Writer writer(&reply, 2);
    if (result.ok()) {
      writer.SimpleString(*result);
    } else {
      writer.Error(result.status().message());
    }
    log_.replica().Reply(lane, ticket, reply);
  };
  TaskPool& pool = queue == Queue::kControl ? control_ : migrations_;
  if (!pool.Post([this, answer, command = std::move(command)] { answer(command(node_)); })) {
    answer(resp::Refusal{resp::Cause::kTryAgain, "too many commands are waiting for other servers"}
               .ToStatus());
  }
}

// Acting on stale information is safe: apply fences every link but the latest.
void ImportService::Supervise(const std::future<void>& stopped) {
  os::NameThread("follow");
  replica::Replica& replica = log_.replica();
  uint64_t running = 0;
  const auto interval = [&] {
    return running == 0 && replica.intake().is_idle ? kIdleInterval : kSuperviseInterval;
  };
  while (stopped.wait_for(interval()) != std::future_status::ready) {
    const std::optional<Plan> plan = ReadPlan(*replica.NewView());
    const bool follows = plan && replica.Info().role == raft::Role::kLeader;
    const uint64_t wanted = follows ? plan->generation : 0;
    if (std::exchange(running, wanted) == wanted) continue;
    StopLinks();
    if (follows) StartLinks(*plan);
  }
  StopLinks();
}

void ImportService::StartLinks(const Plan& plan) {
  links_cancelled_ = false;
  links_plan_ = plan;
  for (size_t source = 0; source < plan.sources.size(); ++source) {
    links_.emplace_back([this, source] {
      os::NameThread("link");
      RunLink(node_, links_plan_, source, [this] { return links_cancelled_.load(); });
    });
  }
}

void ImportService::StopLinks() {
  links_cancelled_ = true;
  for (os::Thread& link : links_) link.Join();
  links_.clear();
}

}  // namespace metastore::migration

#include "replica/jobs/job_thread.h"

#include <chrono>
#include <utility>

namespace metastore::replica {

JobThread::JobThread(JobThreadOptions options, const engine::Engine* engine,
                     std::vector<std::unique_ptr<jobs::Job>> jobs)
    : options_(std::move(options)),
      scheduler_(engine, std::move(jobs),
                 [this](size_t job, jobs::Step step) { StartStep(job, std::move(step)); }) {}

void JobThread::Start() {
  thread_ = os::Thread([this] { Main(); });
}

void JobThread::Stop() {
  stopping_ = true;
  Wake();
  thread_.Join();
}

void JobThread::Main() {
  os::NameThread("jobs");
  std::vector<std::optional<size_t>> ended;
  while (!stopping_) {
    const jobs::Conditions node = options_.conditions();
    const int64_t next_ns = scheduler_.Run(node, options_.is_idle() && !node.may_propose);
    ended_.WaitAndTakeAllFor(std::chrono::nanoseconds(next_ns - node.now_ns), &ended);
    for (const std::optional<size_t>& job : ended) {
      if (job) scheduler_.OnStepEnded(*job);
    }
  }
}

void JobThread::StartStep(size_t job, jobs::Step step) {
  const auto done = [this, job] { ended_.Put(job); };
  if (step.local_work) {
    options_.run_locally(std::move(step.local_work), done);
  } else {
    options_.propose(std::move(step.items), done);
  }
}

}  // namespace metastore::replica

// ScenarioReferee: decides the long scripts of a golden scenario by the verdicts that follow them.
// A script without a verdict is committed.
#pragma once

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <utility>

#include "machine/verdicts/referee.h"
#include "replica/scripts/verdict_index.h"

namespace metastore::server {

class ScenarioReferee final : public replica::Referee {
 public:
  // An aborted script goes on for `late_polls` polls after it has become long, so that the replicas
  // stop it at different points.
  explicit ScenarioReferee(int late_polls) : late_polls_(late_polls) {}

  void Foresee(const raft::Entry& entry) { index_.Add(entry); }
  // A line for each run that has ended since the last call.
  std::string TakeRuns() { return std::exchange(runs_, {}); }

  void Begin(const replica::ScriptRun& run) override {
    run_ = run.id;
    abortable_ = run.abortable;
    polls_ = 0;
  }
  bool MayContinue(const commands::ScriptProgress& progress) override {
    const replica::Verdict* verdict = VerdictAt(progress);
    return verdict == nullptr || !verdict->aborts() || polls_++ < late_polls_;
  }
  replica::Ruling End(const commands::ScriptProgress& progress, std::string_view) override {
    runs_ += fmt::format("  run {}: {} steps, {}\n", run_.number, progress.steps,
                         progress.is_long ? "long" : "short");
    return VerdictAt(progress) == nullptr ? replica::Ruling() : index_.RulingOn(run_);
  }

 private:
  const replica::Verdict* VerdictAt(const commands::ScriptProgress& progress) const {
    return abortable_ && progress.is_long ? index_.Find(run_) : nullptr;
  }

  const int late_polls_;
  replica::VerdictIndex index_;
  replica::RunId run_;
  bool abortable_ = false;
  int polls_ = 0;
  std::string runs_;
};

}  // namespace metastore::server

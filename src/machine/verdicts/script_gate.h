// ScriptGate: the state machine's side of abortable scripts. It numbers the runs of an entry and
// carries out the Referee's rulings. Apply role.
#pragma once

#include <cstdint>
#include <utility>

#include "commands/core/errors.h"
#include "commands/script_watcher.h"
#include "engine/core/machine_version.h"
#include "machine/verdicts/dropped_commands.h"
#include "machine/verdicts/referee.h"

namespace metastore::replica {

class ScriptGate final : public commands::ScriptWatcher {
 public:
  // The referee outlives the object, and is set before the first script.
  void set_referee(Referee* referee) { referee_ = referee; }
  DroppedCommands& dropped() { return dropped_; }

  void BeginEntry(uint64_t index, uint8_t machine_version) {
    next_ = {index, 0};
    abortable_ = machine_version >= engine::kBoundedWork;
  }

  void Begin(std::string_view name, bool is_function) override {
    referee_->Begin({next_, name, is_function, abortable_});
    ++next_.number;
  }
  bool MayContinue(const commands::ScriptProgress& progress) override {
    return referee_->MayContinue(progress);
  }
  Status End(const commands::ScriptProgress& progress, std::string_view limit_error) override {
    Ruling ruling = referee_->End(progress, limit_error);
    if (ruling.abandons) throw EntryAbandoned();
    dropped_.Add(std::move(ruling.drops));
    return ruling.error.empty() ? Status::Ok() : commands::errors::Custom(ruling.error);
  }

 private:
  Referee* referee_ = nullptr;
  DroppedCommands dropped_;
  RunId next_;
  bool abortable_ = false;
};

}  // namespace metastore::replica

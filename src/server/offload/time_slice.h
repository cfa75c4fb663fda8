// TimeSlice: interrupts the read-only scripts of one command when they have held their I/O thread
// for too long. They have no effects, so they can start again as a ReadJob. Owning loop only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "commands/script_watcher.h"

namespace metastore::server {

inline constexpr int64_t kScriptSliceNs = 2'000'000;

class TimeSlice final : public commands::ScriptWatcher {
 public:
  explicit TimeSlice(const Clock* clock) : clock_(clock) {}

  // Before each command.
  void Reset() {
    end_ns_.reset();
    expired_ = false;
  }
  bool expired() const { return expired_; }
  // Of the script that was interrupted.
  const std::string& name() const { return name_; }
  bool is_function() const { return is_function_; }

  void Begin(std::string_view name, bool is_function) override {
    if (expired_) return;
    if (!end_ns_) end_ns_ = clock_->BootNs() + kScriptSliceNs;
    name_ = name;
    is_function_ = is_function;
  }
  bool MayContinue(const commands::ScriptProgress&) override {
    expired_ = expired_ || clock_->BootNs() >= *end_ns_;
    return !expired_;
  }
  Status End(const commands::ScriptProgress&, std::string_view) override {
    return expired_ ? Status(Code::kReply, "ERR the script has used its time slice") : Status::Ok();
  }

 private:
  const Clock* const clock_;
  std::optional<int64_t> end_ns_;
  bool expired_ = false;
  std::string name_;
  bool is_function_ = false;
};

}  // namespace metastore::server

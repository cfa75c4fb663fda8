#include "server/node/monitors.h"

#include <spdlog/fmt/fmt.h>

#include "commands/core/command_table.h"
#include "resp/value.h"

namespace metastore::server {

bool IsSecret(const Command& command, commands::Args args, size_t i) {
  return command.spec->is_secret != nullptr && command.spec->is_secret(args, i);
}

void Monitors::Add(uint64_t session_id) {
  MutexLock lock(mutex_);
  sessions_.push_back(session_id);
  if (interest_ != nullptr) interest_->AddMonitors(1);
  any_.store(true, std::memory_order_relaxed);
}

void Monitors::Remove(uint64_t session_id) {
  MutexLock lock(mutex_);
  const size_t removed = std::erase(sessions_, session_id);
  if (interest_ != nullptr) interest_->AddMonitors(-static_cast<int>(removed));
  any_.store(!sessions_.empty(), std::memory_order_relaxed);
}

std::vector<uint64_t> Monitors::Sessions() const {
  MutexLock lock(mutex_);
  return sessions_;
}

std::string MonitorLine(int64_t now_ms, int db, std::string_view address, const Command& command,
                        commands::Args args) {
  if ((command.spec->flags & commands::kAdmin) != 0) return "";
  std::string line =
      fmt::format("+{}.{:06} [{} {}]", now_ms / 1000, now_ms % 1000 * 1000, db, address);
  for (size_t i = 0; i < args.size(); ++i) {
    line.push_back(' ');
    resp::AppendQuoted(IsSecret(command, args, i) ? kRedacted : args[i], &line);
  }
  return line.append("\r\n");
}

}  // namespace metastore::server

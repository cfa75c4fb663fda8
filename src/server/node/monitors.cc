#include "server/node/monitors.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "commands/core/command_table.h"

namespace metastore::server {
namespace {

// As Redis shows bytes.
void AppendQuoted(std::string_view bytes, std::string* line) {
  constexpr std::string_view kBytes = "\\\"\n\r\t\a\b";
  constexpr std::string_view kLetters = "\\\"nrtab";
  line->push_back('"');
  for (char c : bytes) {
    if (const size_t at = kBytes.find(c); at != kBytes.npos) {
      line->push_back('\\');
      line->push_back(kLetters[at]);
    } else if (c >= ' ' && c < 0x7f) {
      line->push_back(c);
    } else {
      *line += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
    }
  }
  line->push_back('"');
}

}  // namespace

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
    AppendQuoted(IsSecret(command, args, i) ? kRedacted : args[i], &line);
  }
  return line.append("\r\n");
}

}  // namespace metastore::server

#include "features/migration/cli/cutover/rollback_pause.h"

#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "cli/subcommands/progress.h"
#include "client/server_info.h"
#include "client/time_limit.h"
#include "features/migration/cli/cutover/fence.h"
#include "features/migration/cli/cutover/standby.h"
#include "features/migration/cli/cutover/switchover.h"

namespace metastore::migration {
namespace {

constexpr int kReopenAttempts = 10;
constexpr std::chrono::milliseconds kRetryDelay(100);

// The addresses, with their client ports, from which standbys follow the node.
Result<std::set<std::string>> ReadLinks(Remote* node) {
  const Result<std::string> info = node->Info();
  RETURN_IF_ERROR(info.status());
  std::set<std::string> links;
  for (uint64_t i = NumberIn(client::InfoField(*info, "standbys")); i > 0; --i) {
    links.insert(ListField(client::InfoField(*info, fmt::format("standby{}", i - 1)), "addr"));
  }
  return links;
}

Status SetReadOnly(Remote* node, const char* value) {
  return node->Call({"CONFIG", "SET", "read-only", value}).status();
}

}  // namespace

Status RollbackPause::NoteLinks(Remote* standby, Remote* node) {
  Result<std::set<std::string>> links = ReadLinks(node);
  RETURN_IF_ERROR(links.status());
  const Result<std::optional<uint64_t>> offset = FollowedOffset(standby, node);
  if (offset.ok() && *offset) links_ = std::move(*links);
  return offset.status();
}

Members::Deadline RollbackPause::Limit(std::chrono::milliseconds max_pause) {
  reserve_ = ReserveOf(max_pause);
  deadline_ = std::chrono::steady_clock::now() + max_pause - reserve_;
  return deadline_;
}

Status RollbackPause::Begin(Remote* node) {
  Status closed = SetReadOnly(node, "yes");
  is_unanswered_ = closed.code() == Code::kIoError;
  return closed;
}

Status RollbackPause::Confirm() const {
  const auto check = [](Remote* node) {
    const Result<std::string> closed = node->Option("read-only");
    if (!closed.ok() || *closed == "yes") return closed.status();
    return Status::InvalidArgument("another client has let the cluster take writes; run again");
  };
  return cluster_.OnAny(check, deadline_);
}

std::optional<bool> RollbackPause::IsSourceOpen(Members::Deadline deadline) const {
  std::optional<bool> is_open;
  const auto read = [&is_open](Remote* server) {
    const Result<std::optional<FenceTag>> fence = ReadFence(server);
    if (fence.ok()) is_open = !*fence;
    return fence.status();
  };
  const client::TimeLimit limit(deadline, "--max-pause");
  Remote master(source_.Masters()[0]->endpoint);
  std::ignore = source_.is_metastore ? source_.members.OnAny(read, deadline) : read(&master);
  return is_open;
}

bool RollbackPause::HasLinks(Members::Deadline deadline) const {
  if (links_.empty()) return false;
  const client::TimeLimit limit(deadline, "--max-pause");
  Remote node(cluster_.nodes[0]);
  const Result<std::set<std::string>> links = ReadLinks(&node);
  return links.ok() && std::ranges::includes(*links, links_);
}

void RollbackPause::Reopen() const {
  const auto reopen = [](Remote* node) { return SetReadOnly(node, "no"); };
  for (int attempt = 0; attempt < kReopenAttempts; ++attempt) {
    if (cluster_.OnAny(reopen).ok()) {
      return PrintNotice("The source stays fenced, and the cluster takes writes.");
    }
    std::this_thread::sleep_for(kRetryDelay);
    if (IsSourceOpen(Members::Deadline::max()) == true) return;
  }
  PrintNotice("The cluster may refuse writes; CONFIG SET read-only no lets it take them.");
}

// A run promotes the source before it opens it, which closes its link. A silent source that is
// still connected has therefore not been opened. Without that proof, safety comes before the pause.
void RollbackPause::Cancel() const {
  const bool is_limited = reserve_.count() > 0;
  std::optional<bool> is_open;
  if (is_limited) is_open = IsSourceOpen(deadline_ + reserve_ / 4);
  if (is_limited && !is_open && HasLinks(deadline_ + reserve_ / 2)) is_open = false;
  if (!is_open) is_open = IsSourceOpen(Members::Deadline::max());
  if (is_open == true) return;
  Reopen();
  if (is_unanswered_ && cluster_.ClosesLate() && IsSourceOpen(Members::Deadline::max()) == false) {
    Reopen();
  }
}

}  // namespace metastore::migration

#include "server/node/held_writes.h"

#include <string>
#include <string_view>
#include <utility>

#include "base/log.h"

namespace metastore::server {

bool HeldWrites::Hold(int db, commands::Args args) {
  size_t bytes = args.size();
  for (const std::string_view arg : args) bytes += arg.size();
  MutexLock lock(mutex_);
  if (released_ || batch_.count() >= kMaxHeldWrites || batch_.bytes() + bytes > kMaxHeldBytes) {
    return false;
  }
  batch_.Add(replica::ItemKind::kWrite, /*protocol=*/2, db, args);
  return true;
}

void HeldWrites::Release(replica::Replica* replica, bool permitted) {
  MutexLock lock(mutex_);
  released_ = true;
  const uint32_t count = batch_.count();
  if (count == 0) return;
  std::string body = batch_.Take();
  if (!permitted) {
    log::warn("dropping {} held writes: the cluster restricts the default user", count);
    return;
  }
  log::info("submitting {} writes that were held until the cluster was founded", count);
  replica->Submit(replica::kNoLane, /*ticket=*/0, std::move(body), count);
}

}  // namespace metastore::server

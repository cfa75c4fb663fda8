#include "server/session/loop_sessions.h"

#include <utility>

namespace metastore::server {

void LoopSessions::TakeDirty(std::vector<Session*>* sessions) {
  reply_bytes_ = 0;
  sessions->clear();
  std::swap(*sessions, dirty_);
  std::erase_if(*sessions, [](Session* session) {
    session->dirty = false;
    return session->closed();
  });
  if (closed_.empty()) return;
  std::erase_if(closed_, [](const auto& session) { return !session->has_commands(); });
}

}  // namespace metastore::server

#include "server/session/loop_sessions.h"

#include <utility>

namespace metastore::server {

void LoopSessions::TakeDirty(std::vector<Session*>* sessions) {
  reply_bytes_ = 0;
  sessions->clear();
  std::swap(*sessions, dirty_);
  size_t kept = 0;
  for (Session* session : *sessions) {
    session->dirty = false;
    if (session->closed()) {
      Release(session);
    } else {
      (*sessions)[kept++] = session;
    }
  }
  sessions->resize(kept);
}

void LoopSessions::Close(std::unique_ptr<Session> session) {
  Session* closed = session.get();
  closed->Close();
  if (closed->dirty || closed->has_commands()) closed_.emplace(closed, std::move(session));
}

}  // namespace metastore::server

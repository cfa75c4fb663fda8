// LoopSessions: which sessions of an io loop have something to send, and those whose clients are
// gone while commands of them are under way. Owning loop only.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "server/session/session.h"

namespace metastore::server {

class LoopSessions {
 public:
  // The session's output may have grown.
  void MarkDirty(Session* session) {
    if (session->dirty || session->closed()) return;
    session->dirty = true;
    dirty_.push_back(session);
  }
  // Replies are sent when the turn ends, and thousands of clients may have got theirs by then. So
  // this moves the session's output to disk if the turn's replies leave no room for it.
  void CountReply(Session* session, size_t bytes) {
    reply_bytes_ += bytes;
    if (session->replies.output().resident_bytes() < kMinSpilledBytes || !spill_file_for)
        [[likely]] {
      return;
    }
    if (SpillFile* file = spill_file_for(reply_bytes_)) session->replies.output().Spill(file);
  }
  std::function<SpillFile*(size_t bytes)> spill_file_for;  // see LaneSink::SpillFileFor
  // Those that were marked since the last call, each once, without closed ones. It also frees the
  // closed sessions that have no command in flight any more.
  void TakeDirty(std::vector<Session*>* sessions);

  // Keeps a closed session while its commands and their slots may still refer to it.
  void Keep(std::unique_ptr<Session> closed) { closed_.push_back(std::move(closed)); }

 private:
  static constexpr size_t kMinSpilledBytes = 16 << 10;

  size_t reply_bytes_ = 0;  // since TakeDirty
  std::vector<Session*> dirty_;
  std::vector<std::unique_ptr<Session>> closed_;
};

}  // namespace metastore::server

// Pushes: what clients are sent unasked on behalf of other clients' commands: invalidations of
// client-side caches, and what MONITOR shows. The receiver may be on another loop. Owning loop
// only.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "server/dispatch/batches.h"
#include "server/node/server.h"
#include "server/pubsub/tracking.h"
#include "server/session/loop_sessions.h"
#include "server/session/push.h"

namespace metastore::server {

class Pushes : public Tracking::Loop, public EventListener {
 public:
  // The pointers outlive the object.
  Pushes(Server* server, Batches* batches, LoopSessions* sessions)
      : server_(server), batches_(batches), sessions_(sessions) {}

  // In the form that the client understands.
  void Deliver(Session* session, const Push& push);
  // What a subscriber gets. It follows the reply to its own command that caused it, as in Redis
  // since 7.2.
  void PushMessage(Session* session, const engine::Origin& origin,
                   const std::shared_ptr<const std::string>& bytes);
  // Shows the command, which runs in that database, to the clients in MONITOR mode.
  void Show(const Session& session, int db, const Command& command, commands::Args args,
            int64_t now_ms);

  // The same for an event of kCall.
  void ShowCall(const engine::Event& call, const Session* caller);
  // Shows the calls of the scripts that this loop has submitted.
  size_t Handle(const engine::Event& event) override;

  // The memory of the messages that clients of this loop share.
  uint64_t shared_bytes() const { return *shared_bytes_; }

  Session* OriginOf(const engine::Origin& origin) override;
  bool IsTracked(const engine::Origin& origin) override;
  void PushesFollow(const engine::Origin& origin) override;
  void PushTo(Session* session, const std::shared_ptr<const std::string>& bytes) override;
  bool SendTo(uint64_t session_id, const Push& push) override;

 private:
  void ShowLine(const std::string& line);

  Server* const server_;
  Batches* const batches_;
  LoopSessions* const sessions_;
  // A session, and with it a message, may outlive this object.
  const std::shared_ptr<uint64_t> shared_bytes_ = std::make_shared<uint64_t>(0);
  // The last message in RESP2 and in RESP3. All receivers of a message get it in a row.
  std::weak_ptr<SharedBytes> last_shared_[2];
};

}  // namespace metastore::server

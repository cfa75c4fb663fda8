// What a LocalHandler gets: the client's own session and the node it is connected to. It runs at
// once on the session's loop; what it changes in the session holds for the commands behind it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "engine/core/view.h"
#include "replica/replica.h"
#include "resp/writer.h"
#include "server/node/clients.h"
#include "server/node/server.h"
#include "server/pubsub/pubsub.h"
#include "server/pubsub/tracking.h"
#include "server/session/copies.h"
#include "server/session/session.h"

namespace metastore::server {

class LocalContext {
 public:
  // What the session's loop has for its clients; without it none can subscribe or track.
  struct Loop {
    PubSub* pubsub = nullptr;
    Tracking* tracking = nullptr;
  };
  LocalContext(Server& server, Session& session) : LocalContext(server, session, Loop()) {}
  LocalContext(Server& server, Session& session, const Loop& loop)
      : server_(server), session_(session), loop_(loop) {}

  Server& server() { return server_; }
  Session& session() { return session_; }
  PubSub& pubsub() {
    CHECK(loop_.pubsub != nullptr);
    return *loop_.pubsub;
  }
  Tracking& tracking() {
    CHECK(loop_.tracking != nullptr);
    return *loop_.tracking;
  }
  ClientRegistry& clients() { return server_.clients(); }
  replica::Replica& replica() { return server_.replica(); }
  const CommandTable& commands() const { return server_.commands(); }
  Config& config() { return server_.config(); }
  int64_t now_ms() const { return server_.clock().WallMs(); }
  int db() const { return session_.db; }
  bool in_transaction() const { return in_transaction_; }
  void set_in_transaction() { in_transaction_ = true; }
  // The handler has checked everything and writes no reply: what `ask` asks the replica for brings
  // the answer, as that of a batch of one command. In a transaction, the later local commands and
  // the reply to EXEC wait for it.
  using Ask = std::function<void(replica::Replica&, replica::Lane, uint64_t ticket)>;
  // With `then`, the answer goes there instead of to the client. It runs on the loop like a
  // handler, even if the client has left, and may answer later again.
  using Then = std::function<Status(LocalContext&, std::string_view answer, resp::Writer&)>;
  void AnswerLater(Ask ask, Then then = nullptr) {
    ask_ = std::move(ask);
    then_ = std::move(then);
  }
  // The same, and the client's next command waits: by default, until this one is answered.
  void AnswerBeforeNext(Ask ask, WaitsFor cause = WaitsFor::kLog, Then then = nullptr) {
    AnswerLater(std::move(ask), std::move(then));
    session_.pipeline.WaitFor(cause);
  }
  bool continues() const { return then_ != nullptr; }
  Then TakeThen() { return std::exchange(then_, nullptr); }
  void ChangeMembership(replica::MembershipChange change) {
    AnswerLater([change = std::move(change)](replica::Replica& replica, replica::Lane lane,
                                             uint64_t ticket) {
      replica.SubmitChange(lane, ticket, change);
    });
  }
  bool answers_later() const { return ask_ != nullptr; }
  bool waits() const { return copies_.has_value(); }
  Ask TakeAsk() { return std::exchange(ask_, nullptr); }
  // The handler writes no reply, and is not inside a transaction.
  void WaitForCopies(const CopiesWait& wait) { copies_ = wait; }
  std::optional<CopiesWait> TakeCopiesWait() { return std::exchange(copies_, {}); }
  // The state now, without the wait that makes a read linearizable: for INFO and the like.
  std::unique_ptr<engine::View> NewView() {
    server_.replica().AwaitShown();
    return server_.replica().NewView();
  }

 private:
  Server& server_;
  Session& session_;
  const Loop loop_;
  bool in_transaction_ = false;
  Ask ask_;
  Then then_;
  std::optional<CopiesWait> copies_;
};

}  // namespace metastore::server

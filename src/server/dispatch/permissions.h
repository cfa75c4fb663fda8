// Permissions: what the clients of one io loop may do. Owning loop only.
//
// A session whose user may do everything carries the version of the users as of which that is so.
// To compare it is all that one of its commands costs, and a change of any user makes every session
// be looked at again.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <string_view>

#include "base/status.h"
#include "commands/core/command_spec.h"
#include "resp/refusal.h"
#include "server/dispatch/batches.h"
#include "server/node/server.h"
#include "server/node/users.h"
#include "server/pubsub/pubsub.h"
#include "server/routing/catch_up.h"
#include "server/session/event_listener.h"
#include "server/session/loop_sessions.h"
#include "server/session/session.h"

namespace metastore::server {

// Replaces NOAUTH and WRONGPASS while Server::LacksUsers, because the cluster may admit the client.
inline constexpr resp::Refusal kLacksUsers = {
    resp::Cause::kClusterDown,
    "this node does not know the cluster's users yet, and accepts only the passwords in its own "
    "configuration",
    resp::kNotApplied};

// The error in the place of a queued command that is not allowed any more. ACL LOG shows it.
Status RefuseAtExec(Server* server, const Session& session, const Transaction::Queued& queued);

class Permissions : public EventListener {
 public:
  // The pointers outlive the object.
  Permissions(Server* server, const Settings* settings, replica::Lane lane, LoopSessions* sessions,
              Batches* batches, PubSub* pubsub, std::function<uint64_t()> request_read);

  bool MayDoEverything(const Session& session) const {
    return session.login.cleared == interest_->users_version();
  }
  // For the others: Ok, or why the command may not run. That is recorded for ACL LOG. kBusy: offer
  // it again when KnowsUsers.
  Status Check(Session* session, const Command& command, commands::Args args);
  // At EXEC, for a command that was allowed when it was queued. Nothing is recorded: it may be that
  // none of them runs.
  commands::Verdict CheckQueued(Session* session, const Command& command, commands::Args args,
                                int db);

  // Whether this node may judge what is to run in the cluster (Server::knows_users). If not it asks
  // how far that is.
  bool KnowsUsers();
  // Nobody has answered that, and will not for the moment.
  bool has_no_answer() const { return has_no_answer_; }
  void Handle(const replica::ReadPermission& permission);

  // For a login that would fail, perhaps only because this node lacks a change of the users. True:
  // the caller waits while IsCatchingUp. False: it checks the login again, for the last time.
  // `*request` is 0 at a login's first call. A node without a leader does not wait.
  bool AwaitsCatchUp(uint64_t* request);
  bool IsCatchingUp(uint64_t request) const { return !catch_up_.IsOver(request); }
  // The same for a session's next command. One request covers the pipeline that has arrived.
  bool DelaysRefusal(Session* session, bool would_refuse);
  void EndOfTurn(int64_t now_ns);
  int64_t deadline_ns() const { return std::min(catch_up_.deadline_ns(), ask_again_ns_); }

  // Closes the clients of users that are gone, and subscribers that have lost a channel.
  size_t Handle(const engine::Event& event) override;

 private:
  const Users& Current();
  void OnUsersKnown();
  // True: the write has timed out and is kept until the cluster is founded (held_writes.h).
  bool Hold(const Session& session, const Command& command, commands::Args args);
  // False: the session's user is gone.
  bool TakeUser(Session* session);
  void Record(const Session& session, std::string_view reason, std::string_view context,
              std::string object);
  void CloseWhoLost();
  void CloseWhoCameEarly();
  // Those of this loop.
  void CloseAll(const std::function<bool(const Session&)>& of);
  void Close(Session* session);

  Server* const server_;
  const Settings* const settings_;
  const replica::Lane lane_;
  LoopSessions* const sessions_;
  Batches* const batches_;
  PubSub* const pubsub_;
  const engine::Interest* const interest_;
  std::shared_ptr<const Users> users_;
  CatchUp catch_up_;
  bool has_looked_again_ = false;  // at who came before it knew them
  bool asked_ = false;
  // An answer can arrive while this node's declarations are not stored yet. The next request then
  // waits for a later turn, because a leader answers at once and the loop would never sleep.
  bool was_answered_early_ = false;   // in this turn
  int64_t ask_again_ns_ = INT64_MAX;  // when that later turn is due
  bool has_no_answer_ = false;
  bool was_answered_ = false;
  int64_t answered_ns_ = 0;
};

// Whether the command is an AUTH or HELLO that this node's users would refuse. It sets
// Login::verified, so that a correct password is hashed only once. In connection_commands.cc.
bool WouldRefuseLogin(Server& server, Session* session, const commands::Handler& handler,
                      commands::Args args);
// The client is this user's from now on.
void LogIn(Server* server, Session* session, UserRef user);
// As a client that has just come: `default`, if that needs no password.
void LogOut(Server* server, Session* session);

// Whether a client that came before the users were known may turn out to need no login. Its first
// command is then not held to the size limits of anonymous clients.
bool MayNeedNoLogin(Server& server, const Session& session);

// For what a client may do beside saying commands, such as an HTTP request. It uses database 0.
bool MayRun(const commands::User& user, const Command& command, commands::Args args);

}  // namespace metastore::server

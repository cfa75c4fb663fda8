#include "server/dispatch/permissions.h"

#include <string>
#include <utility>
#include <vector>

#include "commands/blocking.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "machine/prefix.h"
#include "machine/shards/published.h"
#include "machine/shards/removed_shard.h"
#include "replica/catch_up.h"
#include "resp/refusal.h"
#include "server/dispatch/local_access.h"
#include "server/dispatch/local_reads.h"
#include "server/dispatch/sentinel_port.h"
#include "server/node/declared_users.h"
#include "server/options/declared_settings.h"
#include "server/session/open_transactions.h"

namespace metastore::server {
namespace {

using commands::Args;
using commands::Denial;
using commands::NamedCommand;
using commands::Verdict;
namespace errors = commands::errors;

NamedCommand Named(const Command& command) {
  return {command.spec, command.parent == nullptr ? nullptr : command.parent->spec};
}

// The ticket of no read (reads.cc counts from 1).
constexpr uint64_t kUsersTicket = 0;
// For so long commands are refused after the cluster could not be asked: all that have waited.
constexpr int64_t kNoAnswerNs = 100'000'000;
constexpr int64_t kAskAgainNs = 1'000'000;

constexpr resp::Refusal kHeld = {resp::Cause::kUnknownOutcome, "the cluster has no leader yet",
                                 "the write is held and may be applied once it has one"};

// Reads and writes, and changes of members and of the leader.
bool RunsInCluster(const Command& command) {
  const commands::Handler& handler = command.spec->handler;
  return handler.read != nullptr || handler.write != nullptr ||
         command.spec->Has(commands::Trait::kMovesLeader) ||
         (command.parent != nullptr && (command.spec->flags & commands::kNoMulti) != 0);
}

bool ReadsStoredState(Server& server, const Session& session, const Command& command, Args args) {
  const commands::Handler& handler = command.spec->handler;
  if (handler.read == nullptr || handler.write != nullptr) return false;
  if (handler.is_read != nullptr && !handler.is_read(args)) return false;
  return MayUseStoredUsers(server, AcceptedStaleness(session, *command.spec, *server.settings()));
}

// HTTP builds conditions and health checks from these commands. The clients of those routes need
// permissions only for GET, SET and DEL.
bool IsInternalToHttp(const Session& session, const Command& command) {
  return session.kind() == SessionKind::kHttp && !session.login.chooses_commands &&
         command.spec->Has(commands::Trait::kInternalToHttp);
}

bool ReachesLeader(const replica::ReplicaInfo& info) {
  for (const replica::PeerInfo& peer : info.peers) {
    if (peer.id == info.leader) return peer.linked_since_ms != 0;
  }
  return info.leader != raft::kNoNode;
}

Status NotAuthenticated() { return errors::Custom("NOAUTH Authentication required."); }

Status RefuseInProtectedMode(Session* session) {
  session->close_after_reply = true;
  return errors::Custom(kProtectedModeError);
}

// A client whose certificate names no user stays `default`, and may use AUTH.
void LogInByCertificate(Server* server, Session* session, const Users& users, bool knows_users) {
  if (UserRef user = users.FindCertified(session->login.certified_names)) {
    return LogIn(server, session, std::move(user));
  }
  if (!knows_users) return;
  server->audit().Write("certificate",
                        {session->login.certified_names[0], session->identity.peer_address},
                        "is named by a certificate, but is missing or disabled");
  session->login.certified_names.clear();
}

}  // namespace

void LogIn(Server* server, Session* session, UserRef user) {
  session->login.certified_names.clear();
  server->clients().SetUser(session, user->name());
  session->account.Reopen();
  session->login.user = std::move(user);
  session->login.users_version = 0;
  session->login.cleared = 0;
  session->login.came_early = false;
  session->login.logged_in_early = !server->knows_users;
  session->login.authenticated = true;
}

void LogOut(Server* server, Session* session) {
  server->clients().SetUser(session, commands::kDefaultUser);
  server->accounts.Disconnect(session);
  session->account.Reopen();
  session->login.user = nullptr;
  session->login.cleared = 0;
  session->login.came_early = !server->knows_users;
  session->login.logged_in_early = false;
  session->login.may_look_up = false;
  session->login.authenticated = server->users()->AreOpen();
}

bool MayNeedNoLogin(Server& server, const Session& session) {
  return session.login.came_early && !server.users()->HasDefaultPassword() &&
         (server.LacksUsers() || server.users()->AreOpen());
}

bool MayRun(const commands::User& user, const Command& command, Args args) {
  return user.Check(Named(command), args, {}).ok();
}

Status RefuseAtExec(Server* server, const Session& session, const Transaction::Queued& queued) {
  server->RecordRefusal(session, ReasonOf(queued.verdict), "multi",
                        ObjectOf(queued.verdict, Named(*queued.command), queued.args),
                        session.login.user->name());
  const Denial denial = queued.verdict.denial;
  std::string_view why = "no permission to execute the command or subcommand";
  if (denial == Denial::kDatabase) why = "no permission to access the database";
  if (denial == Denial::kKey) why = "no permission to touch the specified keys";
  if (denial == Denial::kChannel) {
    why = "no permission to access one of the channels used as arguments";
  }
  return errors::Refused(
      resp::Cause::kNoPermission,
      "ACLs rules changed between the moment the transaction was accumulated and the EXEC "
      "call. This command is no longer allowed for the following reason: " +
          std::string(why));
}

Permissions::Permissions(Server* server, const Settings* settings, replica::Lane lane,
                         LoopSessions* sessions, Batches* batches, PubSub* pubsub,
                         std::function<uint64_t()> request_read)
    : server_(server),
      settings_(settings),
      lane_(lane),
      sessions_(sessions),
      batches_(batches),
      pubsub_(pubsub),
      interest_(&server->replica().interest()),
      catch_up_(&server->replica(), std::move(request_read)) {}

bool Permissions::KnowsUsers() {
  replica::Replica& replica = server_->replica();
  if (!server_->knows_users.load(std::memory_order_acquire)) {
    if (replica.MayReadNow()) OnUsersKnown();
  }
  if (server_->knows_users.load(std::memory_order_acquire)) {
    if (!std::exchange(has_looked_again_, true)) CloseWhoCameEarly();
    return true;
  }
  has_looked_again_ = false;
  if (has_no_answer_ && server_->clock().BootNs() - answered_ns_ > kNoAnswerNs) {
    has_no_answer_ = false;
  }
  if (!asked_ && !has_no_answer_ && !was_answered_early_ && ask_again_ns_ == INT64_MAX) {
    asked_ = true;
    replica.RequestRead(lane_, kUsersTicket);
  }
  return false;
}

bool Permissions::AwaitsCatchUp(uint64_t* request) {
  replica::Replica& replica = server_->replica();
  if (*request == 0 && server_->knows_users && !replica.MayReadNow() &&
      ReachesLeader(replica.Info())) {
    *request = catch_up_.Join();
  }
  return IsCatchingUp(*request);
}

bool Permissions::DelaysRefusal(Session* session, bool would_refuse) {
  Session::Login& login = session->login;
  const uint64_t bytes_in = session->usage.bytes_in;
  if (would_refuse && login.catch_up == 0 && bytes_in != 0) {
    if (std::exchange(login.catch_up_bytes_in, bytes_in) == bytes_in) return false;
  }
  if (would_refuse && AwaitsCatchUp(&login.catch_up)) return true;
  login.catch_up = 0;
  return false;
}

void Permissions::EndOfTurn(int64_t now_ns) {
  catch_up_.EndOfTurn(now_ns);
  ask_again_ns_ = std::exchange(was_answered_early_, false) ? now_ns + kAskAgainNs : INT64_MAX;
}

void Permissions::Handle(const replica::ReadPermission& permission) {
  catch_up_.Handle(permission, server_->clock().BootNs());
  if (permission.ticket != kUsersTicket) return;
  asked_ = false;
  if (permission.granted) {
    OnUsersKnown();
    was_answered_early_ = !server_->knows_users;
  } else {
    was_answered_ = true;
    has_no_answer_ = true;
    answered_ns_ = server_->clock().BootNs();
  }
}

// Held writes go first, so that they cannot overwrite what this node acknowledges from now on. They
// were admitted as the default user of a new cluster, which a late founder may find restricted.
void Permissions::OnUsersKnown() {
  // The users come last, because storing them forgets that the node has just joined.
  if (server_->declared_settings != nullptr && !server_->declared_settings->Store()) return;
  if (server_->declared_users != nullptr && !server_->declared_users->Store(*server_)) return;
  server_->trusts_users_from = 0;
  const Users& users = Current();
  server_->held_writes.Release(&server_->replica(),
                               users.AreOpen() && users.Default()->MayDoEverything());
  server_->knows_users = true;
}

bool Permissions::Hold(const Session& session, const Command& command, Args args) {
  const commands::CommandSpec& spec = *command.spec;
  const bool is_plain_write = spec.handler.write != nullptr && spec.seal == nullptr &&
                              spec.machine_version == 0 && commands::BlockingOf(spec) == nullptr &&
                              !OpenTransactions::IsOpen(session);
  if (!is_plain_write || !session.login.authenticated || server_->DiskNearlyFull()) return false;
  const replica::ReplicaInfo info = server_->replica().Info();
  // A node that joins knows no members yet.
  const bool is_founding = info.applied_index == 0 && !info.cluster->membership.voters.empty();
  return is_founding && server_->held_writes.Hold(session.db, args);
}

const Users& Permissions::Current() {
  if (users_ == nullptr || users_->version() != interest_->users_version()) {
    users_ = server_->users();
  }
  return *users_;
}

bool Permissions::TakeUser(Session* session) {
  const Users& users = Current();
  if (session->login.user != nullptr && session->login.users_version == users.version())
    return true;
  session->login.cleared = 0;
  UserRef user =
      session->login.user == nullptr ? users.Default() : users.Find(session->login.user->name());
  // Another one of that name is not the one who has logged in.
  if (user == nullptr ||
      (session->login.user != nullptr && session->login.user->id() != user->id())) {
    return false;
  }
  session->login.user = std::move(user);
  session->login.users_version = users.version();
  return true;
}

Status Permissions::Check(Session* session, const Command& command, Args args) {
  // It carries its own proof, which does not depend on the users.
  if (command.spec->Has(commands::Trait::kLinksShards)) return Status::Ok();
  if (session->login.must_be_shard) return RefuseInProtectedMode(session);
  const bool knows_users = KnowsUsers();
  if (command.spec->Has(commands::Trait::kLookup) && MayLookUp(*server_, *session)) {
    return Status::Ok();
  }
  if (!knows_users && (RunsInCluster(command) || ClusterOptionsVersion(command, args)) &&
      !ReadsStoredState(*server_, *session, command, args)) {
    if (!has_no_answer_) return Status(Code::kBusy);
    if (Hold(*session, command, args)) return kHeld.ToStatus();
    return replica::WithActualCause(resp::kUsersUnknown, server_->replica()).ToStatus();
  }
  // These wait for the cluster's first answer only: without a quorum the operators must get in.
  if (!knows_users && !was_answered_ && command.spec->Has(commands::Trait::kNeedsUsers)) {
    return Status(Code::kBusy);
  }
  if (!session->login.certified_names.empty()) {
    if (!knows_users && !was_answered_) return Status(Code::kBusy);
    const bool names_nobody = Current().FindCertified(session->login.certified_names) == nullptr;
    if (DelaysRefusal(session, names_nobody)) return Status(Code::kBusy);
    LogInByCertificate(server_, session, Current(), knows_users);
  }
  // `default` may just have been opened.
  if (!session->login.authenticated && (command.spec->flags & commands::kNoAuth) == 0 &&
      DelaysRefusal(session, !Current().AreOpen())) {
    return Status(Code::kBusy);
  }
  if ((knows_users && session->login.logged_in_early) || !TakeUser(session)) {
    Close(session);
    return NotAuthenticated();
  }
  if (users_->are_own() && !has_no_answer_ && (command.spec->flags & commands::kNoAuth) != 0 &&
      WouldRefuseLogin(*server_, session, command.spec->handler, args)) {
    return Status(Code::kBusy);
  }
  // Protected mode could not judge this client when it connected.
  if (session->login.came_early && !session->login.authenticated && !IsLocal(*session) &&
      RefusesRemoteClients(*server_)) {
    return RefuseInProtectedMode(session);
  }
  if (knows_users && std::exchange(session->login.came_early, false)) {
    session->login.authenticated = users_->AreOpen();
  }
  if (!session->login.authenticated) {
    if ((command.spec->flags & commands::kNoAuth) != 0) return Status::Ok();
    if (users_->are_own() && !users_->HasDefaultPassword()) {
      if (command.spec->Has(commands::Trait::kProbes)) return Status::Ok();
      return has_no_answer_ ? kLacksUsers.ToStatus() : Status(Code::kBusy);
    }
    if (!users_->AreOpen()) return NotAuthenticated();
    session->login.authenticated = true;
  }
  if (session->login.user->MayDoEverything()) {
    if (knows_users) session->login.cleared = users_->version();
    return Status::Ok();
  }
  const int db =
      OpenTransactions::IsOpen(*session) ? session->transaction->db() : session->db.get();
  const Verdict verdict =
      session->login.user->Check(Named(command), args, {db, settings_->change_stream});
  if (verdict.ok() || IsInternalToHttp(*session, command)) return Status::Ok();
  Record(*session, ReasonOf(verdict), OpenTransactions::IsOpen(*session) ? "multi" : "toplevel",
         ObjectOf(verdict, Named(command), args));
  const std::string why = session->login.user->Explain(verdict, Named(command), args);
  const bool of_sort = verdict.denial == Denial::kSortBy || verdict.denial == Denial::kSortGet;
  return of_sort ? errors::Custom("ERR " + why) : errors::Refused(resp::Cause::kNoPermission, why);
}

Verdict Permissions::CheckQueued(Session* session, const Command& command, Args args, int db) {
  // Who is gone may do nothing.
  if (!TakeUser(session)) return {Denial::kCommand};
  if (const Args inner = replica::InnerArgs(*command.spec, args); !inner.empty()) {
    const Command* next = server_->commands().Find(inner[0]);
    if (!next->subcommands.empty()) next = next->FindSubcommand(inner[1]);
    const Verdict verdict = CheckQueued(session, *next, inner, db);
    if (!verdict.ok()) return {verdict.denial, verdict.position + command.spec->inner_at};
  }
  return session->login.user->Check(Named(command), args, {db, settings_->change_stream});
}

void Permissions::Record(const Session& session, std::string_view reason, std::string_view context,
                         std::string object) {
  server_->RecordRefusal(session, reason, context, std::move(object), session.login.user->name());
}

// --- changes ---------------------------------------------------------------------------------

size_t Permissions::Handle(const engine::Event& event) {
  if (event.kind == engine::EventKind::kUsers) {
    CloseWhoLost();
  } else if (event.kind == engine::EventKind::kSlotStates) {
    // They would wait for messages that never come.
    if (!shards::IsCutOff(shards::PublishedOf(*interest_).map().get())) return 0;
    const auto no_channel = [](const Session&, ChannelKind, std::string_view) { return false; };
    for (Session* session : pubsub_->SubscribersWithout(no_channel)) Close(session);
  } else if (event.kind == engine::EventKind::kDenied) {
    const Batches::Target* target = batches_->Find(event.origin);
    if (target != nullptr && !target->session->closed() && target->session->login.user != nullptr) {
      Record(*target->session, event.message, event.db == 0 ? "lua" : "toplevel",
             std::string(event.key));
    }
  }
  return 0;
}

void Permissions::CloseWhoLost() {
  const Users& users = Current();
  CloseAll([&users](const Session& session) {
    if (session.login.user == nullptr) return false;
    const UserRef user = users.Find(session.login.user->name());
    return user == nullptr || user->id() != session.login.user->id();
  });
  const auto may_listen = [&](const Session& session, ChannelKind kind, std::string_view channel) {
    if (MayLookUp(*server_, session)) return true;
    const UserRef user =
        session.login.user == nullptr ? users.Default() : users.Find(session.login.user->name());
    return user != nullptr && user->AllowsChannel(channel, kind == ChannelKind::kPattern);
  };
  for (Session* session : pubsub_->SubscribersWithout(may_listen)) Close(session);
}

// Their passwords and rights were those of an older state, if of any.
void Permissions::CloseWhoCameEarly() {
  const bool open = Current().AreOpen();
  CloseAll([&](const Session& session) {
    const bool listens = session.listening.subscriptions() > 0 || session.listening.monitor ||
                         session.listening.tracking;
    return session.login.logged_in_early ||
           (session.login.came_early && listens && !open && !MayLookUp(*server_, session));
  });
}

void Permissions::CloseAll(const std::function<bool(const Session&)>& of) {
  std::vector<uint64_t> found;
  server_->clients().VisitAll([&](const Session& session) {
    // What is not published may be looked at where it is this loop's.
    if (session.home == sessions_ && of(session)) found.push_back(session.id());
  });
  for (uint64_t id : found) {
    Session* session = nullptr;
    server_->clients().Visit(id, [&session](Session* one, LoopWaker*) { session = one; });
    if (session != nullptr) Close(session);
  }
}

// What it has asked is answered first: it may be who has deleted its own user. One that waits for a
// key would wait on.
void Permissions::Close(Session* session) {
  if (session->waiter != nullptr) {
    server_->clients().Kill(
        nullptr, [session](const Session& client) { return client.id() == session->id(); });
    return;
  }
  session->Dismiss("the connection has lost its user or its channels");
  sessions_->MarkDirty(session);
}

}  // namespace metastore::server

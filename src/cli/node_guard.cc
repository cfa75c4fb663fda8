#include "cli/node_guard.h"

#include <algorithm>
#include <array>
#include <utility>

#include "net/peer/peer_auth.h"
#include "server/dispatch/local_access.h"
#include "server/dispatch/permissions.h"

namespace metastore {
namespace {

constexpr std::string_view kGeneratedWord = "none";
// Whoever answers at a member's address receives a proof, against which it could try passwords.
constexpr int kKeyRounds = 50'000;
constexpr size_t kKeyBytes = 32;
constexpr size_t kMaxPasswords = 4;

}  // namespace

void NodeGuard::Open() {
  const auto settings = config_->settings();
  configured_.Open(settings->data_dir, settings->cluster_secrets);
  generated_.Open(settings->data_dir);
}

void NodeGuard::SetServer(server::Server* server, bool has_joined) {
  server_ = server;
  has_joined_ = has_joined;
  server->Provide(&generated_);
}

void NodeGuard::FollowRevocations(const engine::View& view) {
  configured_.Refresh(view, config_->settings()->cluster_secrets);
}

bool NodeGuard::NeedsProof() {
  const auto settings = config_->settings();
  return !settings->cluster_secrets.empty() &&
         std::ranges::count(settings->cluster_secrets, kGeneratedWord) == 0;
}

std::vector<std::string> NodeGuard::Secrets() {
  std::vector<std::string> secrets = configured_.InForce(config_->settings()->cluster_secrets);
  if (std::erase(secrets, kGeneratedWord) == 0 && !secrets.empty()) return secrets;
  for (std::string& secret : generated_.all()) secrets.push_back(std::move(secret));
  const std::vector<std::string> passwords = Passwords();
  const MutexLock lock(mutex_);
  std::erase_if(keys_, [&](const auto& key) { return !std::ranges::count(passwords, key.first); });
  for (const std::string& password : passwords) {
    std::string& key = keys_[password];
    if (key.empty()) key = net::DeriveKey(password, "metaStore peers", kKeyRounds, kKeyBytes);
    secrets.push_back(key);
  }
  return secrets;
}

std::vector<std::string> NodeGuard::Claims() {
  std::vector<std::string> claims;
  if (!HasUsers()) return claims;
  const server::UserRef user = server_->users()->Default();
  const MutexLock lock(mutex_);
  if (claims_.size() > kMaxPasswords) claims_.clear();
  for (const std::string& hash : user->password_hashes()) {
    if (claims.size() == kMaxPasswords) break;
    std::string& claim = claims_[hash];
    if (claim.empty()) claim = net::DeriveKey(hash, "metaStore claims", kKeyRounds, kKeyBytes);
    claims.push_back(claim);
  }
  return claims;
}

std::vector<std::string> NodeGuard::Passwords() const {
  std::vector<std::string> passwords;
  if (!HasUsers()) return passwords;
  const auto settings = config_->settings();
  const auto users = server_->users();
  const auto may_join = [this](const server::UserRef& user) {
    return user != nullptr && user->on() && MayAddMembers(*user) &&
           FindObstacle(/*is_loopback=*/false, *user).empty();
  };
  for (const auto& [name, password] :
       {std::pair(std::string(commands::kDefaultUser), settings->requirepass),
        std::pair(settings->join_user, settings->join_password)}) {
    if (!password.empty() && may_join(users->Authenticate(name, password))) {
      passwords.push_back(">" + password);
    }
  }
  // A hash is no login, and backups contain it. It counts only until the cluster exists.
  if (has_joined_ || server_->replica().Info().applied_index > 0) return passwords;
  for (const server::UserRef& user : users->all()) {
    for (const std::string& hash : user->password_hashes()) {
      if (passwords.size() < kMaxPasswords && may_join(user)) passwords.push_back("#" + hash);
    }
  }
  return passwords;
}

bool NodeGuard::MayAddMembers(const commands::User& user) const {
  const std::array<std::string_view, 2> add = {"raft", "add"};
  return server::MayRun(user, *server_->commands().Find(add[0])->FindSubcommand(add[1]), add);
}

std::string_view NodeGuard::FindObstacle(bool is_loopback, const commands::User& user) const {
  const auto settings = config_->settings();
  if (!is_loopback && server::RefusesRemoteClients(*server_)) {
    return "the cluster has no password, so protected mode refuses nodes on other hosts; set a "
           "password and join with it, or set cluster-secret on all nodes";
  }
  if (settings->RequiresCertificates() && !settings->tls_cluster) {
    return "clients need a certificate, so nodes need tls-cluster or cluster-secret";
  }
  if (settings->HasOnlyUnixSocket() && user.no_password()) {
    return "clients need access to a Unix socket, so nodes need a password or cluster-secret";
  }
  return {};
}

bool NodeGuard::AdmitsAnonymous(bool is_loopback) {
  if (!HasUsers()) return false;
  const auto users = server_->users();
  return users->AreOpen() && MayAddMembers(*users->Default()) &&
         FindObstacle(is_loopback, *users->Default()).empty();
}

Status NodeGuard::LogIn(bool is_loopback, const std::string& user, const std::string& password,
                        int64_t waited_ns) {
  if (server_ == nullptr || !server_->knows_users) return Status(Code::kUnavailable);
  // A refusal waits until the node's periodic read shows that it has all earlier changes of users.
  const replica::Freshness& freshness = server_->replica().freshness();
  const bool may_lag =
      !freshness.timed_out() && waited_ns < server::kCatchUpPatienceNs &&
      freshness.StalenessMs(server_->clock().BootNs()).value_or(INT64_MAX) >= waited_ns / 1'000'000;
  if (may_lag && waited_ns > 0) return Status(Code::kBusy);
  const auto users = server_->users();
  const server::AuditLog::Actor actor = {user.empty() ? commands::kDefaultUser : user,
                                         "the peer port"};
  const server::UserRef joiner = users->Authenticate(actor.user, password);
  const std::string_view obstacle = joiner == nullptr ? "" : FindObstacle(is_loopback, *joiner);
  if (joiner != nullptr && obstacle.empty() && MayAddMembers(*joiner)) {
    server_->audit().Write("join", actor, "asked to join a node");
    return Status::Ok();
  }
  if (may_lag) return Status(Code::kBusy);
  if (joiner == nullptr) {
    server_->audit().FailedLogin(actor, users->Find(actor.user) != nullptr);
    return Status::InvalidArgument(
        fmt::format("{}: set join-user and join-password, or cluster-secret",
                    password.empty() ? "the cluster requires authentication"
                                     : "its user or password is wrong"));
  }
  server_->audit().Denied(actor, "command", "raft|add");
  return Status::InvalidArgument(obstacle.empty() ? "join-user is not allowed to run RAFT ADD"
                                                  : std::string(obstacle));
}

}  // namespace metastore

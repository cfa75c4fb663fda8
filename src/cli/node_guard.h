// NodeGuard: decides whom this node's peer port admits. The rule is that a peer needs what a client
// would need to run RAFT ADD. Once it is admitted it gets the generated secrets, so that a later
// change of passwords locks no member out. `cluster-secret` replaces all of that, unless it has the
// word none. Any thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "config/config.h"
#include "net/peer/peer_guard.h"
#include "server/node/generated_secrets.h"
#include "server/node/peer_secrets.h"
#include "server/node/server.h"

namespace metastore {

class NodeGuard final : public net::PeerGuard {
 public:
  explicit NodeGuard(const server::Config* config) : config_(config) {}

  // Call it once the data directory is known. Until then only cluster-secret counts.
  void Open();
  // Call it before the transport runs. A node without a server admits nobody by a login.
  void SetServer(server::Server* server, bool has_joined);
  void FollowRevocations(const engine::View& view);
  server::GeneratedSecrets& generated() { return generated_; }

  std::vector<std::string> Secrets() override;
  std::vector<std::string> Claims() override;
  bool NeedsProof() override;
  bool AdmitsAnonymous(bool is_loopback) override;
  bool AdmitsOldMember(raft::NodeId peer, uint64_t disk, bool is_known) override {
    return generated_.AdmitsOldMember(peer, disk, is_known);
  }
  Status LogIn(bool is_loopback, const std::string& user, const std::string& password,
               int64_t waited_ns) override;
  std::string Share() override { return generated_.Share(); }
  void Adopt(raft::NodeId from, std::string_view shared) override {
    generated_.Adopt(from, shared);
  }

 private:
  // A founder's files declare the first users. A node that has joined must first learn them.
  bool HasUsers() const { return server_ != nullptr && !(has_joined_ && server_->LacksUsers()); }
  // Why the Redis port would not let this caller act as `user`, or empty.
  std::string_view FindObstacle(bool is_loopback, const commands::User& user) const;
  bool MayAddMembers(const commands::User& user) const;
  // The passwords that founders share, before they have generated a secret.
  std::vector<std::string> Passwords() const;

  const server::Config* const config_;
  server::Server* server_ = nullptr;
  bool has_joined_ = false;
  server::PeerSecrets configured_;
  server::GeneratedSecrets generated_;
  Mutex mutex_;
  std::map<std::string, std::string> keys_ GUARDED_BY(mutex_);    // by password
  std::map<std::string, std::string> claims_ GUARDED_BY(mutex_);  // by password hash
};

}  // namespace metastore

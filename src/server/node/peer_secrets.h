// PeerSecrets: the values of `cluster-secret` that the cluster has not revoked. A stale
// configuration file therefore admits no peer with an old secret. Any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "acl/revocations.h"
#include "base/mutex.h"

namespace metastore::server {

// `metaStore rotate` revokes a secret as the password of this user, whom it creates and deletes.
inline constexpr std::string_view kPeerSecretUser = "metastore:cluster-secret";

bool IsRevokedSecret(const commands::Revocations& revoked, std::string_view secret);

class PeerSecrets {
 public:
  // Reads the revocations, and logs when `configured` begins to have a revoked value.
  void Refresh(const engine::View& view, const std::vector<std::string>& configured);
  // Before Refresh, which copies the revocations to this file for a start without the state. The
  // copy is in force until the first Refresh.
  void Open(std::string data_directory, const std::vector<std::string>& configured);
  std::vector<std::string> InForce(std::vector<std::string> configured) const;

 private:
  void Apply(const commands::Revocations& revocations, const std::vector<std::string>& configured);

  std::string directory_;
  mutable Mutex mutex_;
  std::string copy_ GUARDED_BY(mutex_);
  std::vector<std::string> revoked_ GUARDED_BY(mutex_);
};

}  // namespace metastore::server

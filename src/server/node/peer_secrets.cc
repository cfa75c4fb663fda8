#include "server/node/peer_secrets.h"

#include <openssl/rand.h>

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/log.h"

namespace metastore::server {

bool IsRevokedSecret(const commands::Revocations& revoked, std::string_view secret) {
  return revoked.Contains(kPeerSecretUser, commands::HashPassword(secret));
}

void PeerSecrets::Refresh(const engine::View& view, const std::vector<std::string>& configured) {
  const auto is_none = [](const std::string& secret) { return secret == "none"; };
  if (std::ranges::all_of(configured, is_none)) return;
  const commands::Revocations revocations(view);
  std::vector<std::string> revoked = configured;
  std::erase_if(revoked, [&](const auto& secret) { return !IsRevokedSecret(revocations, secret); });
  const MutexLock lock(mutex_);
  if (!revoked.empty() && revoked != revoked_) {
    log::warn(
        "cluster-secret has a value that metaStore rotate has revoked, so {}; copy the current "
        "value from another member into this node's configuration, and restart it",
        revoked == configured ? "this node accepts no peer" : "that value is ignored");
  }
  revoked_ = std::move(revoked);
}

std::vector<std::string> PeerSecrets::InForce(std::vector<std::string> configured) const {
  const MutexLock lock(mutex_);
  size_t dropped = 0;
  for (const std::string& secret : revoked_) dropped += std::erase(configured, secret);
  if (dropped == 0 || !configured.empty()) return configured;
  // An empty list would admit every peer.
  std::array<unsigned char, 32> unknown{};
  CHECK_EQ(RAND_bytes(unknown.data(), unknown.size()), 1);
  return {std::string(unknown.begin(), unknown.end())};
}

}  // namespace metastore::server

#include "server/node/peer_secrets.h"

#include <openssl/rand.h>

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/log.h"
#include "disk/file.h"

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
  if (revoked != revoked_ && !path_.empty()) {
    std::string hashes;
    for (const std::string& secret : revoked) hashes += commands::HashPassword(secret) + "\n";
    const Status written = engine::WriteFileAtomically(path_, hashes);
    if (!written.ok()) log::warn("{}", written.message());
  }
  revoked_ = std::move(revoked);
}

void PeerSecrets::Open(std::string path, const std::vector<std::string>& configured) {
  constexpr size_t kMaxFileBytes = 1 << 20;
  const Result<std::string> hashes = engine::ReadSmallFile(path, kMaxFileBytes);
  const MutexLock lock(mutex_);
  path_ = std::move(path);
  for (const std::string& secret : configured) {
    if (!hashes.ok() || hashes->find(commands::HashPassword(secret)) == std::string::npos) continue;
    log::warn("cluster-secret has a value that metaStore rotate has revoked; it is ignored");
    revoked_.push_back(secret);
  }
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

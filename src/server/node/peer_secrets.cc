#include "server/node/peer_secrets.h"

#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <sstream>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "disk/file.h"
#include "disk/layout.h"

namespace metastore::server {

bool IsRevokedSecret(const commands::Revocations& revoked, std::string_view secret) {
  return revoked.Contains(kPeerSecretUser, commands::HashPassword(secret));
}

void PeerSecrets::Refresh(const engine::View& view, const std::vector<std::string>& configured) {
  const auto is_none = [](const std::string& secret) { return secret == "none"; };
  if (std::ranges::all_of(configured, is_none)) return;
  const commands::Revocations revocations(view);
  Apply(revocations, configured);
  std::string copy;
  for (const std::string& mark : revocations.marks()) copy += mark + "\n";
  if (const MutexLock lock(mutex_); copy_ == copy) return;
  const Status written = engine::WriteOwn(directory_, engine::Part::kRevoked, copy);
  if (!written.ok()) log::warn("{}", written.message());
  // The next call tries again, unless a foreign file is in the way.
  if (!written.ok() && written.code() != Code::kAlreadyExists) return;
  const MutexLock lock(mutex_);
  copy_ = copy;
}

void PeerSecrets::Apply(const commands::Revocations& revocations,
                        const std::vector<std::string>& configured) {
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

void PeerSecrets::Open(std::string data_directory, const std::vector<std::string>& configured) {
  constexpr size_t kMaxCopyBytes = 1 << 20;
  directory_ = std::move(data_directory);
  const Result<std::string> copy =
      engine::ReadSmallFile(engine::PathOf(directory_, engine::Part::kRevoked), kMaxCopyBytes);
  if (!copy.ok()) return;
  std::istringstream lines(*copy);
  std::vector<std::string> marks;
  for (std::string mark; lines >> mark;) marks.push_back(mark);
  Apply(commands::Revocations(std::move(marks)), configured);
  const MutexLock lock(mutex_);
  copy_ = *copy;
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

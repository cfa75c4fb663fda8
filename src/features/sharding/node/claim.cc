#include "features/sharding/node/claim.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <array>
#include <vector>

#include "base/log.h"
#include "base/text/encodings.h"
#include "config/config.h"
#include "engine/core/released_versions.h"
#include "features/sharding/state/cluster_name.h"
#include "machine/settings_item.h"
#include "server/dispatch/permissions.h"

namespace metastore::sharding {
namespace {

constexpr size_t kMaxProofs = 16;
constexpr size_t kProofDigits = size_t{2} * SHA256_DIGEST_LENGTH;
constexpr char kClaimEnd = '!';

bool MaySetOptions(server::Server& server, const commands::User& user) {
  const std::array<std::string_view, 2> set = {"config", "set"};
  return user.on() &&
         server::MayRun(user, *server.commands().Find(set[0])->FindSubcommand(set[1]), set);
}

std::vector<std::string> ProofsFor(server::Server& server, std::string_view cluster_name) {
  const auto users = server.users();
  std::vector<std::string> proofs;
  const auto add = [&](const commands::User& user) {
    for (const std::string& hash : user.password_hashes()) {
      if (proofs.size() == kMaxProofs || !MaySetOptions(server, user)) return;
      const std::string text = std::string(cluster_name) + hash;
      std::array<unsigned char, SHA256_DIGEST_LENGTH> proof{};
      SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), proof.data());
      proofs.push_back(EncodeHex(proof));
    }
  };
  add(*users->Default());
  for (const server::UserRef& user : users->all()) add(*user);
  return proofs;
}

bool IsProven(server::Server& server, std::string_view name, std::string_view proofs) {
  const auto users = server.users();
  bool is_proven = users->AreOpen() && MaySetOptions(server, *users->Default());
  for (const std::string& own : ProofsFor(server, name)) {
    for (size_t at = 0; at + kProofDigits <= proofs.size(); at += kProofDigits) {
      is_proven |= CRYPTO_memcmp(&proofs[at], own.data(), kProofDigits) == 0;
    }
  }
  return is_proven;
}

}  // namespace

std::string MakeClaim(server::Server& server, std::string_view cluster_name) {
  std::string claim(cluster_name);
  for (const std::string& proof : ProofsFor(server, cluster_name)) claim += proof;
  return claim + kClaimEnd;
}

bool ObeyClaim(server::LocalContext& ctx, std::string_view token) {
  const std::string_view name = token.substr(0, replica::kNodeNameSize);
  if (!token.ends_with(kClaimEnd) || ctx.config().settings()->needs_shard_map ||
      ctx.replica().interest().machine_version() < engine::kOneConfiguration ||
      !IsProven(ctx.server(), name, token.substr(name.size(), kMaxProofs * kProofDigits)) ||
      HasBeenSharded(*ctx.NewView(), name)) {
    return false;
  }
  log::error(
      "a shard at {} counts this node as a member of another shard, whose data it does not have. "
      "It sets cluster-slots assigned, and keeps its keys without serving them. Restore the shard; "
      "if this node is unrelated, give it another port and run CONFIG SET cluster-slots leader",
      ctx.session().identity.peer_address);
  ctx.AnswerBeforeNext(
      [](replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
        replica.Submit(
            lane, ticket,
            replica::SettingsBatch(replica::SettingsAction::kSet, raft::kNoNode,
                                   {{"cluster-enabled", "yes"}, {"cluster-slots", "assigned"}}),
            /*count=*/1);
      },
      server::WaitsFor::kSettings);
  return true;
}

}  // namespace metastore::sharding

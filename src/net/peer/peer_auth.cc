#include "net/peer/peer_auth.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>

#include "base/check.h"
#include "replica/peers/wire.h"

namespace metastore::net {
namespace {

constexpr size_t kNonceBytes = 16;
constexpr size_t kMacBytes = 32;

bool IsSecret(const std::string& word) { return word != kNoSecret; }

}  // namespace

std::string PeerAuth::NewNonce() const {
  if (std::none_of(secrets_.begin(), secrets_.end(), IsSecret)) return {};
  std::array<unsigned char, kNonceBytes> nonce{};
  CHECK_EQ(RAND_bytes(nonce.data(), nonce.size()), 1);
  return {nonce.begin(), nonce.end()};
}

void PeerAuth::OnFirstFrame(std::string_view body) {
  transcript_ = body;
  challenged_ = false;
  proven_ = false;
}

bool PeerAuth::OnChallenge(std::string_view nonce) {
  if (challenged_ || nonce.size() != kNonceBytes) return false;
  transcript_ += nonce;
  challenged_ = true;
  return true;
}

std::string PeerAuth::Proof(Side side) const {
  const std::string text = static_cast<char>(side) + transcript_;
  std::string proof;
  for (const std::string& secret : secrets_) {
    if (!IsSecret(secret)) continue;
    std::array<unsigned char, kMacBytes> mac{};
    CHECK(HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
               reinterpret_cast<const unsigned char*>(text.data()), text.size(), mac.data(),
               nullptr) != nullptr);
    proof.append(mac.begin(), mac.end());
  }
  return proof;
}

std::string PeerAuth::ProofFrame() const {
  return replica::wire::MakeFrame(replica::wire::FrameType::kProof, Proof(side_));
}

void PeerAuth::OnProof(std::string_view proof) {
  if (!challenged_) return;
  const std::string expected = Proof(side_ == Side::kDialler ? Side::kListener : Side::kDialler);
  for (; proof.size() >= kMacBytes; proof.remove_prefix(kMacBytes)) {
    for (size_t at = 0; at < expected.size(); at += kMacBytes) {
      if (CRYPTO_memcmp(proof.data(), &expected[at], kMacBytes) == 0) proven_ = true;
    }
  }
}

bool PeerAuth::satisfied() const {
  return proven_ || secrets_.empty() || !std::all_of(secrets_.begin(), secrets_.end(), IsSecret);
}

}  // namespace metastore::net

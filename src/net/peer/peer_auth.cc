#include "net/peer/peer_auth.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <functional>

#include "base/check.h"
#include "replica/peers/wire.h"

namespace metastore::net {
namespace {

constexpr size_t kNonceBytes = 16;
constexpr size_t kMacBytes = 32;

}  // namespace

std::string PeerAuth::NewNonce() const {
  if (secrets_.empty()) return {};
  std::array<unsigned char, kNonceBytes> nonce{};
  CHECK_EQ(RAND_bytes(nonce.data(), nonce.size()), 1);
  return {nonce.begin(), nonce.end()};
}

bool PeerAuth::OnChallenge(std::string_view nonce) {
  if (challenged_ || nonce.size() != kNonceBytes) return false;
  transcript_ += nonce;
  challenged_ = true;
  return true;
}

std::string PeerAuth::Mac(const std::string& secret, Side side) const {
  const std::string text = static_cast<char>(side) + transcript_;
  std::array<unsigned char, kMacBytes> mac{};
  CHECK(HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
             reinterpret_cast<const unsigned char*>(text.data()), text.size(), mac.data(),
             nullptr) != nullptr);
  return {mac.begin(), mac.end()};
}

std::string PeerAuth::ProofFrame() const {
  std::string proof;
  for (const std::string& secret : common_secret_ ? std::vector{*common_secret_} : secrets_) {
    proof += Mac(secret, side_);
  }
  return replica::wire::MakeFrame(replica::wire::FrameType::kProof, proof);
}

void PeerAuth::OnProof(std::string_view proof) {
  for (const std::string& secret : secrets_) {
    if (!challenged_ || proven()) return;
    const std::string mac = Mac(secret, side_ == Side::kDialler ? Side::kListener : Side::kDialler);
    for (size_t at = 0; at + kMacBytes <= proof.size(); at += kMacBytes) {
      if (CRYPTO_memcmp(&proof[at], mac.data(), kMacBytes) == 0) common_secret_ = secret;
    }
  }
}

std::string PeerAuth::Crypt(std::string_view body) const {
  if (!common_secret_ || body.empty()) return std::string(body);
  std::string result = DeriveKey(*common_secret_, "S" + transcript_, 1, body.size());
  std::ranges::transform(result, body, result.begin(), std::bit_xor<char>());
  return result;
}

std::string DeriveKey(std::string_view secret, std::string_view salt, int rounds, size_t bytes) {
  std::string key(bytes, '\0');
  CHECK_EQ(PKCS5_PBKDF2_HMAC(secret.data(), static_cast<int>(secret.size()),
                             reinterpret_cast<const unsigned char*>(salt.data()),
                             static_cast<int>(salt.size()), rounds, EVP_sha256(),
                             static_cast<int>(bytes), reinterpret_cast<unsigned char*>(key.data())),
           1);
  return key;
}

}  // namespace metastore::net

// PeerAuth: mutual challenge-response with shared secrets, for one peer connection.
//
//   dialler:  Hello or Join, with a nonce
//   listener: Challenge, another nonce
//   dialler:  Proof, HMAC-SHA256(secret, "D" first frame's body, challenge) for each of its secrets
//   listener: Proof, the same with "L" for one secret that both have
//   listener: Secrets, if the dialler asked for them and is admitted
//   listener: its answer to the first frame
//
// One secret in common is enough, so secrets can be rotated node by node. That secret encrypts the
// Secrets frame, so that a stranger who relays the handshake learns nothing. Later frames are
// neither signed nor encrypted; that takes TLS.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace metastore::net {

class PeerAuth {
 public:
  enum class Side : char { kDialler = 'D', kListener = 'L' };

  PeerAuth(std::vector<std::string> secrets, Side side)
      : secrets_(std::move(secrets)), side_(side) {}

  // Empty if this node has no secret.
  std::string NewNonce() const;
  void OnFirstFrame(std::string_view body) { transcript_ = body; }
  // False: it is malformed or not the first one.
  bool OnChallenge(std::string_view nonce);
  bool challenged() const { return challenged_; }
  std::string ProofFrame() const;
  void OnProof(std::string_view proof);
  bool proven() const { return common_secret_.has_value(); }

  // Encrypts or decrypts the body of the Secrets frame. Without a proof it changes nothing.
  std::string Crypt(std::string_view body) const;

 private:
  std::string Mac(const std::string& secret, Side side) const;

  std::vector<std::string> secrets_;
  Side side_;
  std::string transcript_;
  bool challenged_ = false;
  std::optional<std::string> common_secret_;
};

// PBKDF2 with SHA-256.
std::string DeriveKey(std::string_view secret, std::string_view salt, int rounds, size_t bytes);

}  // namespace metastore::net

// PeerAuth: mutual challenge-response with `cluster-secret`, for one peer connection.
//
//   dialler:  Hello or Join, with a nonce
//   listener: Challenge, another nonce
//   dialler:  Proof, HMAC-SHA256(secret, "D" first frame's body, challenge) for each of its secrets
//   listener: Proof, the same with "L", followed by its answer to the first frame
//
// One secret in common is enough, so secrets can be rotated node by node. Later frames are neither
// signed nor encrypted; that takes TLS.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace metastore::net {

// Among the secrets: peers that prove nothing are accepted too.
inline constexpr std::string_view kNoSecret = "none";

class PeerAuth {
 public:
  enum class Side : char { kDialler = 'D', kListener = 'L' };

  PeerAuth(std::vector<std::string> secrets, Side side)
      : secrets_(std::move(secrets)), side_(side) {}

  // Empty if this node has no secret.
  std::string NewNonce() const;
  // Starts over.
  void OnFirstFrame(std::string_view body);
  // False: it is malformed or not the first one.
  bool OnChallenge(std::string_view nonce);
  bool challenged() const { return challenged_; }
  std::string ProofFrame() const;
  void OnProof(std::string_view proof);

  bool proven() const { return proven_; }
  // The other side has proven a secret, or need not.
  bool satisfied() const;

 private:
  std::string Proof(Side side) const;

  std::vector<std::string> secrets_;
  Side side_;
  std::string transcript_;
  bool challenged_ = false;
  bool proven_ = false;
};

}  // namespace metastore::net

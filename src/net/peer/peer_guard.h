// PeerGuard: what the peer port asks in order to decide whom it admits. A peer must prove one of
// Secrets() (peer_auth.h), or else pass one of the other checks. The decision is mutual: a node
// that dials sends its log to whoever answers, so it checks the other side in the same way.
//
// This class admits everyone; cli/node_guard.h has the guard of a real node. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "raft/types.h"

namespace metastore::net {

class PeerGuard {
 public:
  virtual ~PeerGuard() = default;
  static PeerGuard* None() {
    static PeerGuard guard;
    return &guard;
  }

  virtual std::vector<std::string> Secrets() { return {}; }
  // Values that nodes share if their `default` users have a password in common. They admit nobody.
  // They let a cluster stop its emptied member, which may have no secret but that password.
  virtual std::vector<std::string> Claims() { return {}; }
  // Nothing but a proof admits a peer, because cluster-secret is set.
  virtual bool NeedsProof() { return false; }
  // Whether a caller could add a member through the Redis port without any credentials.
  virtual bool AdmitsAnonymous(bool /*is_loopback*/) { return true; }
  // Whether the peer may be a member of a release that generates no secrets. `is_known`: it is a
  // member, and this node has seen it with that disk before.
  virtual bool AdmitsOldMember(raft::NodeId /*peer*/, uint64_t /*disk*/, bool /*is_known*/) {
    return false;
  }
  // Whether a joining node may enter with these credentials. kUnavailable: it should ask again.
  // kBusy: the call is repeated in a later turn.
  virtual Status LogIn(bool /*is_loopback*/, const std::string& /*user*/,
                       const std::string& /*password*/, int64_t /*waited_ns*/) {
    return Status::Ok();
  }

  // The generated secrets, for a peer that is admitted. Empty if there are none to give.
  virtual std::string Share() { return {}; }
  // Takes the result of Share on a member, or on the node that admitted this one (kNoNode).
  virtual void Adopt(raft::NodeId /*from*/, std::string_view /*shared*/) {}
};

}  // namespace metastore::net

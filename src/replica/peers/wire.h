// Frames between peers and the bytes of the values in them.
//
//   frame := version:u8(1) type:u8 header_crc:be16 length:be32 crc32c:be32 body
//
// header_crc covers type and length, so that a damaged length is not waited for. It is 0 only from
// versions that do not compute it. The checksum covers type, length and body. A body is the
// protobuf message of that type (peer.proto). A receiver skips frames of a type it does not know
// and drops a connection whose checksum fails.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "machine/membership_change.h"
#include "raft/types.h"

namespace google::protobuf {
class MessageLite;
}

namespace metastore::replica::wire {

inline constexpr uint8_t kFrameVersion = 1;
inline constexpr size_t kFrameHeaderBytes = 12;
// One entry may hold a value of 512 MB; nothing that is legal comes near this.
inline constexpr size_t kMaxFrameBytes = size_t{1} << 30;

// A connection for each kind of traffic, so that nothing waits behind what may be large: while an
// entry of hundreds of MB is on its way, heartbeats and votes pass it.
enum class Channel : uint8_t { kRaft = 0, kForward = 1, kSnapshot = 2, kAppend = 3 };
inline constexpr int kChannels = 4;

enum class FrameType : uint8_t {
  kHello = 1,
  kRefusal = 2,
  kRaft = 3,
  kForward = 4,
  kSnapshotOffer = 5,
  kSnapshotChunk = 6,
  kSnapshotAck = 7,
  kStateDigest = 8,
  kJoin = 9,
  kJoinAnswer = 10,
  kChange = 11,
  kChangeAnswer = 12,
  kDiskState = 13,
  kCopies = 14,
  kPing = 15,        // empty; both ways, once a second, if the other side's Hello asks for it
  kChallenge = 16,   // the body is a nonce (net/peer/peer_auth.h)
  kProof = 17,       // the body is a sequence of HMACs
  kKeyUses = 20,     // the body reports which keys a node has read
  kReadSample = 21,  // the body is a sample of engine/read_sample.h
  kScripts = 24,     // the body is a message of replica/scripts/supervisor.h
  kPeerCall = 28,    // the body is a message of replica/peers/peer_calls.h
  kProbe = 29,
  kAbsences = 30,
  kSecrets = 31,  // the body is from net::PeerGuard::Share
  kHeld = 32,     // the body is term:be64 index:be64 (replica/held_messages.h)
};

// A whole frame around `body`.
std::string MakeFrame(FrameType type, std::string_view body);
std::string MakeFrame(FrameType type, const google::protobuf::MessageLite& body);

struct Frame {
  FrameType type = FrameType::kHello;
  std::string_view body;
};

// Cuts the first frame off *in. kNotFound: more bytes are needed, *wanted tells how many the frame
// has in all (or a header's worth). kCorruption: the connection must be dropped.
Result<Frame> TakeFrame(std::string_view* in, size_t* wanted);

// Whole frames, and what a body says. kCorruption: not something that a peer sends.
// With `rest` a large entry at the end is not copied: *rest is its data, and belongs behind what is
// returned.
std::string EncodeRaft(const raft::Message& message,
                       std::shared_ptr<const std::string>* rest = nullptr);
Result<raft::Message> DecodeRaft(std::string_view body);
// Likewise, a large batch at the end becomes *rest.
std::string EncodeForward(const std::vector<raft::Payload>& batches, uint64_t absences,
                          raft::Payload* rest);

// A change that a follower was asked for, and what came of it. The ticket is the follower's.
struct AskedChange {
  uint64_t ticket = 0;
  MembershipChange change;
};
struct AnsweredChange {
  uint64_t ticket = 0;
  ChangeResult result;
};
std::string EncodeChange(const AskedChange& asked);
Result<AskedChange> DecodeChange(std::string_view body);
std::string EncodeChangeAnswer(const AnsweredChange& answered);
Result<AnsweredChange> DecodeChangeAnswer(std::string_view body);

}  // namespace metastore::replica::wire

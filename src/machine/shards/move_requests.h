// The requests of the slot-move protocol, which are the argument of a kMoveItem. The source's mover
// sends all of them, and may repeat each.
//
// In the source's log; the reply is the encoded Outgoing, or empty after kForget:
//   kBegin   to slots:bytes order_epoch bytes
//   kFreeze  id
//   kRelease id prepared:bytes [extra_ms]      from state machine 11, it extends kMaxFreezeMs
//   kAbort   id reason:bytes
//   kForget  id
//   kPark    id                                from state machine 11; the reply is empty
// In the target's log; the first two reply with an encoded Prepared:
//   kAccept  outgoing:bytes
//   kPrepare from id steps machine_version (tag requirements:bytes)*
//   kDecide  outgoing:bytes
//   kGiveUp  from id
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/core/view.h"
#include "machine/fields.h"

namespace metastore::shards {

// Constants of the state machine.
inline constexpr int64_t kMaxFreezeMs = 1000;
inline constexpr int64_t kMaxClockDifferenceMs = 1000;
inline constexpr std::string_view kFreezeTooLong = "writes were held for more than a second";
inline constexpr std::string_view kClocksDiffer =
    "the clocks of the two leaders differ by more than a second; synchronize them";

// The target took `target_ms` at a moment between the two times of the source.
constexpr bool ClocksAgree(int64_t target_ms, int64_t before_ms, int64_t after_ms) {
  return target_ms >= before_ms - kMaxClockDifferenceMs &&
         target_ms <= after_ms + kMaxClockDifferenceMs;
}

// Stored in the log: never renumber.
enum class MoveRequest : uint8_t {
  kBegin = 0,
  kFreeze = 1,
  kRelease = 2,
  kAbort = 3,
  kForget = 4,
  kAccept = 5,
  kPrepare = 6,
  kDecide = 7,
  kGiveUp = 8,
  kPark = 9,
};

template <class... Fields>
std::string EncodeFields(const Fields&... fields) {
  std::string out;
  PutFields(&out, fields...);
  return out;
}

struct Prepared {
  std::string Encode() const {
    return EncodeFields(at_ms, counts.keys, counts.expiring, counts.spread, counts.bytes);
  }
  static std::optional<Prepared> Decode(std::string_view bytes) {
    Prepared result;
    engine::KeyCounts& n = result.counts;
    if (!TakeFields(&bytes, result.at_ms, n.keys, n.expiring, n.spread, n.bytes)) return {};
    return result;
  }

  int64_t at_ms = 0;         // on the source's expiry clock
  engine::KeyCounts counts;  // of the keys in the slots
};

}  // namespace metastore::shards

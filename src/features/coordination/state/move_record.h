// The records with which locks and ONCE tokens follow their slots to another shard. Times are the
// source's, and the fields are encoded as in machine/fields.h.
//
//   kClaim   name:bytes row:u8 number deadline_ms owner:bytes      row: 'h' or 'q', as in lock.h
//   kSwept   the same                                              the source removed the claim
//   kToken   slot time_ms user:bytes token:bytes fingerprint protocol reply:bytes
#pragma once

#include <cstdint>

namespace metastore::coordination {

inline constexpr uint8_t kParticipantTag = 2;

// The first field of a record. Stored in the target's log: never renumber.
enum class MoveRecord : uint8_t { kClaim = 0, kSwept = 1, kToken = 2 };

}  // namespace metastore::coordination

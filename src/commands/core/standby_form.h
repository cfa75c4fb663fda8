// The form in which each write command reaches a standby. A command travels unchanged only if every
// supported server computes the same from it, at any time.
#pragma once

#include <cstdint>

namespace metastore::commands {

enum class StandbyForm : uint8_t {
  kKeys,  // SET, RESTORE or DEL for each key that it touched; right for any command
  kUnchanged,
  kMessage,     // unchanged, although it changes no data
  kNothing,     // it changes no key, although it wakes clients by a name
  kDeadlines,   // PEXPIREAT, PERSIST or DEL for each
  kElements,    // one command for each change inside a hash, sorted set, stream or document
  kLibraries,   // all function libraries if they have changed, and otherwise as kKeys
  kJson,        // unchanged if the standby follows the same rules, and otherwise as kElements
  kIndex,       // unchanged, but only to a metaStore cluster
  kIndexDrop,   // the same without its options; the documents are deleted one by one later
  kSet,         // unchanged without options, and otherwise as kKeys
  kListRemove,  // the same unless it has the lowest count, which Redis 8.8 refuses
  kFilter,      // unchanged; needs the modules
  kProducers,   // unchanged; needs idempotent producers
  kRelease,     // unchanged; needs released entries
  kSetPop,      // SREM
  kPop,         // LPOP, RPOP, ZPOPMIN or ZPOPMAX of the key in the reply
  kMove,        // without its timeout
  kRestart,     // only a new snapshot can tell
};

}  // namespace metastore::commands

// The form in which each write command reaches a standby. A command travels unchanged only if every
// supported server computes the same from it, at any time.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace metastore::standby {

enum class Form : uint8_t {
  kUnchanged,
  kMessage,     // unchanged, although it changes no data
  kNothing,     // what it changes stays in the cluster, or is sent by the commands that it runs
  kKeys,        // SET, RESTORE or DEL for each key that it touched
  kDeadlines,   // PEXPIREAT, PERSIST or DEL for each
  kElements,    // one command for each change inside a hash or stream
  kLibraries,   // all function libraries if they have changed, and otherwise as kKeys
  kJson,        // unchanged if the standby follows the same rules, and otherwise as kKeys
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

// `name` is in lower case. Nothing: the command is not listed.
std::optional<Form> FormOf(std::string_view name);

}  // namespace metastore::standby

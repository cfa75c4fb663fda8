// What the rest of the server needs to know about a command beyond its Redis flags. Code outside a
// command's handler asks CommandSpec::Has, and never compares names. No reply shows a trait.
#pragma once

#include <cstdint>

namespace metastore::commands {

enum class Trait : uint8_t {
  // Not kFast, but short enough to be applied on the calling thread.
  kBrief,

  // Connections and transactions.
  kSelects,          // changes the database of the commands that follow
  kRepeatable,       // a local command that a retry under ONCE may run again
  kStoresReply,      // the prefix that keeps its command's reply for retries
  kWhileSubscribed,  // allowed to RESP2 subscribers
  kKeepsCaching,     // does not use up CLIENT CACHING; a container's applies to its subcommands
  kSendsSnapshot,    // reads every key, with the options that REPLCONF has set
  kReachesPeers,     // a subcommand that peers may ask this node to run for their clients
  kSetsOptions,      // takes pairs of option and value
  kAwaitsReplicas,   // waits for the connection's earlier writes
  kSteersCommands,   // a local command that changes how the connection's later commands run
  kSteersListeners,  // a local command that changes who hears of later writes
  kChoosesCaching,   // decides whether the keys of the next command are tracked

  // Permissions.
  kNeedsUsers,      // on a node that has just started, waits until the users are known
  kProbes,          // needs no login on a node that does not know the cluster's users yet
  kDebugs,          // needs enable-debug-command; scripts get only its fixed replies
  kReachesData,     // reveals or changes data although its handler is local
  kMovesLeader,     // acts on the cluster although its handler is local
  kLookup,          // Sentinel clients need it, so the Sentinel port's own login allows it
  kInternalToHttp,  // HTTP sends it for its clients, which need no permission for it
  kImportsKeys,     // a container whose subcommands write keys that their arguments do not name
  kSpansDatabases,  // changes every database
  kReadsByPattern,  // reads keys through BY and GET patterns
  kReadsByIndex,    // reads keys through an index, and checks the user's key patterns itself
  kNamesChannels,   // its first argument is a channel, or all are if their number varies
  kNamesPatterns,   // its arguments are channel patterns

  // Key usage and statistics.
  kTouches,        // counts as a use even under CLIENT NO-TOUCH
  kNoKeyMiss,      // sends no keymiss event
  kCountsLookups,  // a write whose keys all count as hits or misses, like those of a read

  // Scripts.
  kCallsScript,          // EVAL, FCALL and all their forms
  kScriptBySha,          // args[1] identifies a cached script
  kScriptByName,         // args[1] names a function
  kCachesScripts,        // writes the script cache and no data
  kComparesStrings,      // is charged for the product of the sizes of its two strings
  kFixedArityInScripts,  // scripts may not pass its optional arguments

  // In the replication stream or AOF of a Redis server.
  kSkippedInImport,   // is propagated although it changes no data here
  kReplacesDatabase,  // would affect the keys of other masters
  kLoadsLibrary,
  kRestoresLibraries,
  kDeletesLibrary,

  // With cluster-strict.
  kNeedsOneGroup,    // is refused, because it spans databases or knows only one master
  kChangesAllSlots,  // changes keys of any slot without naming them
  kNamesSlot,        // args[2] is a slot number
  kLinksShards,      // shards send it to each other
  kNamesLock,        // its first key is the name of a lock

  kAudited,  // the log says who has sent it (server/node/audit_log.h)

  // kFast, but an argument after its key can make it work on any number of elements.
  kTakesCount,

  // kDenyOom as in Redis, but allowed on a full disk, because workers take their jobs with it.
  kMovesElement,

  kCount,
};

}  // namespace metastore::commands

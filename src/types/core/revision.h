// Revisions number the changes of all keys in the order of the log. One counter serves the whole
// cluster (Txn::NewRevision), so a deleted key needs no tombstone to continue with a higher number.
//
//   'l'        value := revision:be64    the counter; the Txn writes it with each commit
//   'l' db:u8  value := revision:be64    the last SWAPDB of that database, or RAISEREV
//   'l' 0xff   value := revision:be64    the last RAISEREV, from state machine 10 on
#pragma once

#include <cstdint>
#include <string_view>

#include "engine/core/txn.h"
#include "engine/core/view.h"
#include "types/core/keyspace.h"

namespace metastore::types {

// From state machine 9 on, Header::version is the revision with this bit set. The bit keeps it
// distinct from all earlier versions, which WATCH relies on.
inline constexpr uint64_t kRevisionBit = uint64_t{1} << 62;

inline bool HasRevision(const Header& header) { return (header.version & kRevisionBit) != 0; }

// The revision of the record's last write. Clients see RevisionOf, which also counts SWAPDB
// and RAISEREV.
inline uint64_t WrittenRevision(const Header& header) {
  return HasRevision(header) ? header.version ^ kRevisionBit : engine::kFirstRevision;
}

// The lowest revision that a key of the database can have.
uint64_t DatabaseRevision(const engine::View& view, int db);
// Gives all keys of the database the revision txn.last_revision().
void ReviseDatabase(engine::Txn& txn, int db);
// Gives the keys of all databases a new revision.
void ReviseAllKeys(engine::Txn& txn);
// The revision of the last ReviseAllKeys, or 0.
uint64_t LastRevisionOfAll(const engine::View& view);

// 0 if the key does not exist.
uint64_t RevisionOf(const engine::View& view, int db, std::string_view key);

}  // namespace metastore::types

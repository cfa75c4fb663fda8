// The catalog lists the indexes and the background work on them. It is one tree with a reserved id,
// so its cost does not grow with the indexes that were dropped earlier.
//
//   'a' alias         → name
//   'b' name          → cursor:be64     the SCAN cursor of an unfinished build
//   'i' name          → index
//   'o' name          → index           the outgoing index, which serves during a rebuild
//   't' name          → entry:be64 voter:be64*      see LastUse
//   'x' first_id:be64 → prefix:u8 revision:be64 (0 | 1 cursor:be64) index     see Deletion
//   index := first_id:be64 definition
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "engine/core/txn.h"
#include "features/search/definition.h"

namespace metastore::search {

// No collection has this id, since their ids begin with a log index.
inline constexpr uint64_t kCatalogId = 's';

// Constants of the state machine.
inline constexpr size_t kMaxIndexes = 256;
inline constexpr size_t kMaxIndexesOfKey = 32;  // bounds the work of one write
inline constexpr size_t kMaxIndexNameBytes = 512;
inline constexpr size_t kMaxAliases = 1024;

// Each of its trees (index_trees.h) is a collection of its own, and their ids are consecutive.
struct Index {
  uint64_t documents_id() const { return first_id; }
  uint64_t notes_id() const { return first_id + 1; }
  uint64_t postings_id(size_t field) const { return first_id + 2 + field; }
  uint64_t sequence_id() const { return postings_id(definition.fields.size()); }
  uint64_t end_id() const { return sequence_id() + (definition.has_content() ? 1 : 0); }

  std::string name;
  Definition definition;
  uint64_t first_id = 0;
  bool is_outgoing = false;
};

struct Alias {
  std::string name;
  std::string index;
};

struct Build {
  std::string name;
  uint64_t cursor = 0;
};

// What FT.DROPINDEX DD has yet to delete. Of the index's trees only the documents remain.
struct Deletion {
  Index index;
  uint8_t prefix = 0;                   // of the database, which SWAPDB may give another number
  uint64_t revision = 0;                // keys that were written later stay
  std::optional<uint64_t> cursor = {};  // the build had not reached the keys from here on
};

// Each TEMPORARY index has one (temporary.h).
struct LastUse {
  uint64_t entry = 0;              // its log index
  std::set<uint64_t> voters = {};  // the members that have found the index idle since
};

std::optional<Index> FindIndex(const engine::View& view, std::string_view name);
std::optional<Index> FindOutgoing(const engine::View& view, std::string_view name);
// In the order of their names, and without the outgoing ones.
std::vector<Index> AllIndexes(const engine::View& view);
// Those, followed by the outgoing ones.
std::vector<Index> MaintainedIndexes(const engine::View& view);
// The largest number of these indexes that cover one key.
size_t LargestOverlap(const std::vector<Index>& indexes);
void SaveIndex(engine::Txn& txn, const Index& index);
// Also ends its build.
void EraseIndex(engine::Txn& txn, const Index& index);

// By its name or an alias.
std::optional<Index> ResolveIndex(const engine::View& view, std::string_view name);
std::optional<std::string> FindAlias(const engine::View& view, std::string_view alias);
std::vector<Alias> AllAliases(const engine::View& view);
// Without an index, it erases the alias.
void SetAlias(engine::Txn& txn, std::string_view alias, std::optional<std::string_view> index);
void EraseAliasesOf(engine::Txn& txn, std::string_view index);

// None if the index is complete.
std::optional<uint64_t> BuildCursor(const engine::View& view, std::string_view name);
inline std::optional<uint64_t> BuildCursor(const engine::View& view, const Index& index) {
  return index.is_outgoing ? std::nullopt : BuildCursor(view, index.name);
}
std::vector<Build> AllBuilds(const engine::View& view);
void SetBuildCursor(engine::Txn& txn, std::string_view name, std::optional<uint64_t> cursor);

std::optional<LastUse> FindLastUse(const engine::View& view, std::string_view name);
void SaveLastUse(engine::Txn& txn, std::string_view name, const LastUse& use);

std::vector<Deletion> FirstDeletions(const engine::View& view, size_t limit);
void SaveDeletion(engine::Txn& txn, const Deletion& deletion);
void EraseDeletion(engine::Txn& txn, const Deletion& deletion);

// For the offline check. If it passes, the functions above can read the catalog.
Status CheckCatalog(const engine::View& view);

}  // namespace metastore::search

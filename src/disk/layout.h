// The layout of a data directory: the name of every part, and the only code that deletes, moves or
// overwrites one. The directory may be shared with other programs, as Redis's `dir` often is, so a
// name alone does not prove that metaStore wrote a file.
//
// A folder is checked entry by entry against the exact names that metaStore creates in it. A small
// file must also begin as its format does. A link is never ours. Everything else is *foreign*: it
// stays as it is, and an operation that needs its path fails with kAlreadyExists and names it.
//
// `db` and `raft` may be *elsewhere*: a link or a mount point, which is never renamed or removed.
// Files can be renamed or hard-linked only within a volume, so the parts that do that with files of
// the state are then stored inside `db`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"

namespace metastore::engine {

// The rows of the table in layout.cc, in its order.
enum class Part : uint8_t {
  kState,
  kDamaged,
  kLog,
  kLogSize,
  kIdentity,
  kBackupMark,
  kNewCluster,
  kRestored,
  kLock,
  kRestoring,
  kReplacing,
  kVolumes,
  kDefaults,
  kDeclaredUsers,
  kRevoked,
  kPeerSecrets,
  kRepairs,
  kScrub,
  kUsage,
  kSearch,
  kSave,
  kNewSave,
  kOldSave,
  kStaging,
  kScrubScratch,
  kImportScratch,
  kSnapshotIn,
  kSnapshotOut,
  kRepairScratch,
  kFormerFiles,
};

// What may happen to a part.
enum PartFlag : uint8_t {
  kDisposable = 1,  // an operator may delete it
  kScratch = 2,     // every start deletes it
  kUnused = 4,      // it is deleted with a directory whose node has promised nothing
  kRestore = 8,     // it is deleted when a restore has failed
  kSetAside = 16,   // it is moved to kFormerFiles when the member is replaced
  kCopied = 32,     // a backup contains it
  kWithState = 64,  // it must be on the volume of kState
};

// What metaStore writes at a path. layout.cc defines each.
enum class Shape : uint8_t {
  kAnyFile,
  kEmpty,
  kNumbers,
  kDigests,
  kBinary,
  kCheckpoint,
  kFinding,
  kArguments,
  kIdentity,
  // The rest are folders.
  kDatabase,
  kGenerations,
  kSegments,
  kCheckpoints,
  kSave,
  kStage,
  kStages,
  kImports,
};

std::string_view NameOf(Part part);
std::string PathOf(const std::string& directory, Part part);
// Whether the path is a link, or the root of another volume than its parent's.
bool IsElsewhere(const std::string& path);
// Whether kState or kLog is absent, or a folder that holds nothing of a node. Fails if it is
// unknown.
Result<bool> IsVacant(const std::string& directory, Part part);
// Whether an entry of a data directory is a part with that flag, or its draft.
bool IsPartWith(std::string_view name, PartFlag flag);
// `patterns` are separated by spaces. `#` is a run of digits, `%` one digit, and `?` any character.
bool MatchesName(std::string_view patterns, std::string_view name);

// The final name of a file that an OutputFile is still writing. Other names do not change.
std::string_view WithoutDraftSuffix(std::string_view name);
// Nothing if metaStore creates no such name in a folder of that shape.
std::optional<Shape> ShapeOfEntry(Shape folder, std::string_view name);

// Whether the path exists and has that shape. It does not look into a folder.
bool HasOwn(const std::string& path, Shape shape);
bool HasOwn(const std::string& directory, Part part);
// Succeeds if nothing foreign is at the path or below it.
Status CheckOwn(const std::string& path, Shape shape);
Status CheckOwn(const std::string& directory, Part part);
// Removes all that is ours at the path and below it. It fails if something is left.
Status RemoveOwn(const std::string& path, Shape shape);
Status RemoveOwn(const std::string& directory, Part part);
// The same for one entry of a folder of that shape, but a foreign entry is no error.
Status RemoveOwnEntry(const std::string& folder, Shape shape, const std::string& name);
// WriteFileAtomically, unless a foreign file is in the way.
Status WriteOwn(const std::string& directory, Part part, std::string_view bytes);

// Removes the parts with that flag, each durably and in the table's order. Foreign files stay.
Status RemoveParts(const std::string& directory, PartFlag flag);
// Moves the parts with kSetAside to the folder for that time, and can be repeated after a crash. A
// part that is elsewhere gets such a folder on its own volume. Returns the paths of the folders.
Result<std::string> SetAside(const std::string& directory, int64_t time_ms);
// For a start: removes the parts with kScratch, and logs each part that has a foreign file.
void TidyDirectory(const std::string& directory);

}  // namespace metastore::engine

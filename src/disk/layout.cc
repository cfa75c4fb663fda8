#include "disk/layout.h"

#include <sys/stat.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <functional>

#include "base/log.h"
#include "base/text/encodings.h"
#include "disk/damage.h"
#include "disk/file.h"
#include "disk/storage.h"
#include "disk/stream_files.h"

namespace metastore::engine {
namespace {

struct Row {
  Part part;
  std::string_view name;
  Shape shape;
  std::string_view writer;
  unsigned flags;
};

using enum Part;
// The manual's table is generated from this one (tools/manual_tables). The order matters
// after a crash between two removals: the next start must still find the identity.
constexpr Row kRows[] = {
    {kState, "db", Shape::kGenerations, "engine", kSetAside | kUnused | kRestore | kCopied},
    {kDamaged, "DAMAGED", Shape::kFinding, "repair", kSetAside},
    {kLog, "raft", Shape::kSegments, "log", kSetAside | kUnused | kRestore},
    {kLogSize, "raft.size", Shape::kBinary, "log", kSetAside | kUnused | kRestore},
    {kIdentity, "IDENTITY", Shape::kIdentity, "start", kSetAside | kUnused | kRestore | kCopied},
    {kBackupMark, "BACKUP", Shape::kIdentity, "restore", kRestore},
    {kNewCluster, "NEW_CLUSTER", Shape::kEmpty, "restore", kRestore},
    {kRestored, "RESTORED", Shape::kArguments, "restore", 0},
    {kLock, "LOCK", Shape::kEmpty, "start", kRestore},
    {kRestoring, "RESTORING", Shape::kEmpty, "restore", 0},
    {kReplacing, "REPLACING", Shape::kNumbers, "start", 0},
    {kVolumes, "VOLUMES", Shape::kNumbers, "start", 0},
    {kDefaults, "defaults", Shape::kNumbers, "start", 0},
    {kDeclaredUsers, "DECLARED_USERS", Shape::kDigests, "users", 0},
    {kRevoked, "REVOKED", Shape::kDigests, "users", 0},
    {kPeerSecrets, "PEER_SECRETS", Shape::kDigests, "peers", 0},
    {kRepairs, "REPAIRS", Shape::kNumbers, "repair", 0},
    {kScrub, "SCRUB", Shape::kNumbers, "scrub", kDisposable},
    {kUsage, "USAGE", Shape::kBinary, "eviction", kDisposable},
    {kSearch, "search", Shape::kCheckpoints, "search", kDisposable},
    {kSave, "backup", Shape::kSave, "SAVE", kDisposable},
    {kNewSave, "backup.new", Shape::kSave, "SAVE", 0},
    {kOldSave, "backup.old", Shape::kSave, "SAVE", 0},
    {kStaging, "backup.tmp", Shape::kStages, "backup", kScratch | kWithState},
    {kScrubScratch, "scrub.tmp", Shape::kStage, "scrub", kScratch | kWithState},
    {kImportScratch, "import.tmp", Shape::kImports, "import", kScratch | kWithState},
    {kSnapshotIn, "snapshot/in", Shape::kDatabase, "snapshot", kWithState},
    {kSnapshotOut, "snapshot/out", Shape::kGenerations, "snapshot", kScratch | kWithState},
    {kRepairScratch, "repair", Shape::kSave, "repair", kScratch},
    {kFormerFiles, "damaged-", Shape::kSave, "repair", kDisposable},
};
static_assert(std::ranges::all_of(kRows, [](const Row& row) {
  return &row == &kRows[static_cast<size_t>(row.part)];
}));

// The entries of each kind of folder. A name that a release has used must stay here.
constexpr struct {
  Shape folder;
  std::string_view names;
  Shape entry;
} kEntries[] = {
    {Shape::kDatabase,
     "#.sst #.blob #.log #.dbtmp CURRENT IDENTITY LOCK LOG LOG.old.# MANIFEST-# OPTIONS-# "
     "OPTIONS-#.dbtmp SNAPSHOT-MANIFEST SNAPSHOT-MANIFEST.tmp",
     Shape::kAnyFile},
    {Shape::kGenerations, "CURRENT CURRENT.tmp", Shape::kAnyFile},
    {Shape::kGenerations, "%%%%%# %%%%%#.tmp", Shape::kDatabase},
    {Shape::kSegments, "%%%%%#.log", Shape::kAnyFile},
    {Shape::kCheckpoints, "# #.tmp", Shape::kCheckpoint},
    {Shape::kSave, "BACKUP BACKUP.tmp", Shape::kAnyFile},
    {Shape::kSave, "db", Shape::kGenerations},
    {Shape::kStage, "db db.tmp db.dropped", Shape::kDatabase},
    {Shape::kStages, "metastore-??????", Shape::kStage},
    {Shape::kImports, "metastore-??????", Shape::kSave},
};

// These may be inside `db` or `raft` without being a part of them.
constexpr std::string_view kGuests =
    "lost+found snapshot backup.tmp scrub.tmp import.tmp damaged-#";

const Row& RowOf(Part part) { return kRows[static_cast<size_t>(part)]; }

bool Matches(std::string_view pattern, std::string_view name) {
  for (const char wanted : pattern) {
    const size_t digits = std::min(name.find_first_not_of("0123456789"), name.size());
    const bool is_number = wanted == '#' || wanted == '%';
    if (is_number ? digits == 0 : name.empty() || (wanted != '?' && wanted != name[0]))
      return false;
    name.remove_prefix(wanted == '#' ? digits : 1);
  }
  return name.empty();
}

// A damaged file is still ours, so it may be short or zeroed, and one of eight bytes may be wrong.
bool IsMadeOf(std::string_view head, std::string_view alphabet) {
  const auto is_wrong = [alphabet](char c) { return c != 0 && alphabet.find(c) == alphabet.npos; };
  return std::ranges::count_if(head, is_wrong) <= (head.size() >= 8 ? 1 : 0);
}

bool BeginsAs(Shape shape, std::string_view head) {
  const auto has = [head](std::string_view text) { return head.find(text) != head.npos; };
  switch (shape) {
    case Shape::kNumbers:
      return IsMadeOf(head, "0123456789 .-\n");
    case Shape::kDigests:
      return IsMadeOf(head.substr(0, 64), "0123456789abcdef?!r \n");
    case Shape::kBinary:  // Each begins with a big-endian number whose first byte is zero.
      return head.empty() || head[0] == 0 || head.substr(1, 2) == std::string_view("\0\0", 2) ||
             (head.size() == 16 && !IsUtf8(head));  // a garbled raft.size
    case Shape::kCheckpoint:
      return IsMadeOf(head.substr(0, 8), "\1\2");
    case Shape::kFinding:  // Releases up to 0.7.0 write most findings without a prefix.
      return head.starts_with(kFatalPrefix) || head.starts_with(kFoundPrefix) ||
             IsMadeOf(head, "") ||
             ((has("/db") || has("/snapshot/")) && head.find('\n') >= head.size() - 1);
    case Shape::kArguments:
      return head.empty() || head.starts_with("--from\n") || head.starts_with("--shard\n");
    case Shape::kIdentity:
      return IsMadeOf(head.substr(0, 18), "metastore-identity");
    default:
      return head.empty();
  }
}

Status Foreign(const std::string& path) {
  return {Code::kAlreadyExists,
          path + " was not written by metaStore and is left alone; move it if the path is needed"};
}

// kNotFound if there is nothing at the path.
Status Examine(const std::string& path, Shape shape) {
  constexpr size_t kHeadBytes = 4096;
  struct stat about = {};
  if (::lstat(path.c_str(), &about) != 0) {
    return errno == ENOENT ? Status::NotFound() : ErrnoStatus("examine", path, errno);
  }
  if (shape >= Shape::kDatabase) return S_ISDIR(about.st_mode) ? Status::Ok() : Foreign(path);
  if (!S_ISREG(about.st_mode)) return Foreign(path);
  if (shape == Shape::kAnyFile) return Status::Ok();
  const Result<std::string> head = ReadFileHead(path, kHeadBytes);
  // Only its name is known of a file with a bad sector, and that file must be replaceable.
  if (!head.ok()) return head.code() == Code::kCorruption ? Status::Ok() : head.status();
  return BeginsAs(shape, *head) ? Status::Ok() : Foreign(path);
}

// Visits all that is ours, and returns the first failure. A path that ends with a dot stands for
// the contents of a folder that stays. CURRENT goes before what it names.
Status Walk(const std::string& path, std::optional<Shape> shape, bool removes) {
  Status result = shape ? Examine(path, *shape) : Foreign(path);
  bool stays = path.ends_with("/.");
  if (result.ok() && shape >= Shape::kDatabase) {
    const Result<std::vector<std::string>> names = ListDirectory(path);
    result = names.status();
    const bool has_guests =
        shape == Shape::kGenerations || shape == Shape::kSegments || shape == Shape::kCheckpoints;
    for (size_t i = names.ok() ? names->size() : 0; i-- > 0;) {
      const std::string& name = (*names)[i];
      if (has_guests && MatchesName(kGuests, name)) {
        stays = true;
        continue;
      }
      const Status entry = Walk(path + "/" + name, ShapeOfEntry(*shape, name), removes);
      if (result.ok()) result = entry;
    }
  }
  if (result.ok() && removes && !stays && std::remove(path.c_str()) != 0 && errno != ENOENT) {
    return ErrnoStatus("remove", path, errno);
  }
  return result.code() == Code::kNotFound ? Status::Ok() : result;
}

Status UnlessForeign(Status status) {
  return status.code() == Code::kAlreadyExists ? Status::Ok() : std::move(status);
}

// The path with which to walk the part.
std::string ContentsOf(const std::string& directory, const Row& row) {
  const std::string path = PathOf(directory, row.part);
  const bool may_be_elsewhere = row.part == kState || row.part == kLog;
  return may_be_elsewhere && IsElsewhere(path) && IsDirectory(path) ? path + "/." : path;
}

// Moves the entries of a folder that stays into `aside`, and links `link` to that.
Status MoveEntries(const std::string& folder, Shape shape, const std::string& aside,
                   const std::string& link) {
  const Result<std::vector<std::string>> names = ListDirectory(folder);
  RETURN_IF_ERROR(names.status());
  RETURN_IF_ERROR(CreateDirectories(aside));
  for (const std::string& name : *names) {
    if (ShapeOfEntry(shape, name)) RETURN_IF_ERROR(Rename(folder + "/" + name, aside + "/" + name));
  }
  std::error_code error;  // the link is a convenience, and may exist
  std::filesystem::create_symlink(std::filesystem::absolute(aside, error), link, error);
  RETURN_IF_ERROR(SyncDirectory(aside));
  return SyncDirectory(folder);
}

}  // namespace

std::string_view NameOf(Part part) { return RowOf(part).name; }

std::string PathOf(const std::string& directory, Part part) {
  const std::string name = "/" + std::string(NameOf(part));
  if ((RowOf(part).flags & kWithState) == 0) return directory + name;
  const std::string state = PathOf(directory, kState);
  const bool is_in_snapshot = part == kSnapshotIn || part == kSnapshotOut;
  const bool is_apart =
      IsElsewhere(state) || (is_in_snapshot && IsElsewhere(ParentOf(directory + name)));
  return (is_apart ? state : directory) + name;
}

bool IsElsewhere(const std::string& path) {
  struct stat own = {}, parent = {};
  if (::lstat(path.c_str(), &own) != 0 || ::stat(ParentOf(path).c_str(), &parent) != 0)
    return false;
  return S_ISLNK(own.st_mode) || own.st_dev != parent.st_dev || os::IsMountPoint(path);
}

Result<bool> IsVacant(const std::string& directory, Part part) {
  const std::string path = PathOf(directory, part);
  if (Examine(path + "/.", Shape::kGenerations).code() == Code::kNotFound) return true;
  const Result<std::vector<std::string>> names = ListDirectory(path);
  if (!names.ok())
    return storage::MayPass(names.status().message()) ? Result<bool>(names.status()) : false;
  return std::ranges::all_of(*names, std::bind_front(MatchesName, kGuests));
}

bool IsPartWith(std::string_view name, PartFlag flag) {
  if (name.ends_with(".tmp")) name.remove_suffix(4);
  return std::ranges::any_of(
      kRows, [&](const Row& row) { return row.name == name && (row.flags & flag) != 0; });
}

bool MatchesName(std::string_view patterns, std::string_view name) {
  const size_t space = patterns.find(' ');
  return Matches(patterns.substr(0, space), name) ||
         (space != patterns.npos && MatchesName(patterns.substr(space + 1), name));
}

std::string_view WithoutDraftSuffix(std::string_view name) {
  constexpr std::string_view kSuffix = ".??????.tmp";
  const std::string_view stem = name.substr(0, name.size() - kSuffix.size());
  return Matches(kSuffix, name.substr(stem.size())) ? stem : name;
}

std::optional<Shape> ShapeOfEntry(Shape folder, std::string_view name) {
  if (folder == Shape::kDatabase) name = WithoutDraftSuffix(name);  // a restore leaves those
  for (const auto& rule : kEntries) {
    if (rule.folder == folder && MatchesName(rule.names, name)) return rule.entry;
  }
  return std::nullopt;
}

bool HasOwn(const std::string& path, Shape shape) { return Examine(path, shape).ok(); }

bool HasOwn(const std::string& directory, Part part) {
  return HasOwn(PathOf(directory, part), RowOf(part).shape);
}

Status CheckOwn(const std::string& path, Shape shape) { return Walk(path, shape, false); }

Status CheckOwn(const std::string& directory, Part part) {
  return CheckOwn(ContentsOf(directory, RowOf(part)), RowOf(part).shape);
}

Status RemoveOwn(const std::string& path, Shape shape) {
  storage::ExitIfMoved();
  return Walk(path, shape, /*removes=*/true);
}

Status RemoveOwn(const std::string& directory, Part part) {
  return RemoveOwn(PathOf(directory, part), RowOf(part).shape);
}

Status RemoveOwnEntry(const std::string& folder, Shape shape, const std::string& name) {
  const std::optional<Shape> entry = ShapeOfEntry(shape, name);
  return entry ? UnlessForeign(RemoveOwn(folder + "/" + name, *entry)) : Status::Ok();
}

Status WriteOwn(const std::string& directory, Part part, std::string_view bytes) {
  RETURN_IF_ERROR(CheckOwn(PathOf(directory, part), RowOf(part).shape));
  // A crash may have left it. If it is foreign, the write uses another name.
  (void)RemoveOwn(PathOf(directory, part) + ".tmp", RowOf(part).shape);
  return WriteFileAtomically(PathOf(directory, part), bytes);
}

Status RemoveParts(const std::string& directory, PartFlag flag) {
  for (const Row& row : kRows) {
    if ((row.flags & flag) == 0) continue;
    const std::string path = ContentsOf(directory, row);
    RETURN_IF_ERROR(UnlessForeign(RemoveOwn(path, row.shape)));
    if (row.shape < Shape::kDatabase)
      RETURN_IF_ERROR(UnlessForeign(RemoveOwn(path + ".tmp", row.shape)));
    RETURN_IF_ERROR(SyncDirectory(path.ends_with("/.") ? path : directory));
  }
  return Status::Ok();
}

Result<std::string> SetAside(const std::string& directory, int64_t time_ms) {
  const std::string name = fmt::format("/{}{}", NameOf(kFormerFiles), time_ms);
  const std::string aside = directory + name;
  std::string folders = aside;
  RETURN_IF_ERROR(CreateDirectories(aside));
  for (const Row& row : kRows) {
    if ((row.flags & kSetAside) == 0) continue;
    const std::string path = PathOf(directory, row.part);
    // Beside our log, an identity counts as ours however garbled it is.
    const Status own =
        Examine(ContentsOf(directory, row), row.part == kIdentity ? Shape::kAnyFile : row.shape);
    if (own.code() == Code::kNotFound || own.code() == Code::kAlreadyExists) continue;
    RETURN_IF_ERROR(own);
    if (row.shape >= Shape::kDatabase && IsElsewhere(path)) {
      RETURN_IF_ERROR(MoveEntries(path, row.shape, path + name, PathOf(aside, row.part)));
      folders += fmt::format(" and {}{}", path, name);
    } else {
      RETURN_IF_ERROR(Rename(path, PathOf(aside, row.part)));
    }
  }
  RETURN_IF_ERROR(SyncDirectory(aside));
  RETURN_IF_ERROR(SyncDirectory(directory));
  return folders;
}

void TidyDirectory(const std::string& directory) {
  for (const Row& row : kRows) {
    const std::string path = PathOf(directory, row.part);
    // Nothing shows who made an empty folder, and only a person puts a backup in these.
    const Result<std::vector<std::string>> names = ListDirectory(path);
    const bool removes =
        (row.flags & kScratch) != 0 && names.ok() && !names->empty() && !HasOwn(path, kBackupMark);
    const Status tidied = Walk(ContentsOf(directory, row), row.shape, removes);
    if (!tidied.ok()) log::warn("{}: {}", row.writer, tidied.message());
  }
}

}  // namespace metastore::engine

#include "features/backup/cli/check_backup.h"

#include <algorithm>
#include <set>
#include <string>

#include "features/backup/node/log_cursor.h"
#include "features/backup/node/repository.h"

namespace metastore::backup {
namespace {

using engine::Findings;

// Damage is a finding. Any other error ends the check.
Status Note(const std::string& kind, const Status& status, Findings* findings) {
  if (status.code() != Code::kCorruption) return status;
  findings->Add(kind, status.message());
  return Status::Ok();
}

// Lowers *oldest to the index of the oldest backup.
Status CheckStoredBackups(const Catalog& catalog, raft::Index* oldest, Findings* findings) {
  std::set<std::string> seen;
  for (const std::string& path : catalog.manifests) {
    const Result<Backup> backup = OpenStoredBackup(path);
    RETURN_IF_ERROR(Note("backup", backup.status(), findings));
    if (!backup.ok()) continue;
    *oldest = std::min(*oldest, backup->manifest.index);
    for (const Manifest::File& file : backup->manifest.files) {
      if (!seen.insert(ParentOf(path) + StoredName(file)).second) continue;
      RETURN_IF_ERROR(Note("backup", VerifyFile(*backup, file), findings));
    }
  }
  return Status::Ok();
}

Status CheckSegments(const Catalog& catalog, raft::Index covered, Findings* findings) {
  for (const Segment& segment : catalog.segments) {
    if (segment.first - 1 > covered) {
      findings->Add("log", GapError(covered + 1, segment.first - 1).message());
    }
    covered = std::max(covered, segment.last);
    RETURN_IF_ERROR(Note("log", VerifySegment(segment, catalog.cluster_key).status(), findings));
  }
  return Status::Ok();
}

Status CheckRestore(const Catalog& catalog, const CheckBackupOptions& options,
                    const replica::PrintLine& print, const replica::PrintLine& progress,
                    Findings* findings) {
  const Result<TemporaryDirectory> scratch = TemporaryDirectory::Create("");
  if (!scratch.ok()) return scratch.status();
  const Result<Rebuilt> rebuilt = Rebuild(catalog, options.source, scratch->path());
  if (rebuilt.code() == Code::kNoSpace) {
    return {Code::kNoSpace, rebuilt.status().message() + "; set TMPDIR or use --checksums-only"};
  }
  if (!rebuilt.ok()) return rebuilt.status();
  print(rebuilt->summary);
  const int result =
      replica::CheckDataDirectory({scratch->path(), options.findings_per_kind}, print, progress);
  if (result == replica::kCheckNotDone) return Status::IoError("cannot check the restored state");
  if (result == replica::kCheckDamaged) findings->Add("state", "the restored state is damaged");
  return Status::Ok();
}

Status CheckAll(const CheckBackupOptions& options, const replica::PrintLine& print,
                const replica::PrintLine& progress, Findings* findings) {
  const Result<Catalog> catalog = Catalog::Open(options.source.from, options.source.until);
  if (!catalog.ok()) return catalog.status();
  if (!catalog->choice.empty()) print(catalog->choice);
  const std::optional<Backup>& named = catalog->named_backup;
  if (!named && catalog->manifests.empty()) findings->Add("backup", "there is a log but no backup");
  raft::Index oldest = named ? named->manifest.index : UINT64_MAX;
  RETURN_IF_ERROR(CheckStoredBackups(*catalog, &oldest, findings));
  RETURN_IF_ERROR(CheckSegments(*catalog, oldest, findings));
  if (options.checksums_only || findings->total() > 0) return named ? Verify(*named) : Status::Ok();
  return CheckRestore(*catalog, options, print, progress, findings);
}

}  // namespace

int CheckBackup(const CheckBackupOptions& options, const replica::PrintLine& print,
                const replica::PrintLine& progress) {
  Findings findings(options.findings_per_kind, print);
  const Status status = Note("backup", CheckAll(options, print, progress, &findings), &findings);
  findings.Finish();
  if (!status.ok()) {
    print("metaStore check: " + status.message());
    return replica::kCheckNotDone;
  }
  const uint64_t total = findings.total();
  print(options.source.from.front() + ": " +
        (total == 0 ? "clean" : std::to_string(total) + " findings"));
  return total == 0 ? replica::kCheckClean : replica::kCheckDamaged;
}

}  // namespace metastore::backup

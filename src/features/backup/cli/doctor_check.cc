#include <fmt/format.h>

#include <algorithm>

#include "features/backup/cli/tools.h"

namespace metastore::backup {
namespace {

constexpr int64_t kMaxUploadAgeS = 2 * 86400;

doctor::Verdict CheckBackupDisk(const std::vector<doctor::Node>& nodes) {
  doctor::Verdict verdict = {"backup disk", "no backup is only on the file system of its data"};
  for (const doctor::Node& node : nodes) {
    if (node.Number("backup_on_data_disk") == 0) continue;
    const bool was_uploaded = node.fields.contains("backup_upload_age_s");
    const int64_t age_s = node.Number("backup_upload_age_s");
    if (was_uploaded && age_s <= kMaxUploadAgeS) continue;
    Report(node,
           "backup-dir is on the file system of data-dir" +
               (was_uploaded ? fmt::format(", and was last uploaded {} h ago", age_s / 3600) : ""),
           "One disk failure would destroy both. Move backup-dir to another volume, or run "
           "upload.sh at least daily.",
           &verdict);
  }
  return verdict;
}

}  // namespace

void JudgeBackups(const std::vector<doctor::Node>& nodes, std::vector<doctor::Verdict>* verdicts) {
  constexpr int64_t kMaxBackupAgeIntervals = 2;
  doctor::Verdict verdict = {"backups"};
  int64_t newest_s = INT64_MAX;
  std::string verified;  // of the newest
  size_t scheduled = 0;
  bool has_last_move = false;
  for (const doctor::Node& node : nodes) {
    if (node.Option("backup-dir").empty()) continue;
    ++scheduled;
    const int64_t age_s = node.Number("backup_age_s");
    const bool has_backup = node.fields.contains("backup_age_s");
    if (has_backup && age_s < newest_s) {
      newest_s = age_s;
      verified = node.fields.contains("backup_verified_age_s")
                     ? fmt::format("was verified {} s ago", node.Number("backup_verified_age_s"))
                     : "is not verified yet";
    }
    if (has_backup && node.Number("backup_precedes_move") == 0) has_last_move = true;
    if (has_backup && age_s / kMaxBackupAgeIntervals <= NumericOption(node, "backup-interval")) {
      continue;
    }
    Report(node, has_backup ? fmt::format("its last backup is {} s old", age_s) : "no backup yet",
           "Check that backup-dir is writable and has free space; the node's log has the cause. "
           "If backups take longer than backup-interval, raise that or backup-rate.",
           &verdict);
  }
  if (scheduled < std::min<size_t>(2, nodes.size())) {
    verdict.findings.push_back(
        {scheduled == 0 ? "no node takes scheduled backups" : "only one node takes backups",
         "Set backup-dir on at least two nodes, and restart them one at a time."});
  }
  if (newest_s != INT64_MAX && !has_last_move) {
    verdict.findings.push_back(
        {"the shard has no backup since its last slot move",
         "Its nodes take one when no move is pending. Wait for that, or run metaStore shard "
         "cancel; metaStore backup saves all shards meanwhile."});
  }
  verdict.measured = fmt::format("the newest is {} s old, and {}", newest_s, verified);
  verdicts->push_back(std::move(verdict));
  if (scheduled > 0) verdicts->push_back(CheckBackupDisk(nodes));
}

}  // namespace metastore::backup

#include <fmt/core.h>

#include <algorithm>

#include "features/backup/cli/tools.h"

namespace metastore::backup {

void JudgeBackups(const std::vector<doctor::Node>& nodes, std::vector<doctor::Verdict>* verdicts) {
  constexpr int64_t kMaxBackupAgeIntervals = 2;
  doctor::Verdict verdict = {"backups"};
  int64_t newest_s = INT64_MAX;
  size_t scheduled = 0;
  for (const doctor::Node& node : nodes) {
    if (node.Option("backup-dir").empty()) continue;
    ++scheduled;
    const int64_t age_s = node.Number("backup_age_s");
    const bool has_backup = node.fields.contains("backup_age_s");
    if (has_backup) newest_s = std::min(newest_s, age_s);
    if (has_backup && age_s / kMaxBackupAgeIntervals <= NumericOption(node, "backup-interval")) {
      continue;
    }
    Report(node, has_backup ? fmt::format("its last backup is {} s old", age_s) : "no backup yet",
           "Check that backup-dir is writable and has free space; the node's log has the cause.",
           &verdict);
  }
  if (scheduled < std::min<size_t>(2, nodes.size())) {
    verdict.findings.push_back(
        {scheduled == 0 ? "no node takes scheduled backups" : "only one node takes backups",
         "Set backup-dir on at least two nodes, and restart them one at a time."});
  }
  verdict.measured = fmt::format("the newest is {} s old", newest_s);
  verdicts->push_back(std::move(verdict));
}

}  // namespace metastore::backup

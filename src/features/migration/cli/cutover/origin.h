// Origin: what the cluster remembers of the servers that it has taken over from. A fence does not
// prove that a server has taken no writes: a replica that missed a rollback brings its fence back,
// on top of newer data. Nothing overwrites the source without a proof from this file.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "features/migration/cli/cutover/procedure.h"
#include "features/migration/cli/cutover/target.h"

namespace metastore::migration {

struct Origin {
  // For the moment before the source is fenced.
  static Origin Of(const Deployment& source, const TargetState& cluster);
  // Nothing if the cluster has no record, runs an older version, or does not let this user read it.
  static Result<std::optional<Origin>> Read(Target* cluster);
  Status Write(Target* cluster) const;

  // Whether the masters are the processes that were fenced for this very cluster, and have not
  // followed another server or counted a write since.
  bool HasSameMasters(const Deployment& source, const TargetState& cluster) const;
  // Sets `writes`, unless a master refuses to report them. The source must be fenced. With
  // `before_copy`, the commands that a rollback copies with are left out.
  void CountWrites(const Deployment& source, bool before_copy);
  // Reads all data of the source, which must be fenced.
  Status Summarize(const Deployment& source);
  // For a source whose data is no longer that of the cutover.
  void DropProofs() { masters = summary = writes = ""; }

  FenceTag fence = 0;
  bool was_rolled_back = false;
  std::string masters;  // lines of the cluster's identity, a run ID and a replication ID
  std::string summary;  // of the fenced data (compare/summary.h); may be empty
  std::string servers;  // the addresses that were fenced, separated by spaces
  std::string writes;   // how many the masters have run (write_counts.h); may be empty
};

// Whether the fenced source provably has only data from the cutover or from the cluster.
Result<bool> IsUnwritten(const Deployment& source, const TargetState& cluster,
                         const std::optional<Origin>& origin);

// For a source without that proof: fails, and prints what would be lost, unless the cluster has all
// of its data or the user has consented.
Status CheckNothingIsLost(const CutoverOptions& options, const Deployment& source);

}  // namespace metastore::migration

// The time in which a rollback keeps the cluster read-only. Another run may open the source
// meanwhile, so a run that fails cannot simply let the cluster take writes again.
#pragma once

#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "features/migration/cli/cutover/deployment.h"

namespace metastore::migration {

class RollbackPause {
 public:
  RollbackPause(const Deployment& source, Members cluster)
      : source_(source), cluster_(std::move(cluster)) {}

  // Remembers the node's standbys, if the source is one of them.
  Status NoteLinks(Remote* standby, Remote* node);
  // Starts the clock. Returns when the work must end, so that Cancel can end within `max_pause`.
  Members::Deadline Limit(std::chrono::milliseconds max_pause);

  Status Begin(Remote* node);
  // Fails if another client has let the cluster take writes again.
  Status Confirm() const;
  // Lets the cluster take writes, unless the source is open, and prints the result.
  void Cancel() const;

 private:
  // Nothing if the source does not answer.
  std::optional<bool> IsSourceOpen(Members::Deadline deadline) const;
  bool HasLinks(Members::Deadline deadline) const;
  void Reopen() const;

  const Deployment& source_;
  const Members cluster_;
  std::set<std::string> links_;
  Members::Deadline deadline_ = Members::Deadline::max();
  std::chrono::milliseconds reserve_{0};
  bool is_unanswered_ = false;  // the request to stop the writes
};

}  // namespace metastore::migration

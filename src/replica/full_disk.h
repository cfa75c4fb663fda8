// The one failure of a flush or compaction that a node survives.
#pragma once

#include "base/check.h"
#include "base/log.h"
#include "base/status.h"

namespace metastore::replica {

// For the result of a flush or compaction. True: it succeeded. False: the disk is full, so try
// again later. Any other failure stops the node.
inline bool SurviveIfFull(const Status& status) {
  if (status.ok()) return true;
  CHECK_MSG(status.code() == Code::kNoSpace || status.code() == Code::kBusy, status.message());
  log::warn("{}", status.message());
  return false;
}

}  // namespace metastore::replica

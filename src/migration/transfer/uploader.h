// Uploader: sends chunks to a group with IMPORT. Chunks are numbered, so after a lost connection or
// an unknown outcome it sends the unacknowledged ones again, and each is applied once.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "base/status.h"
#include "client/members.h"
#include "types/core/loads.h"

namespace metastore::transfer {

class Uploader {
 public:
  Uploader(client::Members members, bool replace);
  // Ends the import, which discards an incomplete key. If that fails, the cluster does it later.
  ~Uploader();
  Uploader(const Uploader&) = delete;
  Uploader& operator=(const Uploader&) = delete;

  // Fails at once if the node is unreachable, or would refuse this user's import.
  Status Probe();
  // Fails unless all members support the version, which `what` needs.
  Status RequireMachineVersion(uint8_t version, const std::string& what);
  Status Begin(int highest_db);
  Status Add(std::string chunk);
  // Waits until all chunks are applied.
  Status Finish() { return WaitUntilAtMost(0); }
  // As of the last acknowledged chunk.
  const types::Load& totals() const { return totals_; }

 private:
  Status Connect();
  Status Retry(const std::function<Status()>& attempt);
  Status WaitUntilAtMost(size_t chunks);
  Status AwaitOldest();

  client::Members members_;
  const bool replace_;
  const std::string id_;
  std::unique_ptr<client::Client> client_;
  bool begun_ = false;
  std::deque<std::string> unacknowledged_;
  size_t unacknowledged_bytes_ = 0;
  size_t sent_ = 0;    // of those, on this connection
  size_t window_ = 1;  // how many may be in flight
  size_t max_window_;
  types::Load totals_;
};

}  // namespace metastore::transfer

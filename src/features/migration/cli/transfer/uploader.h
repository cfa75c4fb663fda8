// Uploader: sends chunks to a group with IMPORT. Chunks are numbered, so after a lost connection or
// an unknown outcome it sends the unacknowledged ones again, and each is applied once.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/resend_window.h"
#include "base/status.h"
#include "client/remote.h"
#include "types/core/loads.h"

namespace metastore::migration {

class Uploader final : private ResendWindow {
 public:
  Uploader(client::Remote group, bool replace);
  // Ends the import, which discards an incomplete key. If that fails, the cluster does it later.
  ~Uploader();
  Uploader(const Uploader&) = delete;
  Uploader& operator=(const Uploader&) = delete;

  // Fails at once if the node is unreachable, or would refuse this user's import.
  Status Probe();
  Status Begin(int highest_db);
  Status Add(std::string chunk);
  // Waits until all chunks are applied.
  Status Finish() { return Drain(); }
  // As of the last acknowledged chunk.
  const types::Load& totals() const { return totals_; }

 private:
  Status Retry(const std::function<Status(client::Client*)>& attempt);
  void Transmit(const Message& chunk) override;
  Result<uint64_t> Receive(const Message& oldest) override;
  Status Recover(const Status& failure, bool has_advanced, bool was_stalled) override;

  client::Remote group_;
  const bool replace_;
  const std::string id_;
  bool begun_ = false;
  uint64_t added_ = 0;
  int64_t failing_since_ns_ = 0;
  Status connected_;  // the outcome of the last attempt
  size_t max_window_;
  types::Load totals_;
};

}  // namespace metastore::migration

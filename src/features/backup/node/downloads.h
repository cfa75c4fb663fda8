// Downloads: the archives that clients are fetching with ARCHIVE. The client pulls each piece, so a
// slow one holds no memory here, and no I/O thread waits for a disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/mailbox.h"
#include "features/backup/node/archive.h"
#include "features/backup/node/job.h"
#include "features/backup/node/node.h"

namespace metastore::backup {

inline constexpr size_t kMaxDownloads = 4;
// A download keeps deleted data on disk, so it is dropped after this long without a request.
inline constexpr int64_t kDownloadIdleNs = 600'000'000'000;

class Downloads {
 public:
  // Identifies a download, and expires when its client disconnects.
  using Owner = std::weak_ptr<const void>;
  // Gets the next piece of the archive, which is empty at the end, or an error reply.
  using Done = std::function<void(const Result<std::string>& piece)>;

  Downloads(const Node* node, Job* job) : node_(node), job_(job) {}

  // Any thread. `done` runs on the job's thread. A client has one call in flight at most.
  void Begin(const Owner& owner, const Done& done);
  void Continue(const Owner& owner, const Done& done);
  size_t size() const { return size_; }
  // Makes Run return once the queued calls are answered.
  void Close() { inbox_.Close(); }

  // The job's thread.
  void Run();

 private:
  struct Download {
    std::unique_ptr<ArchiveWriter> writer;
    int64_t used_ns = 0;
  };

  Result<std::string> Open(const Owner& owner, int64_t taken_ms);
  Result<std::string> Read(const Owner& owner);
  void DropAbandoned();

  const Node* const node_;
  Job* const job_;
  Mailbox<std::function<void()>> inbox_;
  std::map<Owner, Download, std::owner_less<>> downloads_;  // the job's thread
  std::atomic<size_t> size_{0};
};

}  // namespace metastore::backup

// Sequential file I/O for backups and dumps. No failure here stops the process: the destination may
// break while the node is healthy. Each object belongs to one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"

namespace metastore {

inline constexpr size_t kChunkBytes = 256 << 10;
// Ends the name of a file that is still being written.
inline constexpr std::string_view kTemporarySuffix = ".tmp";
// Begins the name of a TemporaryDirectory.
inline constexpr char kTemporaryPrefix[] = "metastore-";

// Returns the next bytes, which stay valid until the next call. Empty: the end.
using ByteSource = std::function<Result<std::string_view>()>;
using ByteSink = std::function<Status(std::string_view bytes)>;

// Reads in pieces of at most kChunkBytes. The path "-" is standard input.
Result<ByteSource> OpenInput(const std::string& path);
Status Copy(const ByteSource& source, const ByteSink& sink);

// For subcommands: the first SIGINT or SIGTERM makes all further reads fail, so that the usual
// error path removes partial output. A second one ends the process.
void FailReadsOnInterrupt();
bool WasInterrupted();
// For a process that takes those signals itself.
void SetInterrupted();

// A file that gets its name only when it is complete and durable. Only its owner can read it.
class OutputFile {
 public:
  OutputFile() = default;
  // Removes the file unless it was committed.
  ~OutputFile();
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  // The path "-" is standard output. That, a pipe or a device is written directly.
  Status Open(const std::string& path);
  Status Write(std::string_view bytes);
  Status Commit() { return CommitAs(path_); }
  // `path` is in the directory that was given to Open.
  Status CommitAs(const std::string& path);
  uint64_t size() const { return size_; }

 private:
  int fd_ = -1;
  bool is_regular_ = false;
  std::string path_;
  std::string temporary_;
  uint64_t size_ = 0;
  uint64_t written_back_bytes_ = 0;
};

// A private directory that is removed with the object.
class TemporaryDirectory {
 public:
  // An empty `parent` is $TMPDIR, or /tmp.
  static Result<TemporaryDirectory> Create(const std::string& parent);
  TemporaryDirectory(TemporaryDirectory&& other) noexcept : path_(std::exchange(other.path_, {})) {}
  ~TemporaryDirectory();
  const std::string& path() const { return path_; }

 private:
  explicit TemporaryDirectory(std::string path) : path_(std::move(path)) {}
  std::string path_;
};

bool Exists(const std::string& path);
bool IsDirectory(const std::string& path);
std::string ParentOf(const std::string& path);

}  // namespace metastore

// ReadGroup: reads that one View serves, in their order. Their arguments are copied behind each
// other, because the input buffers go on. Owning loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "commands/core/command_spec.h"
#include "server/session/queued_read.h"
#include "server/session/session.h"

namespace metastore::server {

class ReadGroup {
 public:
  // `now_ns`: the group begins with its first read.
  void Add(QueuedRead&& read, commands::Args args, int64_t now_ns) {
    if (reads_.empty()) start_ns_ = now_ns;
    const size_t first_arg = ends_.size();
    for (std::string_view arg : args) {
      bytes_.append(arg);
      ends_.push_back(bytes_.size());
    }
    // In place: an Entry that is made first and moved here costs a stall of the processor.
    Entry& entry = reads_.emplace_back();
    if (read.transaction() != nullptr) transaction_bytes_ += read.transaction()->bytes();
    entry.read = std::move(read);
    entry.argc = args.size();
    entry.first_arg = first_arg;
  }
  void Add(ReadGroup&& other, int64_t now_ns);

  bool empty() const { return reads_.empty(); }
  size_t size() const { return reads_.size(); }
  QueuedRead& at(size_t i) { return reads_[i].read; }
  const QueuedRead& at(size_t i) const { return reads_[i].read; }
  // Of that read. They live as long as nothing is added.
  void GetArgs(size_t i, std::vector<std::string_view>* args) const {
    const size_t* end = &ends_[reads_[i].first_arg];
    size_t begin = reads_[i].first_arg == 0 ? 0 : end[-1];
    args->resize(reads_[i].argc);
    for (std::string_view& arg : *args) {
      arg = {bytes_.data() + begin, *end - begin};
      begin = *end++;
    }
  }

  int64_t start_ns() const { return start_ns_; }
  // What its reads count for as commands under way.
  uint64_t counted_bytes() const {
    return bytes_.size() + transaction_bytes_ + reads_.size() * kCommandOverheadBytes;
  }

  // Forgets the reads from that one on, which must still have their transactions.
  void Truncate(size_t size);
  // Forgets the reads and keeps the memory.
  void Clear();
  size_t memory() const { return bytes_.capacity(); }

 private:
  struct Entry {
    QueuedRead read;
    size_t argc;
    size_t first_arg;  // in ends_
  };

  int64_t start_ns_ = 0;
  size_t transaction_bytes_ = 0;
  std::vector<Entry> reads_;
  std::string bytes_;
  std::vector<size_t> ends_;  // where each argument ends in bytes_
};

}  // namespace metastore::server

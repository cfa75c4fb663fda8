#include "server/dispatch/read_group.h"

namespace metastore::server {

void ReadGroup::Add(ReadGroup&& other, int64_t now_ns) {
  if (reads_.empty()) start_ns_ = now_ns;
  const size_t bytes = bytes_.size();
  const size_t args = ends_.size();
  bytes_ += other.bytes_;
  transaction_bytes_ += other.transaction_bytes_;
  for (size_t end : other.ends_) ends_.push_back(bytes + end);
  for (Entry& entry : other.reads_)
    reads_.push_back({std::move(entry.read), entry.argc, args + entry.first_arg});
}

void ReadGroup::Truncate(size_t size) {
  for (; reads_.size() > size; reads_.pop_back()) {
    const Entry& last = reads_.back();
    if (last.read.transaction() != nullptr) transaction_bytes_ -= last.read.transaction()->bytes();
    ends_.resize(last.first_arg);
  }
  bytes_.resize(ends_.empty() ? 0 : ends_.back());
}

void ReadGroup::Clear() {
  reads_.clear();
  bytes_.clear();
  ends_.clear();
  transaction_bytes_ = 0;
}

}  // namespace metastore::server

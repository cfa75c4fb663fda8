#include "replica/open_requests.h"

#include <algorithm>

namespace metastore::replica {

bool OpenRequests::Open(const Request& request) {
  MutexLock lock(mutex_);
  if (overdue_ >= max_overdue_) return false;
  requests_.push_back(request);
  return true;
}

bool OpenRequests::Close(Lane lane, uint64_t ticket) {
  MutexLock lock(mutex_);
  // Answers come nearly in order, so the search is short.
  const auto found = std::find_if(requests_.begin(), requests_.end(), [&](const Request& request) {
    return request.lane == lane && request.ticket == ticket;
  });
  if (found == requests_.end()) return true;
  const bool overdue = static_cast<size_t>(found - requests_.begin()) < overdue_;
  if (overdue) --overdue_;
  requests_.erase(found);
  return !overdue;
}

std::vector<OpenRequests::Request> OpenRequests::Expire(int64_t began_ns) {
  MutexLock lock(mutex_);
  std::vector<Request> expired;
  while (overdue_ < requests_.size() && requests_[overdue_].began_ns <= began_ns) {
    expired.push_back(requests_[overdue_++]);
  }
  return expired;
}

}  // namespace metastore::replica

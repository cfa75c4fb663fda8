#include "client/members.h"

namespace metastore::client {

Members::Members(std::vector<Endpoint> endpoints) : endpoints_(std::move(endpoints)) {
  CHECK(!endpoints_.empty());
}

Result<std::unique_ptr<Client>> Members::Connect(const Cancelled& cancelled) {
  for (size_t tried = 1;; ++tried) {
    current_ = std::exchange(next_, (next_ + 1) % endpoints_.size());
    auto connected = Client::Connect(current(), cancelled);
    if (connected.code() != Code::kIoError || tried == endpoints_.size()) return connected;
  }
}

void Members::set_timeout_ms(int64_t timeout_ms) {
  for (Endpoint& endpoint : endpoints_) endpoint.timeout_ms = timeout_ms;
}

}  // namespace metastore::client

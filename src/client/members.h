// Members: the addresses of servers that can stand in for each other, such as the nodes of a shard.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "client/client.h"

namespace metastore::client {

class Members {
 public:
  Members(Endpoint only) : endpoints_{std::move(only)} {}  // NOLINT: one server is the usual case
  // In the order of preference. There must be at least one.
  explicit Members(std::vector<Endpoint> endpoints);

  // Tries each at most once. It starts after the one that it used last, because a caller that
  // connects again has usually lost that server.
  Result<std::unique_ptr<Client>> Connect(const Cancelled& cancelled = nullptr);
  // Makes Connect start with the same server, after a connection that was closed on purpose.
  void PreferCurrent() { next_ = current_; }

  // The one that was tried last, or else the first.
  const Endpoint& current() const { return endpoints_[current_]; }
  void set_timeout_ms(int64_t timeout_ms);

 private:
  std::vector<Endpoint> endpoints_;
  size_t current_ = 0;
  size_t next_ = 0;
};

}  // namespace metastore::client

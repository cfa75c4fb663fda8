// A session that is closed through its Dispatcher when it goes out of scope, as a connection's is.
// Commands that are still in flight refer to it until then.
#pragma once

#include <memory>
#include <utility>

#include "server/dispatch/dispatcher.h"

namespace metastore::server {

class OpenSession : public std::unique_ptr<Session> {
 public:
  OpenSession() = default;
  // *dispatcher outlives the object.
  explicit OpenSession(const std::unique_ptr<Dispatcher>* dispatcher) : dispatcher_(dispatcher) {
    Server& server = (*dispatcher)->server();
    reset(new Session(server.clients().NextId(), SessionKind::kResp, server.clock().WallMs()));
    server.clients().Add(get(), nullptr);
  }
  OpenSession(OpenSession&& other) noexcept = default;
  OpenSession& operator=(OpenSession&& other) noexcept {
    const OpenSession replaced(std::move(*this));
    dispatcher_ = other.dispatcher_;
    swap(other);
    return *this;
  }
  ~OpenSession() {
    if (get() != nullptr) (*dispatcher_)->Close(std::unique_ptr<Session>(release()));
  }

 private:
  const std::unique_ptr<Dispatcher>* dispatcher_ = nullptr;
};

}  // namespace metastore::server

// OpenTransactions: what the clients of an io loop have queued and watch, until EXEC or the end of
// it. What all of them hold counts in maxmemory-clients. Owning loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "server/session/session.h"

namespace metastore::server {

// What one may hold.
inline constexpr size_t kMaxTransactionBytes = size_t{512} << 20;

inline constexpr std::string_view kTransactionTooLargeError =
    "ERR the commands and watched keys of this transaction take more than 512 MB";

class OpenTransactions {
 public:
  static bool IsOpen(const Session& session) {
    return session.transaction != nullptr && session.transaction->open();
  }
  // Whether the session's transaction may take that many bytes more.
  static bool Fits(const Session& session, size_t bytes);
  void Watch(Session* session, std::vector<replica::WatchedKey> keys);
  // To be said when a command may have changed the session's transaction.
  void Changed(Session* session);
  // The session has none any more.
  std::unique_ptr<Transaction> Take(Session* session);
  void End(Session* session) { Take(session); }
};

}  // namespace metastore::server

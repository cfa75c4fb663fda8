#include "server/session/open_transactions.h"

#include <utility>

namespace metastore::server {

bool OpenTransactions::Fits(const Session& session, size_t bytes) {
  const size_t held = session.transaction == nullptr ? 0 : session.transaction->bytes();
  return held + bytes <= kMaxTransactionBytes;
}

void OpenTransactions::Watch(Session* session, std::vector<replica::WatchedKey> keys) {
  if (session->transaction == nullptr) session->transaction = std::make_unique<Transaction>();
  session->transaction->Watch(std::move(keys));
  Changed(session);
}

void OpenTransactions::Changed(Session* session) {
  const Transaction* transaction = session->transaction.get();
  session->usage.transaction_bytes = transaction == nullptr ? 0 : transaction->bytes();
  session->usage.watched_keys = transaction == nullptr ? 0 : transaction->watched().size();
  session->usage.queued_commands =
      IsOpen(*session) ? static_cast<int64_t>(transaction->size()) : -1;
}

std::unique_ptr<Transaction> OpenTransactions::Take(Session* session) {
  std::unique_ptr<Transaction> transaction = std::move(session->transaction);
  Changed(session);
  return transaction;
}

}  // namespace metastore::server

#include "server/node/clients.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "base/check.h"
#include "commands/core/command_table.h"

namespace metastore::server {

std::string_view TypeOf(const Session& session) {
  return session.listening.subscriptions() > 0 ? "pubsub" : "normal";
}

std::string FlagsOf(const Session& session) {
  std::string flags;
  if (session.listening.monitor) flags += 'O';
  if (session.listening.subscriptions() > 0) flags += 'P';
  if (session.listening.tracking) flags += 't';
  if (session.listening.tracking_broken) flags += 'R';
  if (session.listening.tracking_bcast) flags += 'B';
  if (session.is_closing()) flags += 'c';
  if (session.identity.by_unix_socket) flags += 'U';
  if (session.readonly) flags += 'r';
  if (session.usage.blocked) flags += 'b';
  if (session.usage.queued_commands >= 0) flags += 'x';
  if (session.no_evict) flags += 'e';
  if (session.no_touch) flags += 'T';
  return flags.empty() ? "N" : flags;
}

std::string FormatClient(const Session& session, int64_t now_ms) {
  const auto seconds_since = [now_ms](int64_t ms) {
    return std::max<int64_t>(0, now_ms - ms) / 1000;
  };
  const uint64_t query_bytes = session.usage.query_bytes;
  const uint64_t query_capacity = std::max(query_bytes, session.usage.query_capacity.get());
  const Command* last = session.usage.last_command;
  return fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} "
      "multi={} watch={} qbuf={} qbuf-free={} argv-mem={} multi-mem={} rbs=0 rbp=0 obl={} oll={} "
      "omem={} tot-mem={} events=r cmd={} user={} redir={} resp={} lib-name={} lib-ver={} "
      "tot-net-in={} tot-net-out={} tot-cmds={} capa={}",
      session.id(), session.identity.peer_address, session.identity.local_address,
      session.identity.fd, session.identity.name, seconds_since(session.usage.created_ms),
      seconds_since(session.usage.last_command_ms), FlagsOf(session), session.db.get(),
      session.listening.channels.get(), session.listening.patterns.get(),
      session.listening.shard_channels.get(), session.usage.queued_commands.get(),
      session.usage.watched_keys.get(), query_bytes, query_capacity - query_bytes,
      session.usage.argument_bytes.get(), session.usage.transaction_bytes.get(),
      session.usage.output_bytes.get(), session.usage.outstanding_count.get(),
      session.usage.output_memory.get(), session.total_memory(),
      last == nullptr ? "NULL" : last->full_name, session.identity.user_name,
      session.listening.redirect.get(), session.protocol.get(), session.identity.lib_name,
      session.identity.lib_version, session.usage.bytes_in.get(), session.usage.bytes_out.get(),
      session.usage.commands.get(), session.capa_redirect ? "r" : "");
}

void ClientRegistry::Add(Session* session, LoopWaker* waker) {
  MutexLock lock(mutex_);
  bool added = clients_.emplace(session->id(), Client{session, waker}).second;
  CHECK(added);
  if (session->kind() == SessionKind::kResp) count_.fetch_add(1, std::memory_order_relaxed);
}

void ClientRegistry::Remove(Session* session) {
  MutexLock lock(mutex_);
  const auto it = clients_.find(session->id());
  if (it == clients_.end()) return;
  CHECK_EQ(it->second.session, session);
  wait_ids_->CancelEarly(session->signals.queued_wait_id.exchange(0));
  clients_.erase(it);
  if (session->kind() == SessionKind::kResp) count_.fetch_sub(1, std::memory_order_relaxed);
}

bool ClientRegistry::Visit(uint64_t id,
                           const std::function<void(Session*, LoopWaker*)>& visit) const {
  MutexLock lock(mutex_);
  const auto it = clients_.find(id);
  if (it == clients_.end()) return false;
  visit(it->second.session, it->second.waker);
  return true;
}

void ClientRegistry::VisitAll(const std::function<void(const Session&)>& visit) const {
  MutexLock lock(mutex_);
  for (const auto& [id, client] : clients_) visit(*client.session);
}

size_t ClientRegistry::Kill(Session* self, const std::function<bool(const Session&)>& chosen) {
  size_t killed = 0;
  // The wakers are called under the lock: a loop takes its clients out of the registry before it
  // ends, so a waker that is found here is alive.
  MutexLock lock(mutex_);
  for (const auto& [id, client] : clients_) {
    if (!chosen(*client.session)) continue;
    ++killed;
    if (client.session == self) {
      self->Dismiss(kKilledCause);
      continue;
    }
    client.session->signals.kill_requested.store(true, std::memory_order_relaxed);
    Interrupt(client);
  }
  return killed;
}

bool ClientRegistry::Unblock(uint64_t id, bool with_error) {
  MutexLock lock(mutex_);
  const auto found = clients_.find(id);
  if (found == clients_.end() || !found->second.session->usage.blocked) return false;
  const Waiter::End end = with_error ? Waiter::End::kError : Waiter::End::kTimeout;
  found->second.session->signals.unblock_requested.store(static_cast<uint8_t>(end));
  Interrupt(found->second);
  return true;
}

void ClientRegistry::CancelWaitsBefore(uint64_t absences) {
  MutexLock lock(mutex_);
  for (const auto& [id, client] : clients_) {
    if (!client.session->pipeline.Predates(absences)) continue;
    wait_ids_->CancelEarly(client.session->signals.queued_wait_id.exchange(0));
  }
}

// The loop is woken first, or it could see the wait end without a reason and queue it again.
void ClientRegistry::Interrupt(const Client& client) {
  const uint64_t wait_id = client.session->signals.queued_wait_id.exchange(0);
  if (client.waker != nullptr) client.waker->WakeForKill(client.session->id());
  wait_ids_->CancelEarly(wait_id);
}

// The client chooses the length of these texts, so they count as its memory.
static void SetCounted(Session* session, std::string* field, std::string_view text) {
  session->usage.standing_bytes.Add(text.size() - field->size());
  std::string(text).swap(*field);
}

void ClientRegistry::SetName(Session* session, std::string_view name) {
  MutexLock lock(mutex_);
  SetCounted(session, &session->identity.name, name);
}
void ClientRegistry::SetUser(Session* session, std::string_view name) {
  MutexLock lock(mutex_);
  session->identity.user_name = name;
}
void ClientRegistry::SetLibName(Session* session, std::string_view name) {
  MutexLock lock(mutex_);
  SetCounted(session, &session->identity.lib_name, name);
}
void ClientRegistry::SetLibVersion(Session* session, std::string_view version) {
  MutexLock lock(mutex_);
  SetCounted(session, &session->identity.lib_version, version);
}

}  // namespace metastore::server

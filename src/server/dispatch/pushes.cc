#include "server/dispatch/pushes.h"

#include "base/coding.h"
#include "base/queue_bytes.h"

namespace metastore::server {

void Pushes::Deliver(Session* session, const Push& push) {
  if (session->protocol == 3) {
    PushTo(session, push.resp3);
  } else if (session->listening.subscriptions() > 0 || session->listening.monitor ||
             push.is_stream) {
    PushTo(session, push.resp2);
  }
}

void Pushes::PushMessage(Session* session, const engine::Origin& origin,
                         const std::shared_ptr<const std::string>& bytes) {
  if (OriginOf(origin) == session) PushesFollow(origin);
  PushTo(session, bytes);
}

void Pushes::Show(const Session& session, int db, const Command& command, commands::Args args,
                  int64_t now_ms) {
  std::string client = session.identity.peer_address;
  if (session.identity.by_unix_socket) client = "unix:" + client.substr(0, client.rfind(':'));
  ShowLine(MonitorLine(now_ms, db, client, command, args));
}

void Pushes::ShowCall(const engine::Event& call, const Session* caller) {
  std::vector<std::string_view> args;
  for (std::string_view rest = call.message; !rest.empty();) {
    CHECK(TakeBytes(&rest, &args.emplace_back()));
  }
  const Command& command = *server_->commands().Find(args[0]);
  if (caller != nullptr) server_->audit().Ran(AuditLog::Actor::Of(*caller), call.db, command, args);
  ShowLine(MonitorLine(server_->clock().WallMs(), call.db, "lua", command, args));
}

size_t Pushes::Handle(const engine::Event& event) {
  if (event.kind != engine::EventKind::kCall || batches_->Find(event.origin) == nullptr) return 0;
  ShowCall(event, OriginOf(event.origin));
  return event.message.size();
}

void Pushes::ShowLine(const std::string& line) {
  if (line.empty()) return;
  const auto bytes = std::make_shared<const std::string>(line);
  for (uint64_t id : server_->monitors().Sessions()) SendTo(id, {bytes, bytes});
}

Session* Pushes::OriginOf(const engine::Origin& origin) {
  const Batches::Target* target = batches_->Find(origin);
  return target == nullptr ? nullptr : target->session;
}

bool Pushes::IsTracked(const engine::Origin& origin) {
  Batches::Target* target = batches_->Find(origin);
  return target != nullptr && target->track;
}

void Pushes::PushesFollow(const engine::Origin& origin) {
  const Batches::Target& target = *batches_->Find(origin);
  target.session->replies.PushesFollow(target.slot.number());
}

void Pushes::PushTo(Session* session, const std::shared_ptr<const std::string>& bytes) {
  if (session->is_closing()) return;
  sessions_->MarkDirty(session);
  if (bytes->size() < OutputBuffer::kShareBytes) return session->replies.Push(*bytes);
  std::weak_ptr<SharedBytes>& last = last_shared_[session->protocol == 3 ? 1 : 0];
  std::shared_ptr<SharedBytes> shared = last.lock();
  if (shared == nullptr || shared->bytes != bytes) {
    last = shared = std::make_shared<SharedBytes>(bytes, shared_bytes_);
  }
  session->replies.Push(*bytes, std::move(shared));
  // One message has a different form for each pattern that it matches.
  if (*shared_bytes_ > NodeMemoryBytes() / 4) sessions_->CountReply(session, *shared_bytes_);
}

bool Pushes::SendTo(uint64_t session_id, const Push& push) {
  return server_->clients().Visit(session_id, [&](Session* session, LoopWaker* waker) {
    if (session->home == sessions_) {
      Deliver(session, push);
    } else if (waker != nullptr) {
      waker->Send(session_id, push);
    }
  });
}

}  // namespace metastore::server

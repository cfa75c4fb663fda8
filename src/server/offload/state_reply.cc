#include "server/offload/state_reply.h"

#include <string>

#include "server/offload/disk_readers.h"
#include "server/offload/disk_task.h"

namespace metastore::server {
namespace {

std::string Encode(const std::function<void(resp::Writer&)>& write, int protocol) {
  std::string bytes;
  resp::Writer writer(&bytes, protocol);
  write(writer);
  return bytes;
}

}  // namespace

LocalContext::Ask AskDiskReader(Server& server, std::function<std::string()> answer) {
  return [readers = &server.disk_readers(), answer = std::move(answer)](
             replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
    readers->Run([=, &replica] { replica.Reply(lane, ticket, answer()); });
  };
}

void ReplyFromState(LocalContext& ctx, resp::Writer& reply,
                    const std::function<void(resp::Writer&)>& write) {
  const int protocol = reply.protocol();
  if (FromMemory([&] { reply.Raw(Encode(write, protocol)); })) return;
  ctx.AnswerLater(AskDiskReader(ctx.server(), [=] { return Encode(write, protocol); }));
  // The reply must not show the client's later writes.
  ctx.session().waits_for = Session::WaitsFor::kLog;
}

}  // namespace metastore::server

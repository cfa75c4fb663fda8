// The means by which a local command, such as INFO, leaves the disk to a disk reader.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "resp/writer.h"
#include "server/dispatch/local_context.h"
#include "server/node/disk_readers.h"
#include "server/offload/disk_task.h"

namespace metastore::server {

// Asks a disk reader for the answer that `answer` returns.
inline LocalContext::Ask AskDiskReader(Server& server, std::function<std::string()> answer) {
  return [readers = &server.disk_readers(), answer = std::move(answer)](
             replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
    readers->Run([=, &replica] { replica.Reply(lane, ticket, answer()); });
  };
}

// If `write` would wait for the disk, it starts again on a disk reader and the client is answered
// later. It must therefore have no effects and own what it uses.
inline void ReplyFromState(LocalContext& ctx, resp::Writer& reply,
                           const std::function<void(resp::Writer&)>& write) {
  const auto encode = [write, protocol = reply.protocol()] {
    std::string bytes;
    resp::Writer writer(&bytes, protocol);
    write(writer);
    return bytes;
  };
  if (FromMemory([&] { reply.Raw(encode()); })) return;
  // The reply must not show the client's later writes.
  ctx.AnswerBeforeNext(AskDiskReader(ctx.server(), encode));
}

// Runs `work` once on a disk reader, and continues the command on its loop with
// `then(ctx, result, reply)`. Both must own what they use.
template <class Work, class Then>
Status AfterDiskWork(LocalContext& ctx, Work work, Then then) {
  const auto result = std::make_shared<std::optional<decltype(work())>>();
  const auto run = [result, work = std::move(work)] {
    result->emplace(work());
    return std::string();
  };
  ctx.AnswerLater(AskDiskReader(ctx.server(), run),
                  [result, then = std::move(then)](LocalContext& later, std::string_view,
                                                   resp::Writer& reply) -> Status {
                    return then(later, std::move(**result), reply);
                  });
  return Status::Ok();
}

}  // namespace metastore::server

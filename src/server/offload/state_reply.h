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

namespace metastore::server {

// If `write` would wait for the disk, it starts again on a disk reader and the client is answered
// later. It must therefore have no effects and own what it uses.
void ReplyFromState(LocalContext& ctx, resp::Writer& reply,
                    const std::function<void(resp::Writer&)>& write);

// Asks a disk reader for the answer that `answer` returns.
LocalContext::Ask AskDiskReader(Server& server, std::function<std::string()> answer);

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

#include "server/commands/client_scope.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <future>
#include <memory>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "commands/run/run_command.h"
#include "config/config.h"
#include "replica/peers/peer_calls.h"
#include "resp/refusal.h"

namespace metastore::server {
namespace {

using replica::PeerCalls;

// No connection has this ID, so it marks the session that stands for a peer's client.
constexpr uint64_t kPeerSessionId = 0;

std::string EncodedError(const Status& status) {
  std::string bytes;
  resp::Writer reply(&bytes, /*protocol=*/2);
  commands::WriteError(status, reply);
  return bytes;
}

// The first line of a reply, without its type.
std::string_view HeadOfReply(std::string_view reply) {
  return reply.substr(1, reply.find('\r') - 1);
}

void AddClientLines(raft::NodeId node, std::string_view bulk, std::string* text) {
  const std::string ending = fmt::format(" node={}\n", node);
  bulk.remove_prefix(bulk.find('\n') + 1);
  // The last two bytes end the bulk string.
  for (size_t end = bulk.find('\n'); end != bulk.npos && end + 1 < bulk.size();
       end = bulk.find('\n')) {
    text->append(bulk.substr(0, end)).append(ending);
    bulk.remove_prefix(end + 1);
  }
}

// An incomplete pause wins, then OK from any node, and then any error. Otherwise counts add up and
// lines are joined.
std::string MergeClientReplies(const PeerCalls::Answers& answers, int protocol) {
  for (const std::string_view start : {"-TRYAGAIN", "+", "-"}) {
    for (const auto& [node, answer] : answers) {
      if (answer.starts_with(start)) return fmt::format("{}{}\r\n", start[0], HeadOfReply(answer));
    }
  }
  int64_t total = 0;
  bool counts = false;
  std::string text;
  for (const auto& [node, answer] : answers) {
    if (answer.starts_with('$')) AddClientLines(node, answer, &text);
    int64_t count = 0;
    if (!answer.starts_with(':') || !ParseInt64(HeadOfReply(answer), &count)) continue;
    counts = true;
    total += count;
  }
  std::string bytes;
  resp::Writer reply(&bytes, protocol);
  if (counts) {
    reply.Integer(total);
  } else {
    reply.Verbatim(text);
  }
  return bytes;
}

const Command* FindPeerCommand(const CommandTable& table, commands::Args args) {
  const Command* command = args.size() < 2 ? nullptr : table.Find(args[0]);
  if (command != nullptr) command = command->FindSubcommand(args[1]);
  const bool allowed = command != nullptr && command->spec->Has(commands::Trait::kReachesPeers) &&
                       commands::ArityFits(*command->spec, args);
  return allowed ? command : nullptr;
}

resp::Refusal IncompletePause() {
  return {resp::Cause::kTryAgain,
          "the pause has begun, but earlier writes are still in flight; repeat the command to wait "
          "for them"};
}

void AfterWrites(Server& server, WriteDrain::Done done) {
  const replica::Intake& intake = server.replica().intake();
  server.write_drain.Request(intake.loops.size(), std::move(done));
  intake.WakeLoops();
}

// A node that answers too late is left out, so this ends before the caller gives up.
Status AwaitWritesForPeer(Server& server) {
  const auto drained = std::make_shared<std::promise<bool>>();
  std::future<bool> future = drained->get_future();
  AfterWrites(server, [drained](bool is_certain) { drained->set_value(is_certain); });
  const std::chrono::nanoseconds patience(PeerCalls::kTimeoutNs * 4 / 5);
  const bool has_ended = future.wait_for(patience) == std::future_status::ready && future.get();
  return has_ended ? Status::Ok() : IncompletePause().ToStatus();
}

}  // namespace

Status RunInClientScope(commands::LocalHandler handler, bool pauses, LocalContext& ctx,
                        commands::Args args, resp::Writer& reply) {
  pauses = pauses && !ctx.replica().intake().loops.empty();
  if (ctx.session().id() == kPeerSessionId) {
    RETURN_IF_ERROR(handler(ctx, args, reply));
    return pauses ? AwaitWritesForPeer(ctx.server()) : Status::Ok();
  }
  // A node that does not know the users yet may have let in a client that the others would refuse.
  const bool is_alone = (ctx.in_transaction() && !pauses) || !ctx.server().knows_users ||
                        ctx.config().settings()->client_scope != "cluster";
  PeerCalls* const calls = is_alone ? nullptr : ctx.replica().peer_calls();
  if (calls == nullptr && !pauses) return handler(ctx, args, reply);
  std::string request;
  for (const std::string_view arg : args) {
    PutBytes(&request, arg.substr(0, PeerCalls::kMaxRequestBytes));
    if (request.size() <= PeerCalls::kMaxRequestBytes) continue;
    return commands::errors::Custom(
        fmt::format("ERR with client-scope cluster, the arguments may have at most {} bytes",
                    PeerCalls::kMaxRequestBytes));
  }
  std::string own;
  resp::Writer own_reply(&own, /*protocol=*/2);
  if (Status status = handler(ctx, args, own_reply); !status.ok()) {
    if (status.message() != kNoSuchClientError) return status;
    own = EncodedError(status);
  }
  // One connection cannot use up the calls with a pipeline.
  ctx.AnswerBeforeNext([calls, request = std::move(request), own = std::move(own), pauses,
                        server = &ctx.server(), self = ctx.replica().Info().id,
                        protocol = reply.protocol()](replica::Replica& replica, replica::Lane lane,
                                                     uint64_t ticket) {
    const auto done = [=, &replica](PeerCalls::Answers answers) {
      answers[self] = own;
      const auto answer = [=, &replica,
                           merged = MergeClientReplies(answers, protocol)](bool is_certain) {
        replica.Reply(lane, ticket, is_certain ? merged : IncompletePause().Reply());
      };
      pauses ? AfterWrites(*server, answer) : answer(true);
    };
    if (calls == nullptr) return done({});
    if (calls->Call(request, done)) return;
    replica.Reply(lane, ticket,
                  resp::Refusal{resp::Cause::kTryAgain,
                                "too many CLIENT commands are waiting for other nodes, so this one "
                                "ran only on this node"}
                      .Reply());
  });
  return Status::Ok();
}

std::string AnswerPeerCall(Server* server, std::string_view request) {
  std::vector<std::string_view> args;
  for (std::string_view arg; !request.empty() && TakeBytes(&request, &arg);) args.push_back(arg);
  const Command* command = FindPeerCommand(server->commands(), args);
  if (command == nullptr) return "-ERR another node does not support this command\r\n";
  Session session(kPeerSessionId, SessionKind::kResp, server->clock().WallMs());
  LocalContext ctx(*server, session);
  std::string answer;
  resp::Writer reply(&answer, /*protocol=*/2);
  if (!commands::RunLocal(&ctx, *command->spec, args, reply).ok()) return answer;
  if (answer.size() <= PeerCalls::kMaxAnswerBytes) return answer;
  return fmt::format("-ERR another node's list of clients exceeds {} bytes; add a filter\r\n",
                     PeerCalls::kMaxAnswerBytes);
}

}  // namespace metastore::server

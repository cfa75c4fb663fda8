#include "net/http_body_rule.h"

#include <algorithm>
#include <array>
#include <string>

#include "base/queue_bytes.h"
#include "commands/core/budgeted.h"
#include "net/http_access.h"
#include "net/http_key.h"
#include "net/io_loop.h"
#include "net/keys/query.h"
#include "resp/refusal.h"

namespace metastore::net {
namespace {

// No body is allowed if the user may not run the command that would store it.
std::optional<BodyRule> RuleWithoutPermission(IoLoop* loop, const HttpPeer& peer,
                                              const HttpRequest& request,
                                              const server::UserRef& user) {
  const HttpTarget target = SplitTarget(request.target);
  const bool has_query = target.is_keys_api();
  const Result<KeysQuery> query =
      KeysQuery::Parse(request.method, true, false, has_query ? target.query() : "");
  std::string key;
  // The exchange reports a malformed target.
  if (!query.ok() ||
      !KeyOfTarget(has_query ? target.route().substr(kKeysRoute.size()) : target.path, &key)) {
    return BodyRule();
  }
  const std::array<std::string_view, 3> args = {query->is_document ? "json.replace" : "set", key,
                                                ""};
  const commands::NamedCommand command = {server::FindCommandSpec(args[0]), nullptr};
  if (command.spec == nullptr || !loop->dispatcher().KnowsUsers()) return std::nullopt;
  const commands::Verdict verdict = user->Check(command, args, {query->db});
  if (verdict.ok()) return std::nullopt;
  return BodyRule{
      0, [=, &peer, object = ObjectOf(verdict, command, args),
          why = user->Explain(verdict, command, args)](uint64_t) {
        server::Session client(0, server::SessionKind::kHttp, loop->dispatcher().now_ms());
        client.identity.peer_address = peer.address;
        loop->server().RecordRefusal(client, ReasonOf(verdict), "toplevel", object, user->name());
        return HttpResponse::Of({resp::Cause::kNoPermission, why});
      }};
}

}  // namespace

BodyRule RuleForBody(IoLoop* loop, HttpServer* http, const HttpPeer& peer,
                     const HttpRequest& request, const HttpAccess& access) {
  const HttpTarget target = SplitTarget(request.target);
  if (target.is_status() || (request.method != "PUT" && request.method != "POST")) return {};
  if (auto rule = http->RuleOfExtensions(target)) return std::move(*rule);
  if (request.method == "POST") {
    // Only a change of members has a body here, which is a URL.
    if (!target.route().starts_with(kMembersPrefix)) return {};
    return {kMaxHttpHeaderBytes, [user = access.user](uint64_t) {
              return CheckPermission(*user, {"raft", "add"})
                  .value_or(HttpResponse::Text(
                      413, "this route takes no long body; use PUT to store a value"));
            }};
  }
  if (!target.is_key()) return {};
  if (auto rule = RuleWithoutPermission(loop, peer, request, access.user)) return std::move(*rule);
  // A node holds a value four times while it stores it.
  const uint64_t fitting = std::max<uint64_t>(
      NodeMemoryBytes() / 40 * 9, loop->dispatcher().settings().large_request_memory_bytes);
  const uint64_t most =
      std::min<uint64_t>(loop->server().replica().intake().max_request_bytes, fitting);
  return {most, [most](uint64_t bytes) {
            return HttpResponse::Of(resp::Refusal::Of(commands::RequestTooLarge(bytes, most)));
          }};
}

}  // namespace metastore::net

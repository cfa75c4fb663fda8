// The route of /-/commands, which differs from RESP2 only in how commands and replies are encoded.
#include <algorithm>

#include "base/text/encodings.h"
#include "features/http_commands/wire.h"
#include "tests/routes/routes.h"
#include "tests/support/http_json.h"
#include "tests/support/resp_text.h"

namespace metastore::routes {
namespace {

using testing_support::AsOverHttp;

void CheckCommands(const PlainRun& plain, const Request& request) {
  std::string body;
  for (const Call& call : request.calls) {
    body.append(body.empty() ? "[" : ",").append(testing_support::JsonOfCommand(call.words));
  }
  const auto list = http_commands::CommandList::Parse(body + "]", /*is_list=*/true);
  if (!IsUtf8(body)) return plain.Expect(!list.ok(), "a body that is not UTF-8 is refused", body);
  plain.Expect(list.ok() && list->size() == request.calls.size(), "the JSON is accepted", body);
  for (size_t i = 0; i < request.calls.size(); ++i) {
    std::vector<std::string_view> args;
    list->AppendArgs(i, &args);
    plain.Expect(args == request.calls[i].args(), "the JSON holds the arguments", body);
  }
}

void CheckReply(const PlainRun& plain, const std::string& reply) {
  std::string json;
  const bool fits = http_commands::AppendResult(reply, /*base64=*/true, SIZE_MAX, &json);
  plain.Expect(
      fits && AsOverHttp(testing_support::ResultsOfJson(json)[0]) == AsOverHttp(Parse(reply)),
      "the JSON holds the reply", json);
}

}  // namespace

void CheckOverHttp(PlainRun& plain) {
  for (const PlainRun::Step& step : plain.steps()) {
    for (size_t i = 0; i < step.replies.size(); ++i) {
      const Request& request = step.entry.requests[i];
      if (request.calls.empty() || request.client.protocol != 2) continue;
      CheckCommands(plain, request);
      if (!step.replies[i].empty()) CheckReply(plain, step.replies[i]);
    }
  }
}

}  // namespace metastore::routes

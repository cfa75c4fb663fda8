// The route of commands and transactions that are killed at a poll or refused at a charge.
#include <algorithm>

#include "machine/prefix.h"
#include "tests/routes/routes.h"

namespace metastore::routes {
namespace {

constexpr int64_t kTokenRetentionMs = 300'000;
constexpr size_t kMaxLaterCommands = 8;

uint64_t AnySize(Random& random, uint64_t bits) {
  return random.Uniform(uint64_t{1} << random.Uniform(bits + 1));
}

bool Writes(const Request& request) {
  return request.is_transaction || (request.is_command() && !request.calls[0].is_read);
}

// A transaction of the commands that the sequence goes on with, so that these are retries.
std::vector<Call> LaterCommands(const PlainRun::Step* step, const PlainRun::Step* end, size_t first,
                                Random& random) {
  std::vector<Call> calls;
  const size_t most = 1 + random.Uniform(kMaxLaterCommands);
  for (; step != end; ++step, first = 0) {
    for (const Request& request : std::span(step->entry.requests).subspan(first)) {
      for (const Call& call : request.calls) {
        if (calls.size() == most) return calls;
        const bool is_guard = replica::IsGuard(*call.spec, call.args());
        if (!is_guard && (call.spec->flags & commands::kNoMulti) == 0) calls.push_back(call);
      }
    }
  }
  return calls;
}

Request AsTransaction(const Client& client, std::vector<Call> calls) {
  calls.push_back(*Call::Of({"set", std::string(Stop::kLastKey), ""}));
  return Request::Transaction(client, calls);
}

}  // namespace

void CheckAborts(PlainRun& plain) {
  Node node(plain.storage());
  Random& random = plain.random();
  const std::vector<PlainRun::Step>& steps = plain.steps();
  for (const PlainRun::Step& step : steps) {
    Entry entry = {step.entry.now_ms, step.entry.command_memory_bytes, {}};
    std::vector<Stop>& stops = node.probe().stops;
    for (size_t i = 0; i < step.entry.requests.size(); ++i) {
      const Request& request = step.entry.requests[i];
      // ONCE forgets expired tokens before it runs anything, as background work would.
      const bool may_repeat = entry.now_ms - steps[0].entry.now_ms <= kTokenRetentionMs ||
                              request.calls.empty() || !replica::IsOnce(*request.calls[0].spec);
      for (uint64_t tries = Writes(request) ? random.Uniform(4) : 0; tries > 0; --tries) {
        Request stopped = request;
        if (!may_repeat || random.OneIn(2)) {
          stopped = AsTransaction(request.client,
                                  LaterCommands(&step, steps.data() + steps.size(), i, random));
        } else if (request.is_transaction) {
          stopped = AsTransaction(request.client, request.calls);
        }
        const bool is_refused = random.OneIn(3);
        stops.push_back({is_refused ? UINT64_MAX : AnySize(random, 9),
                         is_refused ? 1 + random.Uniform(stopped.calls.size()) : 0,
                         AnySize(random, 16)});
        stopped.ticket = stops.size();
        entry.requests.push_back(std::move(stopped));
      }
      entry.requests.push_back(request);
    }
    std::vector<replica::BatchReply> replies;
    size_t i = 0;
    for (replica::BatchReply& reply : node.Apply(entry)) {
      const Request& request = entry.requests[i++];
      if (request.ticket == 0) {
        replies.push_back(std::move(reply));
        continue;
      }
      plain.Note("stopped in entry " + std::to_string(&step - steps.data() + 1) + ": " +
                 request.ToString() + " -> " + Show(reply.bytes));
      // The write of the last key was refused, so nothing stopped the transaction.
      if (request.is_transaction && reply.bytes.starts_with('*')) return;
    }
    plain.ExpectStep(step, replies, node.digest());
  }
  plain.ExpectState(node);
}

}  // namespace metastore::routes

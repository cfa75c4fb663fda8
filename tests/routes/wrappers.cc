// The routes that wrap commands: a script, a condition, ONCE and MULTI, alone and nested.
#include <algorithm>

#include "machine/prefix.h"
#include "tests/routes/routes.h"
#include "tests/support/resp_text.h"

namespace metastore::routes {
namespace {

// Its arguments are commands, each after its number of words.
constexpr std::string_view kScript = R"(
local replies, at = {}, 1
while at <= #ARGV do
  local last = at + ARGV[at]
  replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, last))
  at = last + 1
end
return replies)";

Words TrueCondition() { return {"ifrev", "a key that never exists", "0"}; }

Call Prefixed(Words prefix, const Call& call) {
  prefix.insert(prefix.end(), call.words.begin(), call.words.end());
  return *Call::Of(std::move(prefix));
}

bool TakesPrefix(const Call& call) {
  const Call prefixed = Prefixed({"once", "token"}, call);
  return replica::CheckPrefix(*prefixed.spec, prefixed.args(), server::FindCommandSpec).ok();
}

bool RunsInScripts(const Call& call) { return (call.spec->flags & commands::kNoscript) == 0; }

// A read in a script or under ONCE takes a random number, which a later write then misses.
bool HasWriteAfterRead(const std::vector<Call>& calls) {
  return !std::ranges::is_sorted(calls, {}, &Call::is_read);
}

// Lua has one null and no 64-bit integers.
void RoundAsLua(resp::Value* value) {
  constexpr int64_t kExact = int64_t{1} << 53;
  if (value->IsNull()) value->type = resp::Type::kNull;
  if (value->integer >= kExact || value->integer <= -kExact) value->integer = kExact;
  for (resp::Value& child : value->children) RoundAsLua(&child);
}

// The documented limits that apply to a script or a stored reply as a whole.
bool HasReachedLimit(std::string_view reply) {
  return std::ranges::any_of(
      std::array{"command-memory", "script-memory", "the change stream cannot", "is too large",
                 "EXECABORT Transaction discarded because of: ", " had no effect"},
      [&](std::string_view text) { return reply.find(text) != std::string_view::npos; });
}

// The commands of one entry, in a random choice of wrappers.
class Wrapped {
 public:
  Wrapped(const Entry& plain, Random& random, const std::string& token) : entry(plain) {
    const Client client = plain.requests[1].client;
    std::vector<Call> calls;
    for (size_t i = 1; i < plain.requests.size(); ++i) calls.push_back(plain.requests[i].calls[0]);
    in_script_ = client.protocol == 2 && !client.user && !HasWriteAfterRead(calls) &&
                 std::ranges::all_of(calls, RunsInScripts) && random.OneIn(2);
    entry.requests.resize(in_script_ ? 0 : 1);
    if (in_script_) calls = {AsScript(calls)};
    in_transaction_ = calls.size() > 1 || random.OneIn(2);
    const bool has_once = std::ranges::any_of(calls, [](const Call& c) { return IsOnce(c); });
    const bool may_guard = in_transaction_ && !has_once && !HasWriteAfterRead(calls) &&
                           std::ranges::all_of(calls, [](const Call& call) {
                             return call.is_read ? RunsInScripts(call) : TakesPrefix(call);
                           });
    const bool once_guards = may_guard && random.OneIn(2);
    for (size_t i = 0; i < calls.size(); ++i) {
      if (!TakesPrefix(calls[i])) continue;
      if (random.OneIn(2)) calls[i] = Prefixed(TrueCondition(), calls[i]);
      if (once_guards || random.OneIn(2)) continue;
      calls[i] = Prefixed({"once", token + "." + std::to_string(i)}, calls[i]);
    }
    if (in_transaction_ && random.OneIn(3)) Guard(TrueCondition(), &calls);
    if (once_guards) Guard({"once", token}, &calls);
    entry.requests.push_back(in_transaction_ ? Request::Transaction(client, calls)
                                             : Request::Command(client, calls[0]));
    is_stored = once_guards || (!in_transaction_ && !has_once && IsOnce(calls[0]));
  }

  // The reply of each command.
  std::vector<resp::Value> Unwrap(std::string_view reply) const {
    std::vector<resp::Value> values = {Parse(reply)};
    if (in_transaction_ && !values[0].IsError()) {
      const std::vector<resp::Value> all = values[0].children;
      values.assign(all.begin() + guards_, all.end());
    }
    if (in_script_ && !values[0].IsError()) values = std::vector(values[0].children);
    return values;
  }
  bool Agree(resp::Value plain, resp::Value wrapped) const {
    if (in_script_) {
      RoundAsLua(&plain);
      RoundAsLua(&wrapped);
    }
    return plain == wrapped;
  }

  Entry entry;
  bool is_stored = false;  // ONCE covers the whole last request

 private:
  static bool IsOnce(const Call& call) { return replica::IsOnce(*call.spec); }
  static Call AsScript(const std::vector<Call>& calls) {
    Words words = EmptyWrapperScript();
    for (const Call& call : calls) {
      words.push_back(std::to_string(call.words.size()));
      words.insert(words.end(), call.words.begin(), call.words.end());
    }
    return *Call::Of(std::move(words));
  }
  void Guard(Words guard, std::vector<Call>* calls) {
    calls->insert(calls->begin(), *Call::Of(std::move(guard)));
    ++guards_;
  }

  bool in_script_ = false;
  bool in_transaction_ = false;
  int guards_ = 0;
};

bool MayWrap(const Entry& entry, const engine::ClusterSettings& settings) {
  // The change stream is written between items and takes revisions, so they must not be joined.
  if (entry.requests.size() > 2 && !settings.change_stream.empty()) return false;
  return entry.requests.size() > 1 && std::ranges::all_of(entry.requests, [](const Request& r) {
           // EVAL_RO stores its script only in a transaction.
           return r.is_command() && (r.calls[0].spec->flags & commands::kNoMulti) == 0 &&
                  r.calls[0].spec->name != "eval_ro";
         });
}

}  // namespace

// The plain run begins each entry with it, so that both runs cache the script and draw its seed.
Words EmptyWrapperScript() { return {"eval", std::string(kScript), "0"}; }

void CheckWrappers(PlainRun& plain) {
  Node node(plain.storage());
  int number = 0;
  for (const PlainRun::Step& step : plain.steps()) {
    // The wrappers' own tokens would delay the expiry of those in the sequence.
    if (number > 0 && step.entry.now_ms - plain.steps()[0].entry.now_ms > 300'000 &&
        std::ranges::any_of(step.entry.requests, [](const Request& request) {
          return std::ranges::any_of(request.calls,
                                     [](const Call& c) { return c.words[0] == "once"; });
        })) {
      return;
    }
    if (std::ranges::any_of(step.replies, HasReachedLimit)) return;
    if (!MayWrap(step.entry, engine::SettingsOf(node.engine().txn()))) {
      const std::vector<replica::BatchReply> replies = node.Apply(step.entry);
      for (size_t i = 0; i < replies.size(); ++i) {
        plain.ExpectReply(step.entry.requests[i], step.replies[i], replies[i].bytes);
      }
      continue;
    }
    Wrapped wrapped(step.entry, plain.random(), "wrapper " + std::to_string(++number));
    const Request request = wrapped.entry.requests.back();
    const size_t at = wrapped.entry.requests.size() - 1;
    if (wrapped.is_stored) wrapped.entry.requests.push_back(request);
    plain.Note("wrapped: " + request.ToString());
    const std::vector<replica::BatchReply> replies = node.Apply(wrapped.entry);
    const std::string& reply = replies[at].bytes;
    if (HasReachedLimit(reply)) return;
    const std::vector<resp::Value> values = wrapped.Unwrap(reply);
    plain.Expect(values.size() + 1 == step.replies.size(), "each command has a reply", Show(reply));
    for (size_t i = 0; i < values.size(); ++i) {
      if (wrapped.Agree(Parse(step.replies[i + 1]), values[i])) continue;
      plain.ExpectReply(step.entry.requests[i + 1], step.replies[i + 1], resp::ToString(values[i]));
    }
    plain.Expect(replies.back().bytes == reply || reply.size() > replica::kMaxStoredReplyBytes,
                 "a retry gets the first reply", Show(replies.back().bytes));
  }
  const std::string damage = node.Damage();
  plain.Expect(damage.empty(), "check is clean", damage);
  plain.ExpectState(node, /*except=*/"S" + std::string(engine::kTokensPrefix));
}

}  // namespace metastore::routes

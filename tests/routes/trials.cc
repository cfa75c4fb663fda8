// The routes that avoid the log: trials of writes, and reads on a View.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "acl/user_store.h"
#include "commands/core/needs_user.h"
#include "features/eviction/limit.h"
#include "features/eviction/usage_table.h"
#include "machine/trial_txn.h"
#include "server/polling/idle_writes.h"
#include "tests/routes/routes.h"

namespace metastore::routes {
namespace {

using Ids = std::set<uint64_t>;

Ids IdsOf(const std::vector<types::Use>& uses) {
  Ids ids;
  for (const types::Use& use : uses) ids.insert(use.id);
  return ids;
}

// The uses of which the other nodes learn when only this one has recorded them.
Ids IdsKnownToPeers(const std::vector<types::Use>& uses) {
  if (uses.empty()) return {};
  eviction::UsageTable own(0);
  eviction::UsageTable peer(0);
  own.Record(uses, 1);
  peer.MergeReport(own.TakeReport(), 1);
  Ids ids = IdsOf(uses);
  std::erase_if(ids, [&](uint64_t id) { return !peer.Find({&id, 1}, 1)[0].known; });
  return ids;
}

std::string Describe(const std::vector<commands::CallStats>& calls) {
  std::multiset<std::string> lines;
  for (const commands::CallStats& call : calls) {
    lines.insert(
        fmt::format("{} {} {} {};", call.spec->name, call.calls, call.failed, call.rejected));
  }
  return fmt::format("{}", fmt::join(lines, " "));
}

// Runs trials as server::Executor does.
class Trials {
 public:
  explicit Trials(Node* node) : node_(*node) {
    scripting_.trace().Attach(&events_, &clock_);
    events_.set_interest(&node_.interest());
    events_.set_origin({.lane = 0});
  }

  // Nothing if the trial gives up.
  std::optional<std::string> Try(const Request& request) {
    const Call& call = request.calls[0];
    const std::unique_ptr<engine::View> view = node_.NewView();
    uses.uses.clear();
    types::UseRecorder recorder(&uses);
    recorder.Begin(0);
    const std::optional<engine::ClusterSettings> settings = replica::TrialTxn::SettingsOf(*view);
    if (!settings) return std::nullopt;
    replica::TrialTxn txn(*view, *settings, node_.interest(), /*seed=*/0, /*may_publish=*/false);
    commands::Route route = {
        .kind = commands::Route::kTrial, .sender = {.scripting = &scripting_}, .uses = &recorder};
    scripting_.set_limits(script::Limits().Within(replica::TrialTxn::kMemoryBytes));
    std::optional<commands::User> user;
    if (request.client.user && commands::NeedsUser(*call.spec)) {
      user = commands::FindUser(*view, *request.client.user, server::FindCommandSpec);
      if (!user) return std::nullopt;
      route.sender.user = &*user;
    }
    std::string reply;
    resp::Writer writer(&reply, request.client.protocol);
    const bool is_idle = txn.Try(route, *call.spec, request.client.db, call.args(), writer);
    recorder.Flush();
    calls = scripting_.trace().TakeStats();
    return is_idle && !reply.starts_with('-') ? std::optional(reply) : std::nullopt;
  }
  std::string Read(const Request& request) {
    std::string reply = RunRead(*node_.NewView(), request.client, request.calls[0], &scripting_);
    scripting_.trace().TakeStats();
    return reply;
  }

  UseLog uses;
  std::vector<commands::CallStats> calls;

 private:
  Node& node_;
  test::FakeClock clock_;
  engine::Events events_;
  commands::Scripting scripting_{server::FindCommandSpec};
};

bool MayHaveTrial(const Request& request, Node& node) {
  const Call& call = request.calls[0];
  const server::Command command{call.spec, nullptr, 0, "", {}};
  return server::IdleWrites::SignatureOf(command, 0, call.args()) !=
             server::IdleWrites::kNeverIdle &&
         !request.low_disk && !eviction::IsOutOfMemory(node.engine().txn());
}

}  // namespace

// The limits of apply are not those of an I/O thread, and a script may draw other random elements.
bool IsComparable(const Request& request, std::string_view reply) {
  return reply.find("-memory") == std::string_view::npos &&
         reply.find("with words or vectors cannot run") == std::string_view::npos &&
         ((request.calls[0].spec->categories & commands::kAclScripting) == 0 ||
          !DependsOnNode(
              Request::Command({}, {request.calls[0].words, request.calls[0].spec, true})));
}

void CheckTrials(PlainRun& plain) {
  Node node(plain.storage());
  // It has the subscribers and the tracking clients, of which the trials' node knows nothing.
  Node other(plain.storage());
  other.interest().AddMessages(1);
  other.interest().AddKeys(1);
  if (plain.random().OneIn(2)) node.interest().AddMessages(1);
  if (plain.random().OneIn(2)) {
    for (Node* each : {&node, &other}) each->interest().SetNotifyClasses(~0U);
  }
  UseLog logged;
  types::UseRecorder recorder(&logged);
  recorder.Begin(0);
  node.probe().uses = &recorder;
  Trials trials(&node);
  for (const PlainRun::Step& step : plain.steps()) {
    const std::vector<Request>& requests = step.entry.requests;
    const Request* request =
        !requests.empty() && requests[0].is_command() ? requests.data() : nullptr;
    const bool is_comparable = request != nullptr && IsComparable(*request, step.replies[0]);
    std::optional<std::string> reply;
    if (request != nullptr && request->calls[0].is_read) {
      const std::string read = trials.Read(*request);
      if (is_comparable) plain.ExpectReply(*request, step.replies[0], read);
    } else if (request != nullptr && MayHaveTrial(*request, node)) {
      reply = trials.Try(*request);
    }
    logged.uses.clear();
    const std::vector<replica::BatchReply> replies = node.Apply(step.entry);
    recorder.Flush();
    other.Apply(step.entry);
    if (!reply || !is_comparable || requests.size() > 1) continue;
    const std::string what = request->ToString();
    plain.ExpectReply(*request, step.replies[0], *reply);
    plain.Expect(!replies[0].ends[0].changed, "a trial answers only what changes nothing", what);
    plain.Expect(node.events() == nullptr, "a trial answers only what has no events", what);
    plain.Expect(other.events() == nullptr, "nor any for the clients of another node", what);
    plain.Expect(IdsKnownToPeers(trials.uses.uses) == IdsOf(logged.uses),
                 "all nodes learn which keys a trial has used", what);
    plain.Expect(Describe(trials.calls) == Describe(replies[0].script_calls),
                 "a trial has the same statistics", what);
  }
}

}  // namespace metastore::routes

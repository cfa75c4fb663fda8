// The route on which apply defers reads to an I/O thread (machine/logged_reads.h).
#include "commands/core/needs_user.h"
#include "machine/logged_reads.h"
#include "tests/routes/routes.h"

namespace metastore::routes {
namespace {

class IdleLane final : public replica::LaneSink {
 public:
  void Deliver(replica::BatchReply /*reply*/) override {}
  void Deliver(replica::ReadPermission /*permission*/) override {}
};

struct DeferredRead {
  const Request* request;
  std::string_view oracle;
  std::shared_ptr<const engine::View> view;
};

}  // namespace

// The reads run after the whole sequence, so no later write or commit may have changed their Views.
void CheckDeferredReads(PlainRun& plain) {
  const IdleLane lane;
  Node node(plain.storage());
  node.SetLane(&lane);
  const Call placeholder = *Call::Of({std::string(replica::kPlaceholderCommand), "", "0"});
  std::vector<DeferredRead> deferred;
  for (const PlainRun::Step& step : plain.steps()) {
    Entry entry = step.entry;
    for (Request& request : entry.requests) {
      if (!request.is_command() || !request.calls[0].is_read) continue;
      if (!commands::NeedsUser(*request.calls[0].spec) && plain.random().OneIn(4)) continue;
      request.body = Request::Command({}, placeholder).body;
    }
    std::vector<replica::BatchReply> replies =
        node.Apply(node.Encode(entry), /*commits=*/plain.random().OneIn(4));
    for (size_t i = 0; i < replies.size(); ++i) {
      if (replies[i].views.empty()) continue;
      deferred.push_back({&step.entry.requests[i], step.replies[i], replies[i].views[0]});
      replies[i].bytes = step.replies[i];
    }
    plain.ExpectStep(step, replies, node.digest());
  }
  plain.ExpectState(node);
  commands::Scripting scripting(server::FindCommandSpec);
  for (const auto& [request, oracle, view] : deferred) {
    const std::string reply = RunRead(*view, request->client, request->calls[0], &scripting);
    if (IsComparable(*request, oracle)) plain.ExpectReply(*request, oracle, reply);
  }
}

}  // namespace metastore::routes

// Local reads: which reads may run on this node's own state, without a quorum or a round trip, and
// when. docs/using/local-reads.md describes them for users.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "commands/core/command_spec.h"
#include "config/settings.h"
#include "config/staleness.h"
#include "engine/core/view.h"
#include "resp/refusal.h"
#include "server/node/server.h"
#include "server/session/session.h"

namespace metastore::server {

inline constexpr resp::Refusal kTooStale = {resp::Cause::kClusterDown,
                                            "this node cannot confirm that its state is within the "
                                            "staleness bound, so the read was not served",
                                            "use another node or a larger bound"};

// The staleness that the session accepts for this read, or for the reads of this EXEC.
inline MaxStaleness AcceptedStaleness(const Session& session, const commands::CommandSpec& spec,
                                      const Settings& settings) {
  const MaxStaleness accepted = session.max_staleness.value_or(settings.max_staleness);
  if (accepted == kLinearizable || session.kind() == SessionKind::kHttp) return accepted;
  // What is read under WATCH decides a write.
  const bool watches = (spec.flags & commands::kWatches) != 0 ||
                       (session.transaction != nullptr && !session.transaction->watched().empty());
  // An export is not to miss writes because of a default that its tool knows nothing of.
  const bool exports = !session.max_staleness && spec.Has(commands::Trait::kSendsSnapshot);
  return watches || exports ? kLinearizable : accepted;
}

// Whether such a read is checked against the users on this node's disk, where other commands wait
// until the node has reached the cluster. Those users are as old as the data that they protect.
bool MayUseStoredUsers(Server& server, MaxStaleness accepted);

// An upper bound for a View that is taken after this call. Nothing: it is unknown.
std::optional<int64_t> StalenessMs(Server& server);

// Decides about the local reads of one turn. Take their View after constructing it.
class LocalReadGate {
 public:
  enum class Verdict : uint8_t {
    kServe,
    kAskCluster,  // as a linearizable read, which satisfies any bound
    kRefuse,      // the cluster has been asked in vain for a whole request timeout
  };

  explicit LocalReadGate(Server& server);
  Verdict Decide(MaxStaleness accepted) const;

 private:
  bool shows_answered_;
  bool timed_out_;
  std::optional<int64_t> staleness_ms_;
};

// CLIENT CONSISTENCY.
Status ClientConsistency(LocalContext& ctx, commands::Args args, resp::Writer& reply);

}  // namespace metastore::server

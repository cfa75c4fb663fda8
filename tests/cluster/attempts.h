// Checks the writes of clients that time out and retry. Linearizability lets an unanswered write
// take effect at any later time; this checker does not.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace metastore::cluster_test {

// One transmission of a write. All times come from one monotonic clock.
struct Attempt {
  // kRefused: the reply was CLUSTERDOWN, to this command or to an earlier one of its pipeline.
  enum class Outcome { kUnknown, kAcknowledged, kRefused };

  std::string id;
  std::string write;  // shared by the first attempt and its retries
  std::string event;  // the latest fault when the client stopped waiting
  // Taken before and after sending, so that a descheduled client causes no false violation.
  int64_t send_begin_ms = 0;
  int64_t send_end_ms = 0;
  Outcome outcome = Outcome::kUnknown;
  int64_t reply_ms = 0;
};

struct AttemptReport {
  std::vector<std::string> violations;
  // Writes that took effect more than once, by the event of their first effective attempt.
  std::map<std::string, int> doubled;
};

// `effects` holds attempt IDs in the order in which they took effect. The rules are:
// - An acknowledged attempt takes effect once, a refused one never, and any other at most once.
// - An attempt is overtaken when one that was sent after it is acknowledged. It is never ordered
//   after an attempt that was sent more than `bound_ms` after that moment. Outages of the whole
//   cluster do not count, since no client can go on during them.
// The attempts of one write must be listed in the order in which they were sent.
AttemptReport CheckAttempts(const std::vector<Attempt>& attempts,
                            const std::vector<std::string>& effects, int64_t bound_ms);

}  // namespace metastore::cluster_test

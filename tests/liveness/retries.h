// A simulation of clients that behave like libraries: they time out, move to another node, repeat
// the write and go on. Some close the connection that they leave, and some follow +switch-master.
// A seed runs one event, such as a pause or a transfer. Every attempt appends its own number to one
// key, which shows whether and in which order it took effect.
//
// The replicas are real. The I/O loop is a model, which obeys the Intake as the server's does.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

namespace metastore::replica {

struct RetryResult {
  int64_t runs = 0;
  int64_t abandoned = 0;
  int64_t doubled = 0;
  int64_t late = 0;  // attempts that took effect beyond the bound
  std::set<std::string> violations;
};
using RetryResults = std::map<std::string, RetryResult>;  // by event

// With `is_unprotected`, nodes count no absences and hold no writes.
void RunRetrySimulation(uint64_t seed, bool is_unprotected, RetryResults* results);

}  // namespace metastore::replica

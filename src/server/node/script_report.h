// The INFO section on running scripts.
#pragma once

#include <string>

#include "replica/scripts/supervisor.h"

namespace metastore::server {

// `out` has Field(name, value) for text and for numbers.
template <class Fields>
void ReportScripts(replica::ScriptSupervisor* scripts, const Clock& clock, Fields* out) {
  if (scripts == nullptr) return;
  if (const std::optional<replica::RunningScript> running = scripts->Running()) {
    out->Field("running_script", running->name);
    out->Field("running_script_ms", (clock.BootNs() - running->began_ns) / 1'000'000);
  }
  out->Field("running_read_only_scripts", scripts->reads().size());
  out->Field("aborted_scripts", scripts->log().aborted());
}

}  // namespace metastore::server

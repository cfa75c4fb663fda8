// The one verdict of the status page, `status`, `doctor` and the metrics. It follows from the
// alarms, which give the cause and the remedy. Probes do not use it: a full cluster still serves
// reads, so it must stay in its load balancer.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "replica/replica.h"

namespace metastore::server {

struct ServiceVerdict {
  std::string text;    // such as "Healthy", "2 alarms" or "Writes refused"
  bool serves = true;  // no ordinary read or write is refused or held
};
ServiceVerdict VerdictOf(std::span<const replica::Alarm> alarms);

// What clients meet during the alarm; empty if they are served.
std::string_view EffectOfAlarm(std::string_view name);

}  // namespace metastore::server

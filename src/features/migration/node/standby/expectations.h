// Keeps the roster (features/migration/state/standby/roster.h) up to date, and compares it with
// the standbys that this node has.
#pragma once

#include <list>
#include <string>

#include "features/migration/node/standby/link.h"
#include "replica/log_access.h"
#include "server/node/server.h"
#include "server/report/report.h"

namespace metastore::migration {

// These two wait for the log. The first returns false if it should be repeated later.
bool RememberStandby(server::Server& server, replica::LogAccess& log, const std::string& name,
                     const std::string& user);
// Gives standby-target and standby-modules the values that this standby had last, unless the
// configuration or CONFIG SET has chosen others.
void AdoptOptionsOf(server::Server& server, replica::LogAccess& log, const std::string& name);

void DescribeRoster(const engine::View& view, raft::NodeId self,
                    const std::list<StandbyLink>& links, server::Report* report);

}  // namespace metastore::migration

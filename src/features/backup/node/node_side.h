// What this feature's FeatureSpec names of its side of a running node.
#pragma once

#include <memory>

#include "server/node/node_service.h"
#include "server/report/report.h"

namespace metastore::backup {

void AddCommands(server::CommandGroups* groups);
std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts);
void Describe(server::Server& server, server::Report* report);

}  // namespace metastore::backup

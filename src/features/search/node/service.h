// The side of the indexes that belongs to one running node.
#pragma once

#include <memory>

#include "server/node/node_service.h"
#include "server/report/report.h"

namespace metastore::search {

std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts);
void Describe(server::Server& server, server::Report* out);

}  // namespace metastore::search

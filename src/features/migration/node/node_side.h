// What this feature's FeatureSpec names of its side of a running node.
#pragma once

#include <memory>
#include <optional>

#include "features/migration/state/records.h"
#include "server/node/node_service.h"
#include "server/report/report.h"

namespace metastore::migration {

std::span<const commands::CommandSpec> TransferCommands();
std::span<const commands::CommandSpec> OutboundCommands();

// The lag is sampled through the log, so a sample grows old while the import is paused or the node
// is cut off from the leader. The lag is then unknown.
inline constexpr int64_t kMaxLagSampleAgeMs = 10'000;
std::optional<Import> ReadImportForReport(const engine::View& view);

void AddCommands(server::CommandGroups* groups);
std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts);
void Describe(server::Server& server, server::Report* report);

}  // namespace metastore::migration

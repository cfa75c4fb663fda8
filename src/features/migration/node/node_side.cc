#include "features/migration/node/node_side.h"

#include "config/config.h"
#include "features/migration/node/options.h"
#include "features/migration/node/service.h"
#include "features/migration/node/standby/service.h"
#include "server/node/server.h"

namespace metastore::migration {
namespace {

class Service final : public server::NodeService {
 public:
  explicit Service(const server::NodeParts& parts)
      : server_(parts.server),
        outbound_(&server_.replica(), parts.new_lane(),
                  {.cluster = server_.cluster_id,
                   .find_command = server::FindCommandSpec,
                   .defaults = [this] { return Defaults(); },
                   .defaults_at_start = Defaults()}),
        standbys_(parts) {
    server_.Provide(&outbound_);
    server_.Provide(&standbys_);
  }

  void Start() override { outbound_.Start(); }
  void Stop() override {
    standbys_.Stop();
    outbound_.Stop();
  }
  void EverySecond() override { standbys_.EverySecond(); }

 private:
  client::Endpoint Defaults() { return OutboundDefaults(*server_.config().settings()); }

  server::Server& server_;
  ImportService outbound_;
  StandbyService standbys_;
};

}  // namespace

void AddCommands(server::CommandGroups* groups) {
  groups->Add(TransferCommands());
  groups->Add(OutboundCommands());
  groups->Add(RosterCommands());
}

std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts) {
  return std::make_unique<Service>(parts);
}

}  // namespace metastore::migration

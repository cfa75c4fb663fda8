// FeatureSpec: all that the centre knows of a folder in src/features. Each feature defines one as
// `kFeature` in its feature.cc and fills in the parts that it has.
#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <vector>

namespace metastore {

class JsonObject;
class StartupWait;
class Status;
namespace engine {
class Engine;
class LogStore;
}  // namespace engine
namespace commands {
struct Module;
}
namespace replica {
class FeatureSet;
}
namespace server {
class CommandGroups;
class Config;
class NodeService;
class Report;
class Server;
struct NodeParts;
struct OptionGroup;
}  // namespace server
namespace net {
class HttpExtension;
class HttpServer;
class IoLoop;
struct EventSource;
struct Viewer;
}  // namespace net
namespace cli {
struct Subcommand;
}
namespace doctor {
struct Node;
struct Verdict;
}  // namespace doctor

struct FeatureSpec {
  using Judge = void (*)(const std::vector<doctor::Node>& nodes,
                         std::vector<doctor::Verdict>* verdicts);

  // Its replicated state (machine/feature.h), and the Redis module that it stands in for.
  void (*add_state)(replica::FeatureSet* features) = nullptr;
  commands::Module (*module)() = nullptr;

  const server::OptionGroup* options = nullptr;  // config/options.h

  // Its part in a node's start, which a failure ends. The first runs before the node contacts any
  // other. The second runs before the log is recovered, and may give a new node its first state.
  Status (*check_start)(const server::Config& config) = nullptr;
  Status (*fill_node)(const server::Config& config, engine::Engine* engine, engine::LogStore* log,
                      StartupWait* wait) = nullptr;

  // Its side of a running node (server/node/node_service.h and report.h).
  void (*add_commands)(server::CommandGroups* groups) = nullptr;
  std::unique_ptr<server::NodeService> (*make_service)(const server::NodeParts& parts) = nullptr;
  void (*describe)(server::Server& server, server::Report* report) = nullptr;
  std::string_view info_section = {};  // the title of a section that INFO shows on request

  // Its side of the HTTP server (net/http_extension.h). `make_http` may return null.
  std::unique_ptr<net::HttpExtension> (*make_http)(net::IoLoop* loop,
                                                   net::HttpServer* http) = nullptr;
  const net::EventSource* events = nullptr;
  // Adds to an opened key what else has its name. False: nothing that the viewer may see.
  bool (*show_name)(const net::Viewer& viewer, std::string_view name, JsonObject* json) = nullptr;

  // One with the name of a subcommand of the centre replaces that.
  std::span<const cli::Subcommand* const> subcommands = {};
  // For `metaStore doctor`. The first adds the members of other Raft groups. The others judge the
  // examined members of one group, and the members of several.
  void (*survey)(const doctor::Node& asked, std::vector<doctor::Node>* nodes) = nullptr;
  Judge judge_group = nullptr;
  Judge judge_groups = nullptr;
};

// Defined in features/all.cc.
std::span<const FeatureSpec* const> FeatureSpecs();

}  // namespace metastore

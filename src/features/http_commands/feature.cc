// Commands over HTTP: POST /-/commands.
#include <memory>

#include "config/options.h"
#include "engine/core/released_versions.h"
#include "features/http_commands/node/request.h"
#include "machine/feature_spec.h"

namespace metastore::http_commands {
namespace {

constexpr server::OptionSpec kOptionRows[] = {
    {"http-commands", server::OptionType::kBool, server::kOwn<&OptionValues::is_on>, "yes",
     server::kAny, server::OfCluster(engine::kOneConfiguration).Guard("no"),
     "Whether POST /-/commands runs commands, which opens all data types and scripts to HTTP."}};
constexpr server::OptionGroup kOptionGroup = {.title = "Commands over HTTP",
                                              .options = kOptionRows};

class Extension final : public net::HttpExtension {
 public:
  Extension(net::IoLoop* loop, net::HttpServer* http) : loop_(loop), http_(http) {}

  std::unique_ptr<net::HttpRoute> NewRoute(const net::HttpTarget& target,
                                           net::HttpExchange* exchange) override {
    if (!target.is_commands()) return nullptr;
    return std::make_unique<CommandRequest>(loop_, http_, exchange, totals_);
  }
  std::optional<net::BodyRule> RuleForBody(const net::HttpTarget& target) override {
    if (!target.is_commands()) return std::nullopt;
    return BodyRuleOf(loop_, /*is_forwarded=*/false);
  }

 private:
  net::IoLoop* const loop_;
  net::HttpServer* const http_;
  // Requests that another extension has received may outlive this one.
  const std::shared_ptr<Totals> totals_ = std::make_shared<Totals>();
};

std::unique_ptr<net::HttpExtension> MakeHttp(net::IoLoop* loop, net::HttpServer* http) {
  return std::make_unique<Extension>(loop, http);
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.options = &kOptionGroup, .make_http = MakeHttp};

}  // namespace metastore::http_commands

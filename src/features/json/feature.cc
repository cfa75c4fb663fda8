// JSON documents.
#include <algorithm>

#include "cli/doctor/checks.h"
#include "features/json/module.h"
#include "machine/feature_spec.h"

namespace metastore::json {
namespace {

// Not a finding: an upgrade leaves the cluster like this on purpose.
void JudgeRules(const std::vector<doctor::Node>& examined, std::vector<doctor::Verdict>* verdicts) {
  const auto is_old = [](const doctor::Node& node) {
    return node.Option("module-rules") == "0.3.0";
  };
  if (std::ranges::none_of(examined, is_old)) return;
  verdicts->push_back({"modules",
                       "JSON and search keep the rules of 0.3.0; CONFIG SET module-rules redis-8.8 "
                       "makes them follow Redis"});
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.module = JsonModule, .judge_group = JudgeRules};

}  // namespace metastore::json

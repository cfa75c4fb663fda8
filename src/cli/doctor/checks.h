// The checks of `metaStore doctor`: pure functions from a survey to findings and their remedies.
#pragma once

#include <string>
#include <vector>

#include "cli/doctor/survey.h"

namespace metastore::doctor {

struct Finding {
  std::string problem;
  std::string remedy;
};

struct Verdict {
  std::string subject;
  std::string measured = {};  // shown if there is no finding
  std::vector<Finding> findings = {};
  std::string heading = {};  // the shard or shards that it concerns; empty without a shard map
};

// For the checks of features too.
int64_t NumericOption(const Node& node, const std::string& name);
void Report(const Node& node, const std::string& problem, std::string remedy, Verdict* verdict);

// No text contains the value of a secret option.
std::vector<Verdict> Judge(const std::vector<Node>& members);

}  // namespace metastore::doctor

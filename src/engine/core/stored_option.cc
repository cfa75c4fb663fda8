#include "engine/core/stored_option.h"

#include <algorithm>

#include "base/parse.h"

namespace metastore::engine {
namespace {

constexpr StoredOption kOfCentre[] = {
    {"stream-idmp-duration", kCurrentRedis,
     StoreIn<&ClusterSettings::stream_idmp_duration_seconds>},
    {"stream-idmp-maxsize", kCurrentRedis, StoreIn<&ClusterSettings::stream_idmp_maxsize>},
    {"cluster-strict", kBoundedWork, StoreIn<&ClusterSettings::cluster_strict>},
    {"read-only", kReadOnlyOption, StoreIn<&ClusterSettings::read_only>},
    {"module-rules", kRuleSets, StoreIn<&ClusterSettings::module_rules>},
    {"cluster-enabled", kLiveConversion},
};

// The options that are propagated from state machine 10 on.
constexpr std::string_view kPropagatedNames[] = {
    "notify-keyspace-events",
    "client-scope",
    "timeout",
    "tcp-keepalive",
    "client-output-buffer-limit",
    "client-query-buffer-limit",
    "proto-max-bulk-len",
    "active-expire",
    "script-steps",
    "script-memory",
    "hash-max-listpack-entries",
    "hash-max-listpack-value",
    "set-max-intset-entries",
    "set-max-listpack-entries",
    "set-max-listpack-value",
    "zset-max-listpack-entries",
    "zset-max-listpack-value",
    "list-max-listpack-size",
    "list-compress-depth",
    "stream-node-max-bytes",
    "stream-node-max-entries",
    "hll-sparse-max-bytes",
};

}  // namespace

bool ParseStored(std::string_view text, int64_t* value) {
  int64_t number = 0;
  if (!ParseInt64(text, &number) || number < 0) return false;
  *value = number;
  return true;
}

bool ParseStored(std::string_view text, bool* value) {
  if (text != "yes" && text != "no") return false;
  *value = text == "yes";
  return true;
}

bool ParseStored(std::string_view text, std::string* value) {
  *value = text;
  return true;
}

bool ParseStored(std::string_view text, std::vector<std::string>* words) {
  words->clear();
  while (!text.empty()) {
    words->emplace_back(text.substr(0, text.find(' ')));
    text.remove_prefix(std::min(words->back().size() + 1, text.size()));
  }
  return true;
}

std::span<const StoredOption> StoredOptions() {
  static const auto* const all = [] {
    auto* const options = new std::vector<StoredOption>(StoredOptionsOfFeatures());
    options->insert(options->end(), std::begin(kOfCentre), std::end(kOfCentre));
    for (const std::string_view name : kPropagatedNames) options->push_back({name, kBoundedWork});
    return options;
  }();
  return *all;
}

}  // namespace metastore::engine

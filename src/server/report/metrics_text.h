// The text of the Prometheus metrics.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/histogram.h"

namespace metastore::server {

// The value must need no escaping.
template <class Value>
std::string Label(std::string_view name, const Value& value) {
  return fmt::format("{{{}=\"{}\"}}", name, value);
}

// Prometheus's text format. Each name gets the prefix "metastore_".
class Metrics {
 public:
  void Type(std::string_view name, std::string_view type, std::string_view help) {
    out_ += fmt::format("# HELP metastore_{} {}\n# TYPE metastore_{} {}\n", name, help, name, type);
  }
  template <class Value>
  void Sample(std::string_view name, std::string_view labels, const Value& value) {
    out_ += fmt::format("metastore_{}{} {}\n", name, labels, value);
  }
  void Counter(std::string_view name, std::string_view help, uint64_t value) {
    Type(name, "counter", help);
    Sample(name, "", value);
  }
  void Gauge(std::string_view name, std::string_view help, uint64_t value) {
    Type(name, "gauge", help);
    Sample(name, "", value);
  }
  // An empty `kind` adds no label.
  void Buckets(std::string_view name, std::string_view kind, const Histogram& histogram) {
    const std::string prefix = kind.empty() ? "" : fmt::format("kind=\"{}\",", kind);
    std::string bucket = fmt::format("{}_bucket", name);
    uint64_t below = 0;
    for (int i = 0; i + 1 < kLatencyBuckets; ++i) {
      below += histogram.buckets[static_cast<size_t>(i)];
      double bound_s = static_cast<double>(uint64_t{1} << i) / 1e6;
      Sample(bucket, fmt::format("{{{}le=\"{}\"}}", prefix, bound_s), below);
    }
    Sample(bucket, fmt::format("{{{}le=\"+Inf\"}}", prefix), histogram.count);
    std::string labels = kind.empty() ? "" : Label("kind", kind);
    Sample(fmt::format("{}_sum", name), labels, static_cast<double>(histogram.sum_us) / 1e6);
    Sample(fmt::format("{}_count", name), labels, histogram.count);
  }
  std::string Take() { return std::move(out_); }

 private:
  std::string out_;
};

}  // namespace metastore::server

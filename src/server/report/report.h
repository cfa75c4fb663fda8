// Report: what a node says about itself in INFO, the metrics, the status page and the alarms. A
// figure is declared once, as a field of INFO that may also be a metric and a row of the status
// page.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "engine/core/view.h"
#include "replica/replica.h"
#include "server/report/metrics_text.h"

namespace metastore::server {

class Server;  // server/node/server.h

// Of the status page. Rows for the `id` of an existing table are added to that table.
struct Cell {
  std::string text;
  std::string_view tone = {};  // a CSS class of the page
  double fraction = -1;        // drawn as a bar unless negative
};
using Row = std::vector<Cell>;

struct Table {
  std::string_view id;
  std::string_view title;
  std::vector<std::string> columns = {};  // empty for names and values
  std::vector<Row> rows = {};
};

std::string Truncated(const std::string& text, size_t max_bytes);
std::string Count(uint64_t number);
std::string Bytes(uint64_t bytes);
std::string Period(int64_t seconds);
double Fraction(uint64_t part, uint64_t whole);
Cell Usage(uint64_t bytes, uint64_t total_bytes);

// A share of the node's memory, for the status page and MEMORY STATS.
struct MemoryPart {
  std::string_view name;
  std::string_view label;
  uint64_t bytes = 0;
};

class Report {
 public:
  struct Figure {
    // The metric has the field's name unless `as` gives another.
    Figure& Gauge(std::string_view help, std::string_view as = {}) {
      return Publish("gauge", help, as);
    }
    Figure& Counter(std::string_view help, std::string_view as) {
      return Publish("counter", help, as);
    }
    Figure& Publish(std::string_view type, std::string_view help, std::string_view as);
    // For a metric with a label, whose Type has been given.
    template <class Value>
    void Sample(std::string_view metric, std::string_view label, const Value& of) const {
      report->metrics.Sample(metric, Label(label, of), value);
    }
    // Gives the metric a value of its own: in another unit, or one that RESETSTAT does not reset.
    template <class Value>
    Figure& WithTotal(const Value& total) {
      value = fmt::format("{}", +total);
      return *this;
    }
    // Adds a row to a table of the status page.
    Figure& Show(std::string_view table, std::string label,
                 std::string (*format)(uint64_t) = Count);
    // The figure counts bytes of memory that no other such figure includes.
    Figure& Holds(std::string_view part, std::string_view label);

    Report* report;
    std::string name;
    std::string value;
  };

  // For one section of INFO, or without `only_section` for the metrics and the status page.
  explicit Report(std::string_view only_section = {}, bool by_tls = false)
      : only_section_(only_section), section_(only_section), by_tls_(by_tls) {}
  void AskFeatures(Server& server);

  bool is_whole() const { return only_section_.empty(); }
  bool by_tls() const { return by_tls_; }
  // The following fields belong to this section of INFO. False: it is not wanted.
  bool Begin(std::string_view section) {
    section_ = section;
    return is_whole() || section == only_section_;
  }
  template <class Value>
  Figure Field(std::string_view name, const Value& value) {
    Figure figure = {this, std::string(name), fmt::to_string(value)};
    if (section_ == only_section_) text.append(name).append(":").append(figure.value) += "\r\n";
    return figure;
  }
  // Adds a second field, with the suffix "_human".
  Figure Size(std::string_view name, uint64_t bytes);
  void Ratio(std::string_view name, uint64_t a, uint64_t b, std::string_view unit = "");
  // What is mapped is not always resident, so the difference may be below 0, as in Redis.
  void Difference(std::string_view name, uint64_t a, uint64_t b) {
    Field(name, static_cast<int64_t>(a - b));
  }
  // Figures of what there is not here. Monitoring asks for them by name, and one that is missing
  // leaves a gap in its graphs.
  void Zeros(std::initializer_list<std::string_view> names) {
    for (const std::string_view name : names) Field(name, 0);
  }
  void Line(std::string_view line) {
    if (section_ == only_section_) text.append(line).append("\r\n");
  }

  std::string text;  // of the section
  Metrics metrics;
  std::string labels;  // of the metrics that the following fields become
  std::vector<Table> tables;
  std::vector<MemoryPart> memory;
  std::vector<replica::Alarm> alarms;
  std::string place;  // follows the node's ID in the headline

 private:
  std::string_view only_section_;
  std::string_view section_;
  bool by_tls_ = false;
};

}  // namespace metastore::server

#include "server/report/report.h"

#include <algorithm>

#include "base/parse.h"
#include "machine/feature_spec.h"

namespace metastore::server {

std::string Truncated(const std::string& text, size_t max_bytes) {
  return text.size() <= max_bytes ? text : text.substr(0, max_bytes) + "...";
}

std::string Count(uint64_t number) {
  std::string text = std::to_string(number);
  for (size_t at = text.size(); at > 3; at -= 3) text.insert(at - 3, 1, ',');
  return text;
}

std::string Bytes(uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{} B", bytes);
  double value = static_cast<double>(bytes) / 1024;
  const char* prefix = "KMGTPE";
  for (; value >= 1024; value /= 1024) ++prefix;
  return fmt::format("{:.1f} {}iB", value, *prefix);
}

std::string Period(int64_t seconds) {
  if (seconds < 120) return fmt::format("{} s", std::max<int64_t>(0, seconds));
  if (seconds < 2 * 3600) return fmt::format("{} min", seconds / 60);
  if (seconds < 2 * 86400) return fmt::format("{} h", seconds / 3600);
  return fmt::format("{} days", seconds / 86400);
}

double Fraction(uint64_t part, uint64_t whole) {
  return whole == 0 ? 0 : std::min(1.0, static_cast<double>(part) / static_cast<double>(whole));
}

Cell Usage(uint64_t bytes, uint64_t total_bytes) {
  return {Bytes(bytes) + " of " + Bytes(total_bytes), "", Fraction(bytes, total_bytes)};
}

Report::Figure& Report::Figure::Publish(std::string_view type, std::string_view help,
                                        std::string_view as) {
  if (!report->is_whole()) return *this;
  report->metrics.Type(as.empty() ? name : as, type, help);
  report->metrics.Sample(as.empty() ? name : as, report->labels, value);
  return *this;
}

Report::Figure& Report::Figure::Holds(std::string_view part, std::string_view label) {
  report->memory.push_back({part, label, std::strtoull(value.c_str(), nullptr, 10)});
  return *this;
}

Report::Figure& Report::Figure::Show(std::string_view table, std::string label,
                                     std::string (*format)(uint64_t)) {
  if (uint64_t number = 0; report->is_whole() && ParseUint64(value, &number)) {
    report->tables.push_back({table, table, {}, {Row{{std::move(label)}, {format(number)}}}});
  }
  return *this;
}

Report::Figure Report::Size(std::string_view name, uint64_t bytes) {
  Figure figure = Field(name, bytes);
  double value = static_cast<double>(bytes);
  std::string_view units = "BKMGTPE";
  for (; value >= 1024; value /= 1024) units.remove_prefix(1);
  Line(fmt::format("{}_human:{:.{}f}{}", name, value, bytes < 1024 ? 0 : 2, units.front()));
  return figure;
}

void Report::Ratio(std::string_view name, uint64_t a, uint64_t b, std::string_view unit) {
  const double ratio = static_cast<double>(a) / static_cast<double>(std::max<uint64_t>(1, b));
  Field(name, fmt::format("{:.2f}{}", unit == "%" ? 100 * ratio : ratio, unit));
}

void Report::AskFeatures(Server& server) {
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->describe != nullptr) spec->describe(server, this);
    labels.clear();
  }
  section_ = only_section_;
}

}  // namespace metastore::server

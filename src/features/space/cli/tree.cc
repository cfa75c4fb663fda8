#include "features/space/cli/tree.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <span>

#include "base/text/encodings.h"
#include "cli/subcommands/command_line.h"
#include "server/report/report.h"

namespace metastore::space {
namespace {

using Keys = std::span<const SampledKey>;

// A branch is shown if it has this share of the database's keys or bytes.
constexpr double kMinShare = 0.01;
constexpr size_t kMaxBranches = 12;
constexpr size_t kMaxNameBytes = 80;
// A sampled key that stands for more of the bytes is too rare for its weight to be trusted.
constexpr double kMaxShareOfKey = 0.05;
constexpr double kSeveralKeys = 1.5;
constexpr double kMinMissedShare = 0.1;

struct Branch {
  std::string_view name;
  Keys keys;
  Totals totals;
};

void Add(Keys keys, Totals* totals) {
  for (const SampledKey& key : keys) {
    totals->keys += key.weight;
    totals->bytes += key.weight * static_cast<double>(key.bytes);
    totals->with_ttl += key.has_ttl ? key.weight : 0;
  }
}

void PrintRow(const Totals& totals, bool is_estimate, int64_t level, std::string_view name) {
  const auto figure = [&](const std::string& text) { return (is_estimate ? "~" : "") + text; };
  const auto whole = [](double number) { return static_cast<uint64_t>(std::llround(number)); };
  const bool has_keys = totals.keys > 0;
  cli::PrintLine(fmt::format(
      "{:>12} {:>15} {:>9}  {:{}}{}", figure(server::Bytes(whole(totals.bytes))),
      has_keys ? figure(server::Count(whole(totals.keys))) : "-",
      has_keys ? figure(fmt::format("{:.0f}%", 100 * totals.with_ttl / totals.keys)) : "-", "",
      2 * level, name));
}

// The keys are sorted, and share their first `shared` bytes.
void PrintBranches(const Database& database, const TreeOptions& options, Keys keys, size_t shared,
                   int64_t level) {
  std::vector<Branch> branches;
  while (!keys.empty()) {
    const std::string_view first = keys.front().name;
    const size_t end = first.find_first_of(options.separators, shared);
    const std::string_view name = first.substr(0, end == first.npos ? end : end + 1);
    size_t count = 1;
    while (end != first.npos && count < keys.size() && keys[count].name.starts_with(name)) ++count;
    Add(keys.first(count), &branches.emplace_back(Branch{name, keys.first(count), {}}).totals);
    keys = keys.subspan(count);
  }
  std::ranges::stable_sort(branches, std::greater(),
                           [](const Branch& b) { return b.totals.bytes; });
  Totals rest;
  size_t shown = 0;
  for (const Branch& branch : branches) {
    // A sampled key that stands for several is shown by its prefix.
    const bool is_key = branch.keys.size() == 1 && branch.keys[0].weight < kSeveralKeys;
    const bool is_large = branch.totals.bytes >= kMinShare * database.exact.bytes ||
                          (!is_key && branch.totals.keys >= kMinShare * database.exact.keys);
    if (!is_large || shown == kMaxBranches) {
      Add(branch.keys, &rest);
      continue;
    }
    ++shown;
    const std::string name =
        PrintableAscii(is_key ? branch.keys[0].name : branch.name, kMaxNameBytes);
    PrintRow(branch.totals, database.is_estimate && !is_key, level, is_key ? name : name + "*");
    if (branch.keys.size() > 1 && level < options.depth)
      PrintBranches(database, options, branch.keys, branch.name.size(), level + 1);
  }
  if (rest.keys > 0 && (shown > 0 || level == 1))
    PrintRow(rest, database.is_estimate, level, "(other keys)");
}

// Gives the large keys no more weight than the exact size leaves for them.
void FitLargeKeys(Database* database) {
  const auto is_large = [database](const SampledKey& key) {
    return key.weight * static_cast<double>(key.bytes) > kMaxShareOfKey * database->exact.bytes;
  };
  Totals small, large;
  for (const SampledKey& key : database->sample) Add({&key, 1}, is_large(key) ? &large : &small);
  const double left_bytes = database->exact.bytes - small.bytes;
  for (SampledKey& key : database->sample) {
    if (is_large(key) && large.bytes > left_bytes)
      key.weight = std::max(1.0, key.weight * left_bytes / large.bytes);
  }
}

}  // namespace

void PrintHeading() {
  cli::PrintLine(fmt::format("{:>12} {:>15} {:>9}  {}", "size", "keys", "with TTL", "prefix"));
}

void PrintTree(int db, Database database, const TreeOptions& options) {
  PrintRow(database.exact, /*is_estimate=*/false, 0, fmt::format("database {}", db));
  FitLargeKeys(&database);
  std::ranges::sort(database.sample, {}, &SampledKey::name);
  if (options.depth > 0) PrintBranches(database, options, database.sample, 0, 1);
  Totals found;
  Add(database.sample, &found);
  const double missed_bytes = database.exact.bytes - found.bytes;
  if (database.is_estimate && missed_bytes > kMinMissedShare * database.exact.bytes)
    PrintRow({.bytes = missed_bytes}, true, 1, "(large keys outside the sample; raise --sample)");
}

}  // namespace metastore::space

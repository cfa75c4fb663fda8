#include "features/migration/cli/cutover/verification.h"

#include <fmt/format.h>

#include <utility>

#include "cli/subcommands/progress.h"

namespace metastore::migration {
namespace {

constexpr uint64_t kMaxPrintedDifferences = 20;

Result<Totals> CompareSides(const Deployment& source, const client::Endpoint& target,
                            const CompareOptions& options) {
  client::Endpoint master = source.Masters()[0]->endpoint;
  master.timeout_ms = target.timeout_ms;
  Dataset from;
  Dataset to;
  RETURN_IF_ERROR(from.Connect(master, source.is_cluster));
  RETURN_IF_ERROR(to.Connect(target, /*whole_cluster=*/false));
  return Compare(&from, &to, options);
}

}  // namespace

Result<KeysByDatabase> CompareAll(const Deployment& source, const client::Endpoint& target,
                                  bool skips_unsupported) {
  Progress bar("comparing", source.Keys(), Progress::Unit::kKeys);

  KeysByDatabase busy;
  size_t count = 0;
  uint64_t shown = 0;
  CompareOptions options;
  options.on_difference = [](const std::string& /*line*/) {};
  if (skips_unsupported) options.on_unsupported = PrintNotice;
  options.on_different_key = [&](uint64_t db, const std::string& key) {
    if (++count <= kMaxBusyKeys) busy[db].push_back(key);
  };
  options.on_progress = [&](const Totals& totals) {
    bar.Add(totals.keys - std::exchange(shown, totals.keys));
  };
  options.check = [&count] {
    if (count <= kMaxBusyKeys) return Status::Ok();
    return Status::Corruption(fmt::format(
        "more than {} keys differ; try again under less load, or use --no-compare", kMaxBusyKeys));
  };
  RETURN_IF_ERROR(CompareSides(source, target, options).status());
  RETURN_IF_ERROR(options.check());
  return busy;
}

Result<std::vector<std::string>> FindLosses(const Deployment& source,
                                            const client::Endpoint& target) {
  std::vector<std::string> losses;
  CompareOptions options;
  options.on_difference = [&losses](const std::string& line) {
    if (!line.ends_with("only on the target") && losses.size() < kMaxPrintedDifferences) {
      losses.push_back(line);
    }
  };
  options.on_progress = [](const Totals& /*totals*/) {};
  options.check = [&losses] {
    return losses.size() < kMaxPrintedDifferences ? Status::Ok() : Status::NotFound();
  };
  const Status compared = CompareSides(source, target, options).status();
  if (losses.empty()) RETURN_IF_ERROR(compared);
  return losses;
}

Status CompareAgain(const Deployment& source, const client::Endpoint& target,
                    const KeysByDatabase& keys, bool skips_unsupported) {
  uint64_t printed = 0;
  CompareOptions options;
  options.only_keys = &keys;
  if (skips_unsupported) options.on_unsupported = PrintNotice;
  options.on_difference = [&printed](const std::string& line) {
    if (++printed <= kMaxPrintedDifferences) PrintNotice(line);
  };
  options.on_progress = [](const Totals& /*totals*/) {};
  const Result<Totals> totals = CompareSides(source, target, options);
  RETURN_IF_ERROR(totals.status());
  if (totals->differences == 0) return Status::Ok();
  return Status::Corruption(
      fmt::format("the copy differs from the source (differences: {}); --no-compare accepts that",
                  totals->differences));
}

}  // namespace metastore::migration

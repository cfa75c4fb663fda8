#include "features/migration/cli/compare/comparison.h"

#include <fmt/format.h>

#include <chrono>
#include <thread>
#include <utility>

#include "base/clock.h"
#include "engine/core/view.h"

namespace metastore::migration {
namespace {

constexpr int kRechecks = 2;
constexpr std::chrono::milliseconds kRecheckDelay(100);
constexpr size_t kMaxSuspects = 10'000;
constexpr size_t kKeysPerRead = 256;

std::string Quoted(const std::string& name) {
  std::string quoted;
  resp::AppendQuoted(name, &quoted);
  return quoted;
}

class Comparison {
 public:
  Comparison(Dataset* source, Dataset* target, const CompareOptions& options)
      : source_(source), target_(target), options_(options) {}

  Result<Totals> Run() {
    RETURN_IF_ERROR(options_.only_keys != nullptr ? CompareListedKeys() : CompareAllKeys());
    RETURN_IF_ERROR(CompareLibraries());
    return totals_;
  }

 private:
  Status CompareAllKeys() {
    std::set<uint64_t> databases = {0};
    for (Dataset* side : {source_, target_}) RETURN_IF_ERROR(side->ListDatabases(&databases));
    for (const uint64_t db : databases) RETURN_IF_ERROR(CompareDatabase(db));
    return Status::Ok();
  }

  Status CompareListedKeys() {
    for (const auto& [db, keys] : *options_.only_keys) {
      RETURN_IF_ERROR(Select(db));
      Dataset::Keys batch;
      for (const std::string& key : keys) {
        batch.push_back(key);
        if (batch.size() == kKeysPerRead) RETURN_IF_ERROR(OnNewKeys(std::exchange(batch, {})));
      }
      RETURN_IF_ERROR(OnNewKeys(batch));
      RETURN_IF_ERROR(ReportSuspects());
    }
    return Status::Ok();
  }

  Status Select(uint64_t db) {
    db_ = db;
    for (Dataset* side : {source_, target_}) RETURN_IF_ERROR(side->Select(db));
    return Status::Ok();
  }

  Status CompareDatabase(uint64_t db) {
    RETURN_IF_ERROR(Select(db));
    RETURN_IF_ERROR(
        source_->Scan(options_.pattern, [this](const auto& keys) { return OnNewKeys(keys); }));
    RETURN_IF_ERROR(
        target_->Scan(options_.pattern, [this](const auto& keys) { return OnTargetKeys(keys); }));
    return ReportSuspects();
  }

  Status OnTargetKeys(const Dataset::Keys& keys) {
    const auto prints = source_->Read(keys, Depth::kType);
    RETURN_IF_ERROR(prints.status());
    Dataset::Keys extra;
    for (const Fingerprint& print : *prints) {
      if (!print.exists()) extra.push_back(print.key);
    }
    return OnNewKeys(extra);
  }

  Status OnNewKeys(const Dataset::Keys& keys) {
    RETURN_IF_ERROR(FindSuspects(keys));
    totals_.keys += keys.size();
    options_.on_progress(totals_);
    return suspects_.size() >= kMaxSuspects ? ReportSuspects() : Status::Ok();
  }

  Status FindSuspects(const Dataset::Keys& keys, Depth depth = Depth::kEverything) {
    if (options_.check) RETURN_IF_ERROR(options_.check());
    auto source = source_->Read(keys, depth);
    RETURN_IF_ERROR(source.status());
    auto target = target_->Read(keys, depth);
    RETURN_IF_ERROR(target.status());
    // What has expired between the two reads is no difference.
    const int64_t now_ms = SystemClock()->WallMs() + options_.ttl_tolerance_ms;
    for (size_t i = 0; i < keys.size(); ++i) {
      if (db_ == 0 && (source_->IsChangeStream(keys[i]) || target_->IsChangeStream(keys[i])))
        continue;
      for (auto* side : {&source, &target}) (**side)[i].ExpireUntil(now_ms);
      if (options_.on_unsupported && (*source)[i].exists() && !(*target)[i].exists() &&
          (db_ >= engine::kDatabases || (*source)[i].has_unknown_type)) {
        options_.on_unsupported(fmt::format("unsupported: key {} of database {}: {}",
                                            Quoted(keys[i]), db_, (*source)[i].type));
        continue;
      }
      if (depth == Depth::kEverything && NeedLongDocuments((*source)[i], (*target)[i])) {
        RETURN_IF_ERROR(FindSuspects({keys[i]}, Depth::kLongDocuments));
        continue;
      }
      std::string difference = Difference((*source)[i], (*target)[i], options_.ttl_tolerance_ms);
      if (!difference.empty()) suspects_[keys[i]] = std::move(difference);
    }
    return Status::Ok();
  }

  Status ReportSuspects() {
    for (int i = 0; i < kRechecks && !suspects_.empty(); ++i) {
      std::this_thread::sleep_for(kRecheckDelay);
      Dataset::Keys keys;
      for (const auto& suspect : std::exchange(suspects_, {})) {
        keys.push_back(suspect.first);
        if (keys.size() == kKeysPerRead) RETURN_IF_ERROR(FindSuspects(std::exchange(keys, {})));
      }
      RETURN_IF_ERROR(FindSuspects(keys));
    }
    // A move makes keys seem missing, or lets a scan miss them.
    for (const Dataset* side : {source_, target_}) RETURN_IF_ERROR(side->CheckUnmoved());
    for (const auto& [key, difference] : std::exchange(suspects_, {})) {
      if (options_.on_different_key) options_.on_different_key(db_, key);
      Report(fmt::format("db {} key {}: {}", db_, Quoted(key), difference));
    }
    return Status::Ok();
  }

  Status CompareLibraries() {
    auto source = source_->ListLibraries();
    RETURN_IF_ERROR(source.status());
    auto target = target_->ListLibraries();
    RETURN_IF_ERROR(target.status());
    for (const auto& library : *target) source->try_emplace(library.first);
    totals_.libraries = source->size();
    for (const auto& [name, code] : *source) {
      const std::set<std::string>& other = (*target)[name];
      if (code == other) continue;
      std::string_view difference = "the code differs";
      if (code.empty()) difference = "only on the target";
      if (other.empty()) difference = "missing on the target";
      Report(fmt::format("library {}: {}", Quoted(name), difference));
    }
    return Status::Ok();
  }

  void Report(const std::string& line) {
    ++totals_.differences;
    options_.on_difference(line);
  }

  Dataset* const source_;
  Dataset* const target_;
  const CompareOptions& options_;
  uint64_t db_ = 0;
  std::map<std::string, std::string> suspects_;  // the latest difference of each key
  Totals totals_;
};

}  // namespace

Result<Totals> Compare(Dataset* source, Dataset* target, const CompareOptions& options) {
  return Comparison(source, target, options).Run();
}

}  // namespace metastore::migration

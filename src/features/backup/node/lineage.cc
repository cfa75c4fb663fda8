#include "features/backup/node/lineage.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace metastore::backup {
namespace {

// What one cluster's files cover, from its oldest backup on.
struct Span {
  std::string key;
  uint64_t history_id = 0;  // a restore keeps it
  int64_t first_ms = INT64_MAX;
  int64_t last_ms = 0;
  raft::Index first_index = UINT64_MAX;
  raft::Index last_index = 0;
};

// Returns false if a file cannot be read, because it could change the choice.
bool Extend(const Repository& repository, Span* span) {
  const Result<std::vector<std::string>> paths = repository.Manifests();
  const Result<std::vector<Segment>> segments = repository.Segments();
  if (!paths.ok() || !segments.ok()) return false;
  for (const std::string& path : *paths) {
    const Result<Backup> backup = OpenStoredBackup(path);
    if (!backup.ok()) return false;
    const Manifest& manifest = backup->manifest;
    span->history_id = manifest.history_id;
    span->first_ms = std::min(span->first_ms, manifest.taken_ms);
    span->last_ms = std::max(span->last_ms, manifest.taken_ms);
    span->first_index = std::min(span->first_index, manifest.index);
    span->last_index = std::max(span->last_index, manifest.index);
  }
  for (const Segment& segment : *segments) {
    span->last_ms = std::max(span->last_ms, segment.end_ms);
    span->last_index = std::max(span->last_index, segment.last);
  }
  return true;
}

// Oldest first. Empty unless each cluster continues the one before it.
std::vector<Span> Succession(const Clusters& clusters) {
  std::vector<Span> spans;
  for (const auto& [key, repositories] : clusters) {
    Span span{.key = key};
    for (const Repository& repository : repositories) {
      if (!Extend(repository, &span)) return {};
    }
    if (span.history_id == 0) return {};
    spans.push_back(std::move(span));
  }
  std::sort(spans.begin(), spans.end(),
            [](const Span& a, const Span& b) { return a.first_ms < b.first_ms; });
  for (size_t i = 1; i < spans.size(); ++i) {
    const Span& before = spans[i - 1];
    if (spans[i].history_id != before.history_id || spans[i].first_ms <= before.last_ms) return {};
  }
  return spans;
}

}  // namespace

std::optional<std::string> ChooseInLineage(const Clusters& clusters,
                                           const std::optional<LogPoint>& point) {
  std::vector<Span> spans = Succession(clusters);
  if (spans.empty()) return std::nullopt;
  if (point && point->time_ms) {
    while (spans.size() > 1 && spans.back().first_ms > *point->time_ms) spans.pop_back();
  } else if (point) {
    std::erase_if(spans, [&point](const Span& span) {
      return point->index <= span.first_index || point->index > span.last_index + 1;
    });
    if (spans.size() != 1) return std::nullopt;
  }
  return spans.back().key;
}

}  // namespace metastore::backup

// ChangeAudit: replays the change stream into a model and compares that with the stored keys. The
// stream must cover all keys and must not be trimmed. Keys that are older than it are ignored.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "features/changes/change.h"

namespace metastore::testing_support {

class ChangeAudit {
 public:
  // Replays the entries since the last call. Returns the first difference, or nothing.
  std::string Check(const engine::View& view);
  uint64_t changes() const { return position_.seq; }

 private:
  struct Key {
    int64_t revision = 0;
    std::optional<std::string> value;
  };

  void Replay(const changes::Change& change);
  std::string Compare(const engine::View& view, int db, std::string_view stream_key) const;

  types::StreamId position_;
  int64_t first_revision_ = INT64_MAX;
  int64_t last_revision_ = 0;
  std::array<std::map<std::string, Key>, engine::kDatabases> model_;
};

}  // namespace metastore::testing_support

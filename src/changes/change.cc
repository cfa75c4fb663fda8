#include "changes/change.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/format.h"
#include "base/parse.h"
#include "changes/stream_settings.h"

namespace metastore::changes {
namespace {

constexpr std::string_view kEvents[] = {"set", "del", "expired", "evicted", "flushdb", "swapdb"};

class FieldList {
 public:
  void Add(std::string_view name, std::string_view value) {
    words_[size_++] = name;
    words_[size_++] = value;
  }
  void Add(std::string_view name, int64_t value) {
    char* digits = digits_[size_ / 2];
    Add(name, std::string_view(digits, FormatInt64(value, digits)));
  }
  types::StreamFields words() const { return {words_.data(), size_}; }

 private:
  static constexpr size_t kMaxFields = 8;

  std::array<std::string_view, 2 * kMaxFields> words_;
  char digits_[kMaxFields][kMaxInt64Chars];
  size_t size_ = 0;
};

bool ParseField(std::string_view name, std::string_view text, Change* change) {
  if (name == "db") return ParseInt64(text, &change->db);
  if (name == "revision") return ParseInt64(text, &change->revision);
  if (name == "expires_at_ms") return ParseInt64(text, &change->expires_at_ms.emplace());
  if (name == "other_db") return ParseInt64(text, &change->other_db.emplace());
  if (name == "key") change->key = text;
  if (name == "event") change->event = text;
  if (name == "type") change->type = text;
  if (name == "value") change->value = text;
  return true;
}

}  // namespace

std::optional<Change> Change::Parse(types::StreamFields fields) {
  Change change;
  for (size_t i = 0; i + 1 < fields.size(); i += 2) {
    if (!ParseField(fields[i], fields[i + 1], &change)) return std::nullopt;
  }
  if (change.revision == 0 || std::ranges::count(kEvents, change.event) == 0) return std::nullopt;
  return change;
}

void Change::AppendTo(types::WritableStream* stream, types::StreamId id) const {
  FieldList fields;
  fields.Add("db", db);
  fields.Add("key", key);
  fields.Add("event", event);
  fields.Add("revision", revision);
  if (!type.empty()) fields.Add("type", type);
  if (expires_at_ms) fields.Add("expires_at_ms", *expires_at_ms);
  if (value) fields.Add("value", *value);
  if (other_db) fields.Add("other_db", *other_db);
  stream->Append(id, fields.words());
}

std::optional<types::Stream> FindStream(const engine::View& view, std::string* key) {
  const StreamSettings settings = StreamSettings::Read(view);
  if (!settings.on()) return std::nullopt;
  Result<types::Stream> stream = types::Stream::Find(view, 0, settings.key);
  if (!stream.ok()) return std::nullopt;
  if (key != nullptr) *key = settings.key;
  return std::move(*stream);
}

ReadEnd ReadChanges(const types::Stream& stream, types::StreamId* position,
                    const std::function<bool(types::StreamId, const Change&)>& visit) {
  bool stopped = false;
  if (types::StreamId next = *position; next.Increment()) {
    stream.ForEach(next, types::kMaxStreamId, [&](types::StreamId id, types::StreamFields fields) {
      const std::optional<Change> change = Change::Parse(fields);
      if (!change || id.seq != position->seq + 1) return false;
      stopped = !visit(id, *change);
      *position = id;
      return !stopped;
    });
  }
  if (*position == stream.info().last_id) return ReadEnd::kCaughtUp;
  return stopped ? ReadEnd::kStopped : ReadEnd::kGap;
}

}  // namespace metastore::changes

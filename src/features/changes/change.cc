#include "features/changes/change.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/format.h"
#include "base/parse.h"
#include "features/changes/stream_settings.h"

namespace metastore::changes {
namespace {

constexpr std::string_view kEvents[] = {"set",     "del",    "expired", "evicted",
                                        "flushdb", "swapdb", kSlotsOut, kSlotsIn};

void PutField(std::string* out, std::string_view name, std::string_view value) {
  PutBytes(out, name);
  PutBytes(out, value);
}

void PutField(std::string* out, std::string_view name, int64_t value) {
  char digits[kMaxInt64Chars];
  PutField(out, name, std::string_view(digits, FormatInt64(value, digits)));
}

MoveMarker& MarkerOf(Change* change) {
  return change->move ? *change->move : change->move.emplace();
}

bool ParseField(std::string_view name, std::string_view text, Change* change) {
  if (name == "db") return ParseInt64(text, &change->db);
  if (name == "revision") return ParseInt64(text, &change->revision);
  if (name == "expires_at_ms") return ParseInt64(text, &change->expires_at_ms.emplace());
  if (name == "other_db") return ParseInt64(text, &change->other_db.emplace());
  if (name == "move") return ParseInt64(text, &MarkerOf(change).id);
  if (name == "from") return ParseInt64(text, &MarkerOf(change).from);
  if (name == "to") return ParseInt64(text, &MarkerOf(change).to);
  if (name == "slots") MarkerOf(change).slots = text;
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
  const bool is_marker = change.event == kSlotsOut || change.event == kSlotsIn;
  if (is_marker != change.move.has_value()) return std::nullopt;
  return change;
}

size_t Change::AppendTo(std::string* out) const {
  PutField(out, "db", db);
  PutField(out, "key", key);
  const size_t key_offset = out->size() - key.size();
  PutField(out, "event", event);
  PutField(out, "revision", revision);
  if (!type.empty()) PutField(out, "type", type);
  if (expires_at_ms) PutField(out, "expires_at_ms", *expires_at_ms);
  if (value) PutField(out, "value", *value);
  if (other_db) PutField(out, "other_db", *other_db);
  if (move) {
    PutField(out, "move", move->id);
    PutField(out, "from", move->from);
    PutField(out, "to", move->to);
    PutField(out, "slots", move->slots);
  }
  return key_offset;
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

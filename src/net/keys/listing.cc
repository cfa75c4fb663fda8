#include "net/keys/listing.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/algorithms/crc16.h"
#include "commands/core/command_table.h"
#include "engine/core/slot_states.h"
#include "machine/feature_spec.h"
#include "net/keys/contents.h"
#include "net/keys/json.h"
#include "net/keys/watch.h"
#include "types/core/key_query.h"
#include "types/core/keyspace_rows.h"
#include "types/core/revision_floor.h"
#include "types/inspect.h"
#include "types/string_value.h"

namespace metastore::net {
namespace {

constexpr uint64_t kCursorEnd = uint64_t{1} << (64 - types::kCursorShift);
constexpr uint64_t kCursorsPerSlot = kCursorEnd / kSlots;

// The cursors [first, second) at which a key with the prefix can lie.
std::pair<uint64_t, uint64_t> CursorRange(std::string_view prefix) {
  const std::optional<int> slot = SlotOfPrefix(prefix);
  if (!slot) return {0, kCursorEnd};
  const uint64_t first = static_cast<uint64_t>(*slot) * kCursorsPerSlot;
  return {first, first + kCursorsPerSlot};
}

// The first slot from `slot` on that this shard does not serve, or `end`.
int EndOfServedSlots(const engine::View& view, int slot, int end) {
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  if (states == nullptr) return end;
  while (slot < end && IsReadable(states->Of(slot))) ++slot;
  return slot;
}

using VisitKey = std::function<bool(std::string_view key, const types::Header& header)>;

// Visits the keys in the first part of each slot, which is also fair to many keys with one hash
// tag. Returns the next cursor, or 0 at `end`.
uint64_t VisitSample(const Viewer& viewer, const KeysQuery& query, uint64_t cursor, uint64_t end,
                     const VisitKey& visit) {
  const auto is_sampled = [width = kCursorsPerSlot / query.sample](uint64_t place) {
    return place % kCursorsPerSlot < width;
  };
  uint64_t examined = 0;
  bool wants_more = true;
  const auto examine = [&](std::string_view key, const types::Header& header) {
    const uint64_t place = types::KeyHash(key) >> types::kCursorShift;
    if (place < end && is_sampled(place) && key.starts_with(query.prefix) &&
        MaySee(viewer.user, key, viewer.db)) {
      wants_more = visit(key, header);
    }
  };
  do {
    constexpr uint64_t kKeysPerScan = 4;
    cursor = types::Scan(viewer.view, viewer.db, cursor, kKeysPerScan, examine);
    examined += kKeysPerScan;
    if (!is_sampled(cursor)) cursor += kCursorsPerSlot - cursor % kCursorsPerSlot;
  } while (cursor != 0 && cursor < end && wants_more && examined < kMaxExaminedKeys);
  return cursor < end ? cursor : 0;
}

JsonObject Describe(const engine::View& view, std::string_view key, const types::Header& header,
                    const types::RevisionFloor& floor) {
  JsonObject json;
  AddKey(key, &json);
  json.AddText("type", types::TypeName(header.type));
  json.AddNumber("revision", static_cast<int64_t>(floor.RevisionOf(key, header)));
  if (header.deadline_ms) json.AddNumber("expires_at_ms", view.ToWallClock(*header.deadline_ms));
  return json;
}

bool MayRead(const Viewer& viewer, std::string_view key, const types::Record& record) {
  return viewer.May(types::OutlineOf(record).command, "", key);
}

void AddStoredBytes(const Viewer& viewer, std::string_view key, const types::Record& record,
                    JsonObject* entry) {
  constexpr uint64_t kSampledElements = 5;  // the default of MEMORY USAGE
  if (viewer.May("memory", "usage", key))
    entry->AddNumber("bytes", types::UsageBytes(viewer.view, key, record, kSampledElements));
}

// Adds what the query asks for. Returns the bytes that a preview has read.
uint64_t AddDetails(const Viewer& viewer, const KeysQuery& query, std::string_view key,
                    JsonObject* entry) {
  if (query.values) {
    Result<types::String> value = types::String::Find(viewer.view, viewer.db, key);
    if (value.ok() && value->size() <= kMaxListedValueBytes)
      entry->AddBytes("value", value->Read());
  }
  if (!query.preview && query.sample == 0) return 0;
  const std::optional<types::Record> record = types::Peek(viewer.view, viewer.db, key);
  if (!record) return 0;
  if (query.sample != 0) AddStoredBytes(viewer, key, *record, entry);
  if (!query.preview || !MayRead(viewer, key, *record)) return 0;
  return AddPreview(viewer, key, *record, entry);
}

// A user who may not GET the key does not learn whether it exists.
KeyPage OpenKey(const Viewer& viewer, const std::string& key, const types::BrowsePlace& place) {
  const engine::View& view = viewer.view;
  const std::optional<types::Record> record = types::Peek(view, viewer.db, key);
  KeyPage page;
  bool is_shown = record && MayRead(viewer, key, *record);
  const types::RevisionFloor floor(view, viewer.db);
  JsonObject json = is_shown ? Describe(view, key, record->header(), floor) : JsonObject();
  if (is_shown) {
    AddStoredBytes(viewer, key, *record, &json);
    AddContents(viewer, key, *record, place, &json);
  }
  if (record && record->header().deadline_ms.value_or(INT64_MAX) <= view.now_ms())
    page.overdue_key = key;
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->show_name != nullptr && spec->show_name(viewer, key, &json)) is_shown = true;
  }
  if (is_shown) {
    page.json = json.Finish();
  } else if (!MaySee(viewer.user, key, viewer.db)) {
    page.denied_command = "get";
  } else if (record) {
    page.denied_command = types::OutlineOf(*record).command;
  }
  return page;
}

}  // namespace

std::optional<int> SlotOfPrefix(std::string_view prefix) {
  const size_t open = prefix.find('{');
  const size_t close = prefix.find('}', open);
  if (close == std::string_view::npos || close == open + 1) return std::nullopt;
  return KeySlot(prefix);
}

int FirstListedSlot(const KeysQuery& query) {
  if (query.key) return KeySlot(*query.key);
  const auto [begin, end] = CursorRange(query.prefix);
  return static_cast<int>(std::clamp(query.cursor, begin, end - 1) / kCursorsPerSlot);
}

KeyPage ListKeys(const engine::View& view, const commands::User& user, const KeysQuery& query,
                 const EventIdFormat& event_id) {
  const Viewer viewer = {view, user, query.db};
  const int first_slot = FirstListedSlot(query);
  const int end_slot = EndOfServedSlots(view, first_slot, query.key ? first_slot + 1 : kSlots);
  KeyPage page;
  page.is_elsewhere = end_slot == first_slot;
  if (page.is_elsewhere) return page;
  if (query.key) return OpenKey(viewer, *query.key, query.place);
  const uint64_t served_end = static_cast<uint64_t>(end_slot) * kCursorsPerSlot;
  const types::RevisionFloor floor(view, query.db);
  std::vector<std::pair<std::string, std::string>> listed;  // names and their descriptions
  uint64_t bytes = 0, last_place = 0, first_unlisted = 0;
  const auto visit = [&](std::string_view key, const types::Header& header) {
    if (first_unlisted != 0) return false;
    // A cursor cannot separate keys with the same hash.
    const uint64_t place = types::KeyHash(key) >> types::kCursorShift;
    if ((listed.size() >= query.limit || bytes >= kMaxPageBytes) && place != last_place) {
      first_unlisted = place;
      return false;
    }
    last_place = place;
    JsonObject entry = Describe(view, key, header, floor);
    bytes += AddDetails(viewer, query, key, &entry);
    bytes += listed.emplace_back(key, entry.Finish()).second.size();
    if (header.deadline_ms && *header.deadline_ms <= view.now_ms()) page.overdue_key = key;
    return true;
  };

  const auto [begin, end] = CursorRange(query.prefix);
  const uint64_t first = std::max(query.cursor, begin), last = std::min(end, served_end);
  const auto may_see = [&](std::string_view key) { return MaySee(user, key, query.db); };
  uint64_t cursor = query.sample != 0
                        ? VisitSample(viewer, query, first, last, visit)
                        : types::QueryKeys(view, query.db,
                                           {.prefixes = {&query.prefix, 1},
                                            .matches = may_see,
                                            .cursor = first,
                                            .end_slot = static_cast<int>(last / kCursorsPerSlot),
                                            .effort = kMaxExaminedKeys,
                                            .visited_keys = query.limit},
                                           visit);
  if (first_unlisted != 0) cursor = first_unlisted;
  if (cursor == 0 && served_end < end) cursor = served_end;

  if (query.cursor == 0 && cursor == 0) std::ranges::sort(listed);
  std::string keys = "[";
  for (const auto& [name, text] : listed) keys.append(keys.size() > 1 ? "," : "").append(text);
  JsonObject json;
  json.AddJson("keys", keys + ']');
  if (cursor != 0) json.AddText("cursor", std::to_string(cursor));
  // No pattern covers this name unless it covers every name with the prefix.
  if (query.preview && !may_see(query.prefix + "\x01\xfe")) json.AddJson("is_filtered", "true");
  if (const auto last_id = EventSource::Get().last_id(view); last_id && query.db == 0) {
    const std::string id = event_id(*last_id);
    if (!id.empty()) json.AddText("event_id", id);
  }
  page.json = json.Finish();
  return page;
}

bool MaySee(const commands::User& user, std::string_view key, int db) {
  static const commands::NamedCommand kGet = {server::CommandTable::All().Find("get")->spec};
  const std::string_view args[] = {"get", key};
  return user.MayDoEverything() || user.Check(kGet, args, {db}).ok();
}

}  // namespace metastore::net

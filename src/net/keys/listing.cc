#include "net/keys/listing.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/algorithms/crc16.h"
#include "commands/core/command_table.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/slot_states.h"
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

// The first slot from `slot` on that this shard does not serve, or kSlots.
int EndOfServedSlots(const engine::View& view, int slot) {
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  if (states == nullptr) return kSlots;
  while (slot < kSlots && IsReadable(states->Of(slot))) ++slot;
  return slot;
}

// Throws LimitReached once it has read kMaxPageBytes. A leaf knows the sizes of the values that are
// stored outside it, so a larger value is refused before it is loaded.
class BoundedView final : public engine::View {
 public:
  explicit BoundedView(const View& base) : base_(base) { ShareTimeOf(base); }
  uint64_t read_bytes() const { return read_bytes_; }

  bool Get(engine::Family family, std::string_view key, std::string* value) const override {
    return base_.Get(family, key, value) && (Charge(value->size()), true);
  }
  engine::PageRef GetPage(const engine::PageId& id) const override {
    engine::PageRef page = base_.GetPage(id);
    if (page != nullptr) Charge(page->bytes());
    for (size_t i = 0; page != nullptr && page->leaf() && i < page->size(); ++i) {
      if ((*page)[i].weight() > kMaxPageBytes) throw unwind::LimitReached();
    }
    return page;
  }
  // Only an unpaged collection needs one, and its rows may have any size.
  std::unique_ptr<engine::Iterator> NewIterator(engine::Family, std::string_view,
                                                std::string_view) const override {
    throw unwind::LimitReached();
  }
  const engine::DatabaseMap& databases() const override { return base_.databases(); }
  engine::KeyCounts Counts(uint8_t prefix) const override { return base_.Counts(prefix); }

 private:
  void Charge(uint64_t bytes) const {
    if ((read_bytes_ += bytes) > kMaxPageBytes) throw unwind::LimitReached();
  }

  const View& base_;
  mutable uint64_t read_bytes_ = 0;
};

// Fields and members are stored inside pages, whose size is unknown until they are loaded.
bool MayHaveHugePages(const types::Record& record) {
  const types::Type type = record.header().type;
  std::string_view payload = record.payload();
  return type != types::Type::kString && type != types::Type::kList &&
         types::CollectionHeader::Take(&payload).peak_bytes > kMaxPageBytes;
}

// Does not split a UTF-8 character, which would make the whole text binary.
std::string_view StartOf(std::string_view bytes) {
  size_t end = kMaxPreviewTextBytes;
  while (end < bytes.size() && end + 3 > kMaxPreviewTextBytes && (bytes[end] & 0xc0) == 0x80) --end;
  return bytes.substr(0, end);
}

// Returns the bytes that it has read.
uint64_t AddPreview(const engine::View& view, const commands::User& user, std::string_view key,
                    JsonObject* entry) {
  const std::optional<types::Record> record = types::Peek(view, 0, key);
  if (!record) return 0;
  const types::Outline outline = types::OutlineOf(*record);
  // The ACL checks no key patterns unless the number of arguments fits the command.
  const commands::NamedCommand read = {server::CommandTable::All().Find(outline.command)->spec};
  std::vector<std::string_view> args(std::abs(read.spec->arity), key);
  args[0] = outline.command;
  const std::string stream =
      user.IsConfined() ? engine::ReadClusterSettings(view).change_stream : "";
  if (!user.Check(read, args, {0, stream}).ok()) return 0;
  BoundedView bounded(view);
  // This hides a hash's overdue fields. If the key itself is overdue, the listing is repeated.
  if (record->header().deadline_ms.value_or(INT64_MAX) > view.now_ms()) bounded.ExpireByEstimate();
  std::vector<std::string> elements;
  bool has_more = MayHaveHugePages(*record);
  const types::Type type = record->header().type;
  const bool has_names = type == types::Type::kHash || type == types::Type::kZset;
  const auto add = [&](std::string_view name, std::string_view value) {
    has_more = elements.size() == kMaxPreviewElements;
    JsonObject element;
    if (has_names || !name.empty()) element.AddBytes("name", StartOf(name));
    element.AddBytes("value", StartOf(value));
    if (!has_more) elements.push_back(element.Finish());
    return !has_more;
  };
  try {
    if (!has_more) types::VisitFirst(bounded, 0, key, *record, kMaxPreviewTextBytes + 1, add);
  } catch (const unwind::LimitReached&) {
    has_more = true;
  }
  JsonObject preview;
  preview.AddNumber("size", outline.size);
  preview.AddText("unit", outline.unit);
  preview.AddJson("elements", JsonArray(elements, std::identity()));
  preview.AddJson("has_more", has_more ? "true" : "false");
  entry->AddJson("preview", preview.Finish());
  return record->payload().size() + bounded.read_bytes();
}

JsonObject Describe(const engine::View& view, std::string_view key, const types::Header& header,
                    const types::RevisionFloor& floor, bool with_value) {
  JsonObject json;
  AddKey(key, &json);
  json.AddText("type", types::TypeName(header.type));
  json.AddNumber("revision", static_cast<int64_t>(floor.RevisionOf(key, header)));
  if (header.deadline_ms) json.AddNumber("expires_at_ms", view.ToWallClock(*header.deadline_ms));
  if (with_value) {
    Result<types::String> value = types::String::Find(view, 0, key);
    if (value.ok() && value->size() <= kMaxListedValueBytes) json.AddBytes("value", value->Read());
  }
  return json;
}

}  // namespace

std::optional<int> SlotOfPrefix(std::string_view prefix) {
  const size_t open = prefix.find('{');
  const size_t close = prefix.find('}', open);
  if (close == std::string_view::npos || close == open + 1) return std::nullopt;
  return KeySlot(prefix);
}

int FirstListedSlot(const KeysQuery& query) {
  const auto [begin, end] = CursorRange(query.prefix);
  return static_cast<int>(std::clamp(query.cursor, begin, end - 1) / kCursorsPerSlot);
}

KeyPage ListKeys(const engine::View& view, const commands::User& user, const KeysQuery& query,
                 const EventIdFormat& event_id) {
  KeyPage page;
  const int first_slot = FirstListedSlot(query);
  const int end_slot = EndOfServedSlots(view, first_slot);
  page.is_elsewhere = end_slot == first_slot;
  if (page.is_elsewhere) return page;
  const uint64_t served_end = static_cast<uint64_t>(end_slot) * kCursorsPerSlot;
  const types::RevisionFloor floor(view, 0);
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
    JsonObject entry = Describe(view, key, header, floor, query.values);
    if (query.preview) bytes += AddPreview(view, user, key, &entry);
    bytes += listed.emplace_back(key, entry.Finish()).second.size();
    if (header.deadline_ms && *header.deadline_ms <= view.now_ms()) page.overdue_key = key;
    return true;
  };

  const auto [begin, end] = CursorRange(query.prefix);
  uint64_t cursor =
      types::QueryKeys(view, 0,
                       {.prefixes = {&query.prefix, 1},
                        .matches = [&user](std::string_view key) { return MaySee(user, key); },
                        .cursor = std::max(query.cursor, begin),
                        .end_slot = static_cast<int>(std::min(end, served_end) / kCursorsPerSlot),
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
  if (const auto last_id = EventSource::Get().last_id(view)) {
    const std::string id = event_id(*last_id);
    if (!id.empty()) json.AddText("event_id", id);
  }
  page.json = json.Finish();
  return page;
}

bool MaySee(const commands::User& user, std::string_view key) {
  static const commands::NamedCommand kGet = {server::CommandTable::All().Find("get")->spec};
  const std::string_view args[] = {"get", key};
  return user.MayDoEverything() || user.Check(kGet, args, {}).ok();
}

}  // namespace metastore::net

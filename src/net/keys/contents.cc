#include "net/keys/contents.h"

#include <fmt/format.h>

#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "base/text/encodings.h"
#include "types/stream.h"
#include "types/tree/tree.h"

namespace metastore::net {
namespace {

// A leaf knows the sizes of the values that are stored outside it. One that would exceed
// kMaxLoadedBytes is read as empty. The size of a page is unknown until it is loaded, so pages may
// take as much again, and then LimitReached is thrown.
class BoundedView final : public engine::View {
 public:
  explicit BoundedView(const View& base) : base_(base) { ShareTimeOf(base); }
  uint64_t read_bytes() const { return read_bytes_; }
  // The size of the value that was left out since the last call, or 0.
  uint64_t TakeOmitted() const { return std::exchange(omitted_bytes_, 0); }

  bool Get(engine::Family family, std::string_view key, std::string* value) const override {
    omitted_bytes_ = 0;
    const auto large = large_values_.find(key);
    if (large == large_values_.end() || read_bytes_ + large->second <= kMaxLoadedBytes)
      return base_.Get(family, key, value) && (Charge(value->size()), true);
    omitted_bytes_ = large->second;
    value->clear();
    return true;
  }
  engine::PageRef GetPage(const engine::PageId& id) const override {
    engine::PageRef page = base_.GetPage(id);
    if (page != nullptr) Charge(page->bytes());
    for (size_t i = 0; page != nullptr && page->leaf() && i < page->size(); ++i) {
      if (!(*page)[i].external) continue;
      const auto value = types::ExternalValue::Decode((*page)[i].value);
      if (value.size <= kAlwaysLoadedBytes) continue;
      const engine::InlineBytes key = engine::PageId{id.collection, value.number}.InlineKey();
      large_values_.emplace(std::string_view(key), value.size - value.head.size());
    }
    return page;
  }
  // Only a collection of state machine 2 or 3 that awaits its conversion needs one.
  std::unique_ptr<engine::Iterator> NewIterator(engine::Family family, std::string_view lower,
                                                std::string_view upper) const override {
    return base_.NewIterator(family, lower, upper);
  }
  const engine::DatabaseMap& databases() const override { return base_.databases(); }
  engine::KeyCounts Counts(uint8_t prefix) const override { return base_.Counts(prefix); }

 private:
  static constexpr uint64_t kAlwaysLoadedBytes = 64 << 10;

  void Charge(uint64_t bytes) const {
    if ((read_bytes_ += bytes) > 2 * kMaxLoadedBytes) throw unwind::LimitReached();
  }

  const View& base_;
  mutable std::map<std::string, uint64_t, std::less<>> large_values_;
  mutable uint64_t read_bytes_ = 0;
  mutable uint64_t omitted_bytes_ = 0;
};

// Members are stored inside pages, so a huge one cannot be left out.
bool MayHaveHugePages(const types::Record& record) {
  const types::Type type = record.header().type;
  std::string_view payload = record.payload();
  return (type == types::Type::kSet || type == types::Type::kZset) &&
         types::CollectionHeader::Take(&payload).peak_bytes > kMaxLoadedBytes;
}

void AddTruncated(const std::string& name, std::string_view start, uint64_t bytes,
                  uint64_t max_bytes, JsonObject* json) {
  start = types::StartOfText(start, max_bytes);
  json->AddBytes(name, start);
  if (start.size() < bytes) json->AddNumber(name + "_length", bytes);
}

struct Elements {
  JsonObject json;
  std::string_view form;
  bool has_more = false;
  bool has_next = false;  // false with has_more: the rest is too large to show
  uint64_t read_bytes = 0;
};

Elements ReadElements(const Viewer& viewer, std::string_view key, const types::Record& record,
                      types::BrowseLimits limits, types::BrowsePlace* place) {
  BoundedView bounded(viewer.view);
  // This hides a hash's overdue fields. If the key itself is overdue, the request is repeated.
  if (record.header().deadline_ms.value_or(INT64_MAX) > viewer.view.now_ms())
    bounded.ExpireByEstimate();
  Elements found;
  std::vector<std::string> texts;
  const auto show = [&](const types::ShownElement& element) {
    JsonObject json;
    if (element.name)
      AddTruncated("name", *element.name, element.name->size(), limits.text_bytes, &json);
    const uint64_t omitted_bytes = element.value.empty() ? bounded.TakeOmitted() : 0;
    AddTruncated("value", element.value, element.value_bytes + omitted_bytes, limits.text_bytes,
                 &json);
    if (!element.part.empty()) json.AddText("part", EncodeBase64(element.part));
    texts.push_back(json.Finish());
    found.form = element.form;
  };
  try {
    if (MayHaveHugePages(record)) throw unwind::LimitReached();
    found.has_more = found.has_next =
        types::Browse(bounded, viewer.db, key, record, limits, place, show);
  } catch (const unwind::LimitReached&) {
    found.has_more = true;
    found.has_next = !texts.empty();
  }
  const types::Outline outline = types::OutlineOf(record);
  found.json.AddNumber("size", outline.size);
  found.json.AddText("unit", outline.unit);
  found.json.AddJson("elements", JsonArray(texts, std::identity()));
  found.read_bytes = record.payload().size() + bounded.read_bytes();
  return found;
}

void AddGroups(const types::Stream& stream, JsonObject* json) {
  std::vector<std::string> groups;
  bool has_more = false;
  stream.ForEachGroup([&](std::string_view name, const types::StreamGroup& group) {
    has_more = groups.size() == kMaxOpenedElements;
    if (has_more) return false;
    JsonObject each;
    AddTruncated("name", name, name.size(), kMaxPreviewTextBytes, &each);
    each.AddNumber("consumers", group.consumers);
    each.AddNumber("pending", group.pending);
    each.AddText("last_delivered_id", group.last_id.ToString());
    if (const std::optional<int64_t> lag = stream.Lag(group)) each.AddNumber("lag", *lag);
    groups.push_back(each.Finish());
    return true;
  });
  json->AddJson("groups", JsonArray(groups, std::identity()));
  if (has_more) json->AddJson("has_more_groups", "true");
}

}  // namespace

uint64_t AddPreview(const Viewer& viewer, std::string_view key, const types::Record& record,
                    JsonObject* entry) {
  types::BrowsePlace place;
  Elements found =
      ReadElements(viewer, key, record, {kMaxPreviewElements, kMaxPreviewTextBytes}, &place);
  const bool has_more = found.has_more && record.header().type != types::Type::kString;
  found.json.AddJson("has_more", has_more ? "true" : "false");
  entry->AddJson("preview", found.json.Finish());
  return found.read_bytes;
}

void AddContents(const Viewer& viewer, std::string_view key, const types::Record& record,
                 const types::BrowsePlace& place, JsonObject* entry) {
  types::BrowsePlace next = place;
  Elements found =
      ReadElements(viewer, key, record, {kMaxOpenedElements, kMaxOpenedTextBytes}, &next);
  found.json.AddJson("has_more", found.has_more ? "true" : "false");
  if (!found.form.empty()) found.json.AddText("form", found.form);
  if (found.has_next) found.json.AddText("next", fmt::format("{}-{}", next.start, next.offset));
  if (record.header().type == types::Type::kStream && viewer.May("xinfo", "groups", key))
    AddGroups(*types::Stream::Find(viewer.view, viewer.db, key), &found.json);
  entry->AddJson("contents", found.json.Finish());
}

}  // namespace metastore::net

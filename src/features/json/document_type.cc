// The JSON type for code that handles keys of any type: its preview, digest and offline check.
#include <algorithm>
#include <vector>

#include "features/json/document.h"
#include "features/json/module.h"

namespace metastore::json {
namespace {

Status Damaged(std::string_view what) {
  return Status::Corruption("a JSON document has " + std::string(what));
}

Status CheckText(std::string_view text, size_t depth) {
  const Result<Text> parsed = ParseText(text);
  if (!parsed.ok() || parsed->canonical != text) return Damaged("text that is not canonical");
  return depth + parsed->depth > kMaxDepth ? Damaged("too many levels") : Status::Ok();
}

// Passes over the rows once, in order. Unlike Value, it trusts none of them.
class RowCheck {
 public:
  explicit RowCheck(const types::Tree& tree) : tree_(tree), row_(tree.At(0)) {}

  Status Run(char tag, uint64_t text_bytes) {
    const Result<uint64_t> bytes = CheckValue({}, tag, 0);
    if (!bytes.ok()) return bytes.status();
    if (row_.Valid()) return Damaged("a row that belongs to no value");
    return *bytes == text_bytes ? Status::Ok() : Damaged("a wrong size");
  }

 private:
  // What the rows of one value add up to.
  struct Totals {
    uint64_t size = 0;
    uint64_t text_bytes = 2;
    std::vector<uint64_t> orders;
    std::vector<std::pair<std::string, char>> split;  // id and tag
  };

  // Returns the bytes of the value's text.
  Result<uint64_t> CheckValue(const std::string& prefix, char tag, size_t depth) {
    if (!IsAt(prefix) || !CanBeFound() || row_.value_size() != Head::kEncodedBytes) {
      return Damaged("a value without a head");
    }
    const Head head = Head::Decode(row_.value());
    const Kind kind = KindOfTag(tag);
    row_.Next();
    Totals totals;
    RETURN_IF_ERROR(kind == Kind::kString ? CheckPieces(prefix, &totals)
                                          : CheckChildren(prefix, kind, depth + 1, &totals));
    std::ranges::sort(totals.orders);
    if (std::ranges::adjacent_find(totals.orders) != totals.orders.end() ||
        (!totals.orders.empty() && totals.orders.back() >= head.next)) {
      return Damaged("members with wrong numbers");
    }
    std::ranges::sort(totals.split);
    for (const auto& [id, child_tag] : totals.split) {
      if (id >= EncodeId(head.next)) return Damaged("a value with a wrong number");
      const Result<uint64_t> bytes = CheckValue(prefix + id, child_tag, depth + 1);
      if (!bytes.ok()) return bytes.status();
      totals.text_bytes += *bytes;
    }
    if (totals.size != head.size || head.text_bytes != (prefix.empty() ? 0 : totals.text_bytes)) {
      return Damaged("a value with a wrong size");
    }
    return totals.text_bytes;
  }

  Status CheckPieces(const std::string& prefix, Totals* totals) {
    std::string text = "\"";
    for (const std::string key = ChildKey(prefix); IsAt(key); row_.Next()) text += row_.value();
    RETURN_IF_ERROR(CheckText(text += '"', 0));
    totals->size = UnescapedBytes(Inside(text));
    totals->text_bytes = text.size();
    return Status::Ok();
  }

  Status CheckChildren(const std::string& prefix, Kind kind, size_t depth, Totals* totals) {
    if (depth > kMaxDepth) return Damaged("too many levels");
    const std::string key = ChildKey(prefix);
    for (; row_.Valid() && row_.key().starts_with(key); row_.Next()) {
      const std::string_view name = row_.key().substr(key.size());
      std::string_view slot = row_.value();
      if (kind == Kind::kObject) {
        RETURN_IF_ERROR(CheckText('"' + std::string(name) + '"', 0));
        if (!CanBeFound() || !TakeVarint(&slot, &totals->orders.emplace_back())) {
          return Damaged("a misplaced or damaged member");
        }
        totals->text_bytes += name.size() + 3;
      } else if (!name.empty()) {
        return Damaged("an element with a name");
      }
      if (totals->size++ > 0) ++totals->text_bytes;
      if (slot.size() > 2 && IsTag(slot[0]) && slot[1] == std::ssize(slot) - 2) {
        totals->split.emplace_back(slot.substr(1), slot[0]);
        continue;
      }
      RETURN_IF_ERROR(CheckText(slot, depth));
      totals->text_bytes += slot.size();
    }
    return Status::Ok();
  }

  bool IsAt(std::string_view key) const { return row_.Valid() && row_.key() == key; }
  bool CanBeFound() const { return tree_.Rank(row_.key()) == row_.rank(); }

  const types::Tree tree_;
  types::TreeCursor row_;
};

class JsonType final : public types::ModuleType {
 public:
  std::optional<std::string> AsJson(const engine::View& view,
                                    const types::Record& record) const override {
    return DocumentText(view, record.payload());
  }
  types::Type type() const override { return kJsonType; }
  std::string_view name() const override { return kJsonTypeName; }
  bool repeats_keys() const override { return true; }
  types::Outline OutlineOf(const types::Record& record) const override {
    return {"json.get", DocumentBytes(record.payload()), "bytes"};
  }

  // Visits a container's rows as they are stored, because insertion order needs all of an object's.
  //   part := collection:be64 prefix tag      a document that is replaced has another collection
  void Browse(const engine::View& view, const types::Record& record, std::string_view part,
              uint64_t skip, const types::VisitShown& visit) const override {
    constexpr std::string_view kSplitByTag[] = {"", "\"…\"", "[…]", "{…}"};
    std::string_view rest = record.payload();
    const types::CollectionHeader header = types::CollectionHeader::Take(&rest);
    if (!header.spread()) {
      return void(part.empty() && skip == 0 &&
                  visit({.name = {}, .value = rest, .form = "document"}));
    }
    std::string collection;
    PutBig64(&collection, header.id);
    if (!part.empty() && (!part.starts_with(collection) || part == collection)) return;
    part = part.empty() ? rest : part.substr(collection.size());
    const bool is_object = KindOfTag(part.back()) == Kind::kObject;
    const std::string prefix(part.substr(0, part.size() - 1)), first = ChildKey(prefix);
    const types::Tree tree(view, header.id, types::TreeKind::kElements);
    // The elements of an array share one key, so they are counted from the head.
    for (auto row = tree.At(tree.Rank(prefix) + 1 + std::min(skip, tree.size()));
         row.Valid() && row.key().starts_with(first); row.Next()) {
      std::string_view slot = row.value();
      if (uint64_t order = 0; is_object && !TakeVarint(&slot, &order)) return;
      const bool is_split = !slot.empty() && IsTag(slot[0]);
      const std::string child =
          is_split ? collection + prefix + std::string(slot.substr(1)) + slot[0] : "";
      types::ShownElement element = {{}, is_split ? kSplitByTag[size_t(slot[0])] : slot};
      if (is_object) element.name = row.key().substr(first.size());
      if (KindOfTag(part.back()) == Kind::kString) element.form = "text";
      element.part = child;
      if (!visit(element)) return;
    }
  }

  // The parts have a fixed size, because the chunks follow the rows.
  void Digest(const engine::View& view, const types::Record& record,
              const std::function<void(std::string_view part)>& add) const override {
    constexpr size_t kPartBytes = 64 << 10;
    std::string pending;
    WriteDocument(view, record.payload(), [&](std::string_view chunk) {
      for (pending += chunk; pending.size() > kPartBytes; pending.erase(0, kPartBytes)) {
        add(std::string_view(pending).substr(0, kPartBytes));
      }
    });
    add(pending);
  }

  Status Check(const engine::View& view, const types::CollectionHeader& header,
               std::string_view rest) const override {
    if (!header.spread()) {
      return header.count == rest.size() ? CheckText(rest, 0) : Damaged("a wrong size");
    }
    if (!header.paged || rest.size() != 1 || !IsTag(rest[0])) return Damaged("a bad record");
    return RowCheck({view, header.id, types::TreeKind::kElements}).Run(rest[0], header.count);
  }
};

}  // namespace

const types::ModuleType& DocumentType() {
  static const JsonType type;
  return type;
}

}  // namespace metastore::json

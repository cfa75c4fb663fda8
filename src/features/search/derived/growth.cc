// A document first gets its slot and its vectors. Its words follow in a second step, so a text that
// does not fit leaves only its own part unread.
#include "features/search/derived/growth.h"

#include <algorithm>
#include <utility>

#include "features/search/timeless_view.h"

namespace metastore::search {
namespace {

using Part = Snapshot::Part;

constexpr uint64_t kBatchDocuments = 1024;
// Of a batch before it is packed.
constexpr uint64_t kMaxBatchBytes = 16 << 20;
constexpr uint64_t kMinBatchBytes = 16 << 10;
// A text is long, and a batch by itself, from a sixteenth of the free memory on, within these
// bounds.
constexpr uint64_t kLeastLongBytes = 8 << 10;
constexpr uint64_t kMostShortBytes = 128 << 10;
// If so many long texts do not fit, the memory counts as full.
constexpr ptrdiff_t kMaxLongParts = 64;
constexpr uint64_t kLinksPerStep = 32;

class Growth {
 public:
  Growth(const engine::View& view, const Index& index, const Extractor& extractor,
         uint64_t free_bytes, Snapshot* snapshot)
      : view_(view),
        definition_(index.definition),
        extractor_(extractor),
        sequence_(IndexTrees(view_, index).sequence()),
        max_bytes_(snapshot->bytes() + free_bytes),
        snapshot_(*snapshot) {}

  uint64_t Run() {
    NoteDeletions();
    // More slots would take the memory that the words of the earlier ones wait for.
    const bool is_stuck = std::ranges::any_of(snapshot_.parts, [this](const Part& part) {
      return !part.is_long && part.wanted_bytes > free_bytes();
    });
    const uint64_t added = is_stuck ? 0 : AddSlots();
    size_t first = 0;
    for (size_t i = 0; i < snapshot_.parts.size(); first += snapshot_.parts[i++].slots) {
      const Part& part = snapshot_.parts[i];
      if (part.words || part.wanted_bytes > free_bytes()) continue;
      return std::max(added, ReadWords(i, first));
    }
    return added;
  }

 private:
  // A part is tried again at once if the document that it was stuck at is gone.
  void NoteDeletions() {
    std::vector<std::pair<size_t, size_t>> stuck;  // parts and their first slots
    snapshot_.ForEachPart([&](const Part& part, size_t first) {
      if (part.wanted_bytes > 0 && snapshot_.live.bits[first])
        stuck.emplace_back(&part - snapshot_.parts.data(), first);
    });
    snapshot_.DropMissing(
        sequence_, [](uint64_t) {}, &snapshot_.live);
    for (const auto& [number, first] : stuck) {
      if (!snapshot_.live.bits[first]) snapshot_.parts[number].wanted_bytes = 0;
    }
  }

  uint64_t free_bytes() const { return max_bytes_ - std::min(max_bytes_, snapshot_.bytes()); }
  uint64_t batch_bytes() const {
    return std::clamp(free_bytes() / 2, kMinBatchBytes, kMaxBatchBytes);
  }

  Content Read(std::string_view key, const FieldSet& fields) const {
    Content content{fields};
    const auto record = fields.any() ? types::Peek(view_, 0, key) : std::nullopt;
    if (record && !extractor_.Extract(view_, 0, key, record->header(), &content).ok()) return {};
    return content;
  }

  // Tries ever smaller batches on a copy.
  uint64_t AddSlots() {
    const uint64_t slots = snapshot_.slots.size();
    if (sequence_.size() == snapshot_.live.count || snapshot_.wanted_bytes > free_bytes() ||
        slots + kBatchDocuments >= INT32_MAX) {
      return 0;
    }
    for (uint64_t documents = kBatchDocuments;; documents /= 2) {
      Snapshot grown = snapshot_;
      documents = AddBatch(documents, &grown);
      if (grown.bytes() <= max_bytes_) {
        snapshot_ = std::move(grown);
        snapshot_.wanted_bytes = 0;
        return documents;
      }
      snapshot_.wanted_bytes = grown.bytes() - snapshot_.bytes();
      if (documents == 1) return 0;
    }
  }

  uint64_t AddBatch(uint64_t documents, Snapshot* grown) const {
    const FieldSet fields = definition_.FieldsOf(FieldType::kVector);
    const uint64_t max_bytes = batch_bytes();
    std::map<size_t, std::vector<Codes::Added>> vectors;
    uint32_t count = 0;
    types::TreeCursor cursor = sequence_.LowerBound(SequenceKey(grown->watermark()));
    for (uint64_t bytes = 0; cursor.Valid() && count < documents && bytes < max_bytes;
         cursor.Next(), ++count) {
      const SequenceRow row = SequenceRow::At(cursor);
      const auto number = static_cast<uint32_t>(grown->slots.size());
      const Content content = Read(row.key, fields);
      for (size_t field = 0; field < content.values.size(); ++field) {
        for (const std::string& value : content.values[field]) {
          vectors[field].push_back({number, definition_.fields[field].vector.Decode(value)});
          bytes += vectors[field].back().vector.size() * sizeof(double);
        }
      }
      const Snapshot::Slot slot = {row.sequence, row.hash, 0};
      const KeyDigest key = KeyDigest::Of(row.key);
      grown->slots.Append(&slot);
      grown->keys.Append(&key);
      grown->live.bits.Resize(number + 1);
      grown->live.bits.Set(number);
      grown->live.count += 1;
    }
    for (auto& [field, added] : vectors) grown->vectors.at(field).codes.Add(added);
    if (texts_.none()) return count;
    std::vector<Part>& parts = grown->parts;
    if (parts.empty() || parts.back().words || parts.back().is_long) parts.emplace_back();
    parts.back().slots += count;
    return count;
  }

  // Reads a batch from the start of an unread part, and makes a part of it.
  uint64_t ReadWords(size_t number, size_t first) {
    const Language language(definition_);
    SegmentBuilder builder(language);
    const uint64_t room = free_bytes(), max_bytes = batch_bytes();
    const size_t most = std::min<size_t>(snapshot_.parts[number].slots, kBatchDocuments);
    std::vector<uint64_t> lengths;
    Part read;
    types::TreeCursor cursor = sequence_.LowerBound(SequenceKey(snapshot_.slot(first).sequence));
    while (lengths.size() < most && builder.bytes() < max_bytes && !read.is_long) {
      Content content;
      if (snapshot_.live.bits[first + lengths.size()]) {
        content = Read(SequenceRow::At(cursor).key, texts_);
        cursor.Next();
      }
      uint64_t bytes = 0;
      for (const std::vector<std::string>& values : content.values) {
        for (const std::string& value : values) bytes += value.size();
      }
      const bool is_long = bytes > std::clamp(room / 16, kLeastLongBytes, kMostShortBytes);
      if (is_long && !lengths.empty()) break;
      read.is_long = is_long;
      lengths.push_back(builder.Add(content, read.is_long ? room : UINT64_MAX));
    }
    read.slots = static_cast<uint32_t>(lengths.size());
    if (read.is_long && builder.bytes() > room) {
      read.wanted_bytes = 2 * builder.bytes();
    } else if (auto words = builder.Finish(); words->bytes() <= room) {
      read = {read.slots, std::move(words)};
      NoteLengths(first, lengths);
    } else {
      read.wanted_bytes = words->bytes();
    }
    if (!read.words && (!read.is_long ||
                        std::ranges::count_if(snapshot_.parts, &Part::is_long) >= kMaxLongParts)) {
      snapshot_.parts[number].wanted_bytes = read.wanted_bytes;
      return 0;
    }
    const auto at = snapshot_.parts.begin() + static_cast<ptrdiff_t>(number);
    *at = {at->slots - read.slots};
    if (at->slots == 0) {
      *at = read;
    } else {
      snapshot_.parts.insert(at, read);
    }
    return read.slots;
  }

  void NoteLengths(size_t first, const std::vector<uint64_t>& lengths) {
    for (size_t i = 0; i < lengths.size(); ++i) {
      Snapshot::Slot slot = snapshot_.slot(first + i);
      snapshot_.live.length += slot.length = lengths[i];
      snapshot_.slots.Set(first + i, &slot);
    }
  }

  const TimelessView view_;
  const Definition& definition_;
  const Extractor& extractor_;
  const types::Tree sequence_;
  const FieldSet texts_ = definition_.FieldsOf(FieldType::kText);
  const uint64_t max_bytes_;
  Snapshot& snapshot_;
};

}  // namespace

Snapshot EmptySnapshot(const Definition& definition) {
  Snapshot snapshot;
  const FieldSet vectors = definition.FieldsOf(FieldType::kVector);
  for (size_t field = 0; field < definition.fields.size(); ++field) {
    if (!vectors[field]) continue;
    snapshot.vectors.emplace(field, VectorIndex{Codes(definition.fields[field].vector)});
  }
  return snapshot;
}

uint64_t CatchUp(const engine::View& view, const Index& index, const Extractor& extractor,
                 uint64_t free_bytes, Snapshot* snapshot) {
  snapshot->applied = AppliedIndex(view);
  return Growth(view, index, extractor, free_bytes, snapshot).Run();
}

void MergeParts(uint64_t max_bytes, Snapshot* snapshot) {
  std::vector<Part>& parts = snapshot->parts;
  uint64_t copied = 0;
  for (size_t i = parts.size(); i-- > 1 && copied < max_bytes;) {
    if (!parts[i - 1].words || !parts[i].words) continue;
    const Segment &first = *parts[i - 1].words, &second = *parts[i].words;
    const uint32_t slots = first.slots() + second.slots();
    if (first.bytes() > 2 * second.bytes() || first.bytes() + second.bytes() > max_bytes ||
        slots > Segment::kMaxSlots) {
      continue;
    }
    parts[i - 1] = {slots, std::make_shared<const Segment>(first, second)};
    parts.erase(parts.begin() + static_cast<ptrdiff_t>(i));
    copied += parts[i - 1].words->bytes();
  }
}

void LinkSome(Snapshot* snapshot) {
  uint64_t links = 0;
  for (auto& [field, index] : snapshot->vectors) {
    while (index.CountUnlinked() > 0 && links < kLinksPerStep) {
      const bool is_live = snapshot->live.bits[index.graph.linked()];
      index.graph.LinkNext(index.codes, is_live);
      links += is_live ? 1 : 0;
    }
  }
}

}  // namespace metastore::search

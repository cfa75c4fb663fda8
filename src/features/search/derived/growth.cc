#include "features/search/derived/growth.h"

#include <algorithm>
#include <utility>

#include "features/search/timeless_view.h"

namespace metastore::search {
namespace {

constexpr uint64_t kBatchDocuments = 1024;
constexpr uint64_t kMaxBatchBytes = 4 << 20;
constexpr uint64_t kMinBatchBytes = 16 << 10;
// A longer text is taken only if it is within the size of a batch.
constexpr uint64_t kShortTextBytes = 128 << 10;
// A merge needs this much memory beside the snapshot.
constexpr uint64_t kMaxSegmentBytes = 16 << 20;
constexpr uint64_t kLinksPerStep = 32;

void MergeSegments(uint64_t max_bytes, std::vector<std::shared_ptr<const Segment>>* segments) {
  while (segments->size() >= 2) {
    const Segment &first = *segments->end()[-2], &second = *segments->back();
    if (first.bytes() > 2 * second.bytes() || first.bytes() + second.bytes() > max_bytes ||
        second.end_slot() - first.first_slot() > Segment::kMaxSlots) {
      return;
    }
    segments->end()[-2] = std::make_shared<const Segment>(first, second);
    segments->pop_back();
  }
}

uint64_t TextBytes(const Content& content, const FieldSet& texts) {
  uint64_t bytes = 0;
  for (size_t field = 0; field < content.values.size(); ++field) {
    for (const std::string& value : content.values[field]) bytes += texts[field] ? value.size() : 0;
  }
  return bytes;
}

void AddBatch(const engine::View& view, const Index& index, const Extractor& extractor,
              uint64_t documents, uint64_t free_bytes, Snapshot* snapshot) {
  // Until it is packed, a batch takes many times its size.
  const uint64_t batch_bytes = std::clamp(free_bytes / 16, kMinBatchBytes, kMaxBatchBytes);
  const Definition& definition = index.definition;
  const FieldSet texts = definition.FieldsOf(FieldType::kText);
  const Language language(definition);
  SegmentBuilder words(language, static_cast<uint32_t>(snapshot->slots.size()));
  std::map<size_t, std::vector<Codes::Added>> vectors;
  types::TreeCursor cursor =
      IndexTrees(view, index).sequence().LowerBound(SequenceKey(snapshot->watermark()));
  for (uint64_t count = 0, bytes = 0; cursor.Valid() && count < documents && bytes < batch_bytes;
       cursor.Next(), ++count) {
    const SequenceRow row = SequenceRow::At(cursor);
    Content content{texts | definition.FieldsOf(FieldType::kVector)};
    if (const std::optional<types::Record> record = types::Peek(view, 0, row.key)) {
      if (!extractor.Extract(view, 0, row.key, record->header(), &content).ok()) content = {};
    }
    if (TextBytes(content, texts) > std::max(free_bytes / 16, kShortTextBytes)) break;
    const auto number = static_cast<uint32_t>(snapshot->slots.size());
    for (size_t field = 0; field < content.values.size(); ++field) {
      for (const std::string& value : content.values[field]) {
        bytes += value.size();
        if (texts[field]) continue;
        vectors[field].push_back({number, definition.fields[field].vector.Decode(value)});
        bytes += vectors[field].back().vector.size() * sizeof(double);
      }
    }
    const Snapshot::Slot slot = {row.sequence, row.hash, words.Add(content)};
    snapshot->slots.Append(&slot);
    snapshot->live.bits.Resize(number + 1);
    snapshot->live.bits.Set(number);
    snapshot->live.count += 1;
    snapshot->live.length += slot.length;
  }
  if (texts.any()) snapshot->segments.push_back(words.Finish());
  for (auto& [field, added] : vectors) snapshot->vectors.at(field).codes.Add(added);
}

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
                 uint64_t max_bytes, Snapshot* snapshot) {
  const TimelessView timeless(view);
  const types::Tree sequence = IndexTrees(timeless, index).sequence();
  snapshot->applied = AppliedIndex(view);
  snapshot->DropMissing(
      sequence, [](uint64_t) {}, &snapshot->live);
  const uint64_t slots = snapshot->slots.size();
  snapshot->is_full = false;
  if (sequence.size() == snapshot->live.count) return 0;
  const uint64_t next = SequenceRow::At(sequence.At(snapshot->live.count)).sequence;
  const bool may_grow = (next != snapshot->unfit_sequence || max_bytes > snapshot->unfit_bytes) &&
                        slots + kBatchDocuments < UINT32_MAX;
  for (uint64_t documents = may_grow ? kBatchDocuments : 0; documents > 0;) {
    Snapshot grown = *snapshot;
    AddBatch(timeless, index, extractor, documents, max_bytes - std::min(max_bytes, grown.bytes()),
             &grown);
    MergeSegments(std::min(max_bytes / 8, kMaxSegmentBytes), &grown.segments);
    const uint64_t added = grown.slots.size() - slots;
    if (added > 0 && grown.bytes() <= max_bytes) {
      *snapshot = std::move(grown);
      return sequence.size() - snapshot->live.count;
    }
    documents = added / 2;
  }
  snapshot->is_full = true;
  if (may_grow) {
    snapshot->unfit_sequence = next;
    snapshot->unfit_bytes = max_bytes;
  }
  return sequence.size() - snapshot->live.count;
}

void LinkSome(Snapshot* snapshot) {
  uint64_t links = 0;
  for (auto& [field, index] : snapshot->vectors) {
    while (index.CountUnlinked() > 0 && links < kLinksPerStep) {
      const bool is_live = snapshot->live.bits[index.codes.SlotOf(index.graph.linked())];
      index.graph.LinkNext(index.codes, is_live);
      links += is_live ? 1 : 0;
    }
  }
}

}  // namespace metastore::search

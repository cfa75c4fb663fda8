#include "features/search/text/segment.h"

#include <xxhash.h>

#include <algorithm>
#include <numeric>
#include <utility>

namespace metastore::search {
namespace {

uint32_t TakeCount(std::string_view* in) {
  uint64_t number = 0;
  CHECK(TakeVarint(in, &number));
  return static_cast<uint32_t>(number);
}

uint32_t StemHash(std::string_view stem) {
  return static_cast<uint32_t>(XXH3_64bits(stem.data(), stem.size()));
}

struct PostingReader {
  bool Next() {
    if (rest.empty()) return false;
    slot += TakeCount(&rest);
    occurrences = TakePart(&rest);
    position = 0;
    field = 0;
    return true;
  }
  bool NextOccurrence() {
    if (occurrences.empty()) return false;
    const uint32_t code = TakeCount(&occurrences);
    position += code / 2;
    if (code % 2 != 0) CHECK(TakeByte(&occurrences, &field));
    return true;
  }

  std::string_view rest;
  uint32_t slot = 0;
  std::string_view occurrences = {};
  uint32_t position = 0;  // 0 before the first occurrence
  uint8_t field = 0;
};

// All readers are at the same slot.
Frequency CountPhrase(std::span<PostingReader> readers, const Pattern& pattern,
                      const Definition& definition, const Pace& pace) {
  Frequency frequency;
  while (readers[0].NextOccurrence()) {
    bool follows = true;
    size_t place = 1;
    for (; follows && place < readers.size(); ++place) {
      const size_t wanted = readers[0].position + place;
      while (readers[place].position < wanted && readers[place].NextOccurrence()) {
      }
      follows = readers[place].position == wanted;
    }
    pace(place);
    if (follows) frequency.Add(pattern, definition, readers[0].field);
  }
  return frequency;
}

}  // namespace

Segment::Segment(std::string encoded, const Language& language) : encoded_(std::move(encoded)) {
  std::string_view rest = encoded_;
  slots_ = TakeCount(&rest);
  while (!rest.empty()) {
    const auto offset = static_cast<uint32_t>(encoded_.size() - rest.size());
    words_.push_back({offset, StemHash(language.Stem(TakeEntry(&rest).word))});
  }
  SortStems();
}

Segment::Segment(const Segment& first, const Segment& second)
    : slots_(first.slots_ + second.slots_) {
  encoded_.reserve(first.encoded_.size() + second.encoded_.size());
  PutVarint(&encoded_, slots_);
  std::string gap;
  for (std::span<const Word> a = first.words_, b = second.words_; !a.empty() || !b.empty();) {
    const int order = a.empty()   ? 1
                      : b.empty() ? -1
                                  : first.EntryOf(a[0]).word.compare(second.EntryOf(b[0]).word);
    const Entry early = order <= 0 ? first.EntryOf(a[0]) : Entry();
    Entry late = order >= 0 ? second.EntryOf(b[0]) : Entry();
    words_.push_back({static_cast<uint32_t>(encoded_.size()), (order <= 0 ? a : b)[0].stem_hash});
    gap.clear();
    if (order >= 0) PutVarint(&gap, first.slots_ + TakeCount(&late.postings) - early.last_slot);
    PutBytes(&encoded_, order <= 0 ? early.word : late.word);
    PutVarint(&encoded_, order >= 0 ? first.slots_ + late.last_slot : early.last_slot);
    PutVarint(&encoded_, early.postings.size() + gap.size() + late.postings.size());
    encoded_.append(early.postings).append(gap).append(late.postings);
    if (order <= 0) a = a.subspan(1);
    if (order >= 0) b = b.subspan(1);
  }
  SortStems();
}

Segment::Segment(const Segment& whole, const Bitmap& removed, size_t first) {
  std::vector<uint32_t> moved_to(whole.slots_);
  for (uint32_t slot = 0; slot < whole.slots_; ++slot) {
    if (!removed[first + slot]) moved_to[slot] = slots_++;
  }
  encoded_.reserve(whole.encoded_.size());
  PutVarint(&encoded_, slots_);
  std::string postings;
  for (const Word& word : whole.words_) {
    const Entry entry = whole.EntryOf(word);
    uint32_t last_slot = 0;
    postings.clear();
    for (PostingReader reader{entry.postings}; reader.Next();) {
      if (removed[first + reader.slot]) continue;
      PutVarint(&postings, moved_to[reader.slot] - std::exchange(last_slot, moved_to[reader.slot]));
      PutBytes(&postings, reader.occurrences);
    }
    if (postings.empty()) continue;
    words_.push_back({static_cast<uint32_t>(encoded_.size()), word.stem_hash});
    PutBytes(&encoded_, entry.word);
    PutVarint(&encoded_, last_slot);
    PutBytes(&encoded_, postings);
  }
  SortStems();
}

void Segment::SortStems() {
  encoded_.shrink_to_fit();
  words_.shrink_to_fit();
  by_stem_.resize(words_.size());
  std::iota(by_stem_.begin(), by_stem_.end(), 0);
  std::ranges::sort(by_stem_, {}, [this](uint32_t i) { return words_[i].stem_hash; });
}

Segment::Entry Segment::TakeEntry(std::string_view* in) {
  return {TakePart(in), TakeCount(in), TakePart(in)};
}

Segment::Entry Segment::EntryOf(const Word& word) const {
  std::string_view rest = std::string_view(encoded_).substr(word.offset);
  return TakeEntry(&rest);
}

std::span<const Segment::Word> Segment::WordsFrom(std::string_view text) const {
  const auto is_before = [&](const Word& each) { return EntryOf(each).word < text; };
  return {std::ranges::partition_point(words_, is_before), words_.end()};
}

template <class Visit>
void Segment::Expand(const Pattern& pattern, const Language& language, const Pace& pace,
                     Visit visit) const {
  if (pattern.stem) {
    const auto hash_of = [this](uint32_t i) { return words_[i].stem_hash; };
    const uint32_t hash = StemHash(*pattern.stem);
    for (auto at = std::ranges::lower_bound(by_stem_, hash, {}, hash_of);
         at != by_stem_.end() && hash_of(*at) == hash; ++at) {
      const Entry entry = EntryOf(words_[*at]);
      const bool is_own = entry.word == pattern.words[0];
      if (is_own || language.Stem(entry.word) == pattern.stem) visit(entry.postings, !is_own);
    }
    return;
  }
  const bool is_range =
      pattern.form == Pattern::Form::kWord || pattern.form == Pattern::Form::kPrefix;
  for (const Word& word : is_range ? WordsFrom(pattern.words[0]) : words_) {
    const Entry entry = EntryOf(word);
    pace(1 + entry.word.size() / 4);
    if (pattern.Accepts(entry.word)) {
      visit(entry.postings, false);
    } else if (is_range) {
      return;
    }
  }
}

void Segment::Find(const Pattern& pattern, const Definition& definition, const Language& language,
                   const Pace& pace, std::vector<WordHit>* hits) const {
  if (pattern.form == Pattern::Form::kPhrase) return FindPhrase(pattern, definition, pace, hits);
  // The hits of several words are joined through the place that each slot has among them.
  const size_t start = hits->size();
  Bitmap found;
  std::unique_ptr<uint16_t[]> places;
  Expand(pattern, language, pace, [&](std::string_view postings, bool needs_stem) {
    if (places == nullptr) {
      found.Resize(slots_);
      places = std::make_unique_for_overwrite<uint16_t[]>(slots_);
    }
    for (PostingReader reader{postings}; reader.Next();) {
      pace(1 + reader.occurrences.size() / 4);
      const uint32_t offset = reader.slot;
      while (reader.NextOccurrence()) {
        if (needs_stem && definition.fields[reader.field].Has(kNoStem)) continue;
        if (!found.TestAndSet(offset)) {
          places[offset] = static_cast<uint16_t>(hits->size() - start);
          hits->push_back({reader.slot, {}});
        }
        (*hits)[start + places[offset]].frequency.Add(pattern, definition, reader.field);
      }
    }
  });
  const std::span<WordHit> added = std::span(*hits).subspan(start);
  if (std::ranges::is_sorted(added, {}, &WordHit::slot)) return;
  const std::vector<WordHit> unsorted(added.begin(), added.end());
  size_t next = 0;
  found.ForEach([&](size_t offset) { added[next++] = unsorted[places[offset]]; });
}

void Segment::FindPhrase(const Pattern& pattern, const Definition& definition, const Pace& pace,
                         std::vector<WordHit>* hits) const {
  std::vector<PostingReader> readers;
  for (const std::string& word : pattern.words) {
    const std::span<const Word> from = WordsFrom(word);
    if (from.empty() || EntryOf(from[0]).word != word) return;
    readers.push_back({EntryOf(from[0]).postings});
    readers.back().Next();
  }
  for (uint32_t slot = 0;;) {
    bool agree = true;
    for (PostingReader& reader : readers) {
      for (pace(1); reader.slot < slot; pace(1)) {
        if (!reader.Next()) return;
      }
      agree = agree && reader.slot == slot;
      slot = reader.slot;
    }
    if (!agree) continue;
    const Frequency frequency = CountPhrase(readers, pattern, definition, pace);
    if (frequency.count > 0) hits->push_back({slot, frequency});
    ++slot;
  }
}

uint64_t SegmentBuilder::Add(const Content& content, uint64_t max_bytes) {
  // A word has an entry in the hash table. An occurrence is copied three times as it is packed.
  constexpr uint64_t kWordBytes = 192, kOccurrenceBytes = 8;
  std::vector<List*> used;
  const auto visit = [&](const std::string& word, size_t field, uint32_t position) {
    if (bytes_ > max_bytes) return;
    const auto [entry, is_new] = lists_.try_emplace(word);
    bytes_ += kOccurrenceBytes + (is_new ? kWordBytes + 2 * word.size() : 0);
    List& list = entry->second;
    if (list.occurrences.empty()) used.push_back(&list);
    const bool has_field = std::exchange(list.field, field) != field;
    const uint32_t gap = position - std::exchange(list.position, position);
    PutVarint(&list.occurrences, uint64_t{gap} * 2 + (has_field ? 1 : 0));
    if (has_field) list.occurrences.push_back(static_cast<char>(field));
  };
  const uint64_t length = language_.Split(content, visit);
  for (List* list : used) {
    PutVarint(&list->postings, slot_ - std::exchange(list->last_slot, slot_));
    PutBytes(&list->postings, list->occurrences);
    list->occurrences.clear();
    list->position = 0;
    list->field = 0;
  }
  ++slot_;
  return length;
}

std::shared_ptr<const Segment> SegmentBuilder::Finish() const {
  std::vector<std::pair<std::string_view, const List*>> sorted;
  sorted.reserve(lists_.size());
  for (const auto& [word, list] : lists_) sorted.emplace_back(word, &list);
  std::ranges::sort(sorted);
  std::string encoded;
  PutVarint(&encoded, slot_);
  for (const auto& [word, list] : sorted) {
    PutBytes(&encoded, word);
    PutVarint(&encoded, list->last_slot);
    PutBytes(&encoded, list->postings);
  }
  return std::make_shared<const Segment>(std::move(encoded), language_);
}

}  // namespace metastore::search

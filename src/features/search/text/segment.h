// Segment: the word postings of a run of consecutive slots (derived/snapshot.h). It never changes,
// so queries read it without a lock. New documents make a new segment, and neighbours are merged.
// It counts its slots from 0, so that it stays valid when earlier slots are removed.
//
//   segment    := slots:varint entry*                             in the order of the words
//   entry      := word:bytes last_slot:varint postings:bytes
//   posting    := slot_gap:varint occurrences:bytes               the first gap is from slot 0
//   occurrence := (position_gap * 2 + has_field):varint [field:u8]
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "features/search/derived/bitmap.h"
#include "features/search/text/pattern.h"

namespace metastore::search {

struct WordHit {
  uint32_t slot;
  Frequency frequency;
};

class Segment {
 public:
  // It bounds the memory of a search, and the work between its steps.
  static constexpr uint32_t kMaxSlots = 64 << 10;

  Segment(std::string encoded, const Language& language);
  // `second` begins where `first` ends.
  Segment(const Segment& first, const Segment& second);
  // Without the removed slots. Its first slot has the number `first` among those.
  Segment(const Segment& whole, const Bitmap& removed, size_t first);

  const std::string& encoded() const { return encoded_; }
  size_t bytes() const { return encoded_.capacity() + words_.capacity() * 3 * sizeof(uint32_t); }
  uint32_t slots() const { return slots_; }

  // Appends the slots that have the pattern in any field, in ascending order.
  void Find(const Pattern& pattern, const Definition& definition, const Language& language,
            const Pace& pace, std::vector<WordHit>* hits) const;

 private:
  struct Word {
    uint32_t offset;  // of its entry
    uint32_t stem_hash;
  };
  struct Entry {
    std::string_view word;
    uint64_t last_slot = 0;
    std::string_view postings = {};
  };

  static Entry TakeEntry(std::string_view* in);
  Entry EntryOf(const Word& word) const;
  std::span<const Word> WordsFrom(std::string_view text) const;
  void SortStems();
  // Calls visit(postings, needs_stem) for each word that the pattern stands for.
  template <class Visit>
  void Expand(const Pattern& pattern, const Language& language, const Pace& pace,
              Visit visit) const;
  void FindPhrase(const Pattern& pattern, const Definition& definition, const Pace& pace,
                  std::vector<WordHit>* hits) const;

  std::string encoded_;
  uint32_t slots_ = 0;
  std::vector<Word> words_;
  // Positions in words_. Stems are not saved, because they depend on the installed library.
  std::vector<uint32_t> by_stem_;
};

class SegmentBuilder {
 public:
  // The language must outlive it.
  explicit SegmentBuilder(const Language& language) : language_(language) {}

  // An estimate of the memory that it needs until it is finished.
  uint64_t bytes() const { return bytes_; }
  // Fills the next slot, and returns the document's length. It leaves out the words that come after
  // bytes() has exceeded `max_bytes`.
  uint64_t Add(const Content& content, uint64_t max_bytes = UINT64_MAX);
  std::shared_ptr<const Segment> Finish() const;

 private:
  struct List {
    std::string postings;
    uint32_t last_slot = 0;
    // Of the document that is being added.
    std::string occurrences;
    uint32_t position = 0;
    size_t field = 0;
  };

  const Language& language_;
  uint32_t slot_ = 0;
  uint64_t bytes_ = 0;
  std::unordered_map<std::string, List> lists_;
};

}  // namespace metastore::search

// Pattern: one condition of a query on words. PatternScan evaluates patterns on a document's own
// text. It is the definition of what they mean, and segment.h only finds the same answers faster.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "features/search/text/words.h"

namespace metastore::search {

inline constexpr size_t kMaxFuzzyBytes = 64;
inline constexpr size_t kMaxPhraseWords = 256;

struct Pattern {
  enum class Form : uint8_t { kWord, kPrefix, kSuffix, kInfix, kFuzzy, kPhrase };

  // Leaves stems aside. Not for a phrase.
  bool Accepts(std::string_view word) const;

  Form form = Form::kWord;
  std::vector<std::string> words = {};   // one, except in a phrase
  std::optional<std::string> stem = {};  // of kWord, unless the query is VERBATIM
  size_t edits = 0;                      // of kFuzzy
  FieldSet fields = {};
  double weight = 1;
  bool begins_word = true;  // false for the later pieces of what was typed as one word
  bool scores = true;       // false below a negation
};

// How often a document has a pattern.
struct Frequency {
  void Add(const Pattern& pattern, const Definition& definition, size_t field) {
    // A word in a field of the weight 0 still occurs.
    const auto weight = static_cast<float>(std::max(definition.fields[field].weight, 1e-30));
    count = definition.counts_once ? 1 : count + weight;
    matches |= pattern.fields[field];
  }

  float count = 0;       // in all TEXT fields
  bool matches = false;  // at least once in the pattern's fields
};

struct TextCounts {
  uint64_t length = 0;
  std::vector<Frequency> frequencies = {};  // by pattern
  // Only for TF-IDF: the weighted count of the most frequent word, and by pattern the least
  // distance to the pattern before it, or 0.
  float highest_count = 1;
  std::vector<uint32_t> gaps = {};
};

// Called with the steps that were taken. It may pause or throw.
using Pace = std::function<void(uint64_t steps)>;

class PatternScan {
 public:
  // All must outlive it.
  PatternScan(const Definition& definition, const Language& language,
              std::span<const Pattern> patterns, const Pace& pace)
      : definition_(definition), language_(language), patterns_(patterns), pace_(pace) {}

  TextCounts Count(const Content& content, bool for_tf_idf = false);

 private:
  // A pattern that a word satisfies, or a place of that word in a phrase.
  struct Use {
    uint32_t pattern;
    uint16_t place;
    bool needs_stem;
  };

  const std::vector<Use>& UsesOf(const std::string& word);

  const Definition& definition_;
  const Language& language_;
  const std::span<const Pattern> patterns_;
  const Pace& pace_;
  std::unordered_map<std::string, std::vector<Use>> known_;
  size_t known_bytes_ = 0;
};

}  // namespace metastore::search

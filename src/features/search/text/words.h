// How TEXT values and queries are split into words. Text is first cut into runs at ASCII white
// space and punctuation. A run with other characters is then split and folded by the rules of
// Unicode.
//
// Those rules come from a library whose version may differ between nodes, so apply takes each run
// as one word. It only needs to know whether a query has words, and then refuses it. When the rules
// here change, raise the format number of derived/checkpoint.cc.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "features/search/definition.h"
#include "features/search/document.h"

namespace metastore::search {

// By the stored rule of terms.h.
std::string Folded(std::string_view text);
// The list is a constant of the state machine.
bool IsLanguage(std::string_view name);

inline bool IsWordByte(char c) {
  const char lower = static_cast<char>(c | 0x20);
  return (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') || c == '_' ||
         static_cast<uint8_t>(c) >= 0x80;
}
// Cuts the run at the start off the text. It may be empty, and it still has its backslashes.
std::string_view TakeRun(std::string_view* text);

// A shorter part of a word matches nothing.
inline bool HasTwoLetters(std::string_view text) {
  return std::ranges::count_if(text, [](char c) { return (c & 0xc0) != 0x80; }) >= 2;
}

// What one occurrence of a word in the field counts toward a document's length.
inline uint32_t CountOf(const Field& field) {
  return field.weight < 1 ? 1 : static_cast<uint32_t>(field.weight);
}

// The stop words and the stemmer of an index.
class Language {
 public:
  explicit Language(const Definition& definition, bool uses_unicode = true);

  // Calls visit(word, is_joined) for the words of a run, in lower case. In scripts without spaces,
  // each character is a word, which is joined to a character directly before it.
  using VisitWord = std::function<void(const std::string& word, bool is_joined)>;
  void SplitRun(std::string_view run, bool has_escapes, const VisitWord& visit) const;

  // Whether it is such a character.
  bool StandsAlone(std::string_view word) const;
  bool IsStopWord(std::string_view word) const;
  // A short or very long word is its own stem.
  std::string Stem(std::string_view word) const;

  // Calls visit(word, field, position) for the words of all TEXT values but the stop words. Words
  // have consecutive positions only within a value. Returns the length, as scores count it.
  using Visit = std::function<void(const std::string& word, size_t field, uint32_t position)>;
  uint64_t Split(const Content& content, const Visit& visit) const;

 private:
  void Fold(std::string* word) const;

  const Definition& definition_;
  const bool uses_unicode_;
  const bool is_turkish_ = uses_unicode_ && definition_.language == "turkish";
  std::vector<std::string> stop_words_;  // sorted; only with STOPWORDS
};

}  // namespace metastore::search

// How TEXT values and queries are split into words. Apply uses none of it but IsLanguage, so it may
// change between releases, together with the format number of derived/checkpoint.cc.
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

std::string Folded(std::string_view text);
// The list is a constant of the state machine.
bool IsLanguage(std::string_view name);

inline bool IsWordByte(char c) {
  const char lower = static_cast<char>(c | 0x20);
  return (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') || c == '_' ||
         static_cast<uint8_t>(c) >= 0x80;
}
// Cuts the word at the start off the text, and returns it in lower case. It may be empty.
void TakeWord(std::string_view* text, std::string* word);

// A shorter part of a word matches nothing.
inline bool HasTwoLetters(std::string_view text) {
  return std::ranges::count_if(text, [](char c) { return (c & 0xc0) != 0x80; }) >= 2;
}

// What one occurrence of a word in the field counts toward a score.
inline uint32_t CountOf(const Field& field) {
  return field.weight < 1 ? 1 : static_cast<uint32_t>(field.weight);
}

// The stop words and the stemmer of an index.
class Language {
 public:
  explicit Language(const Definition& definition);

  bool IsStopWord(std::string_view word) const;
  // A short or very long word is its own stem.
  std::string Stem(std::string_view word) const;

  // Calls visit(word, field, position) for the words of all TEXT values but the stop words. Words
  // have consecutive positions only within a value. Returns the length, as scores count it.
  using Visit = std::function<void(const std::string& word, size_t field, uint32_t position)>;
  uint64_t Split(const Content& content, const Visit& visit) const;

 private:
  const Definition& definition_;
  std::vector<std::string> stop_words_;  // sorted; only with STOPWORDS
};

}  // namespace metastore::search

// What the splitting of words needs from Unicode. Never in apply (words.h).
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>

namespace metastore::search {

std::string_view UnicodeVersion();

inline bool IsAscii(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return (c & 0x80) == 0; });
}

// Replaces the word by its NFKC_Casefold form. Returns false if it leaves that to FoldCase: for
// ASCII, for bytes that are not UTF-8, and for a very long word.
bool FoldWithUnicode(bool is_turkish, std::string* word);

// Whether its first character is a word by itself.
bool BeginsWithLoneCharacter(std::string_view word);

// Calls visit(part, is_joined) for the words of a run, as Language::SplitRun describes them.
void SplitWithUnicode(std::string_view run, bool has_escapes,
                      const std::function<void(std::string_view, bool)>& visit);

}  // namespace metastore::search

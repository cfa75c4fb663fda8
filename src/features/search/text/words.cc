#include "features/search/text/words.h"

#include <libstemmer.h>

#include <algorithm>
#include <map>
#include <memory>
#include <new>
#include <utility>

#include "features/search/terms.h"
#include "features/search/text/unicode.h"

namespace metastore::search {
namespace {

constexpr size_t kMinStemmedBytes = 4;
constexpr size_t kMaxStemmedBytes = 128;

constexpr std::string_view kLanguages[] = {
    "arabic",  "armenian", "basque",     "catalan", "danish",    "dutch",      "english",
    "finnish", "french",   "german",     "greek",   "hindi",     "hungarian",  "indonesian",
    "irish",   "italian",  "lithuanian", "nepali",  "norwegian", "portuguese", "romanian",
    "russian", "serbian",  "spanish",    "swedish", "tamil",     "turkish",    "yiddish"};

// Sorted.
constexpr std::string_view kStopWords[] = {
    "a",   "an",    "and",  "are",   "as",    "at",   "be",   "but", "by",  "for",  "if",
    "in",  "into",  "is",   "it",    "no",    "not",  "of",   "on",  "or",  "such", "that",
    "the", "their", "then", "there", "these", "they", "this", "to",  "was", "will", "with"};
constexpr size_t kLongestStopWord = 5;

// Null if the installed library lacks the language. A stemmer has a buffer, so each thread has its
// own.
sb_stemmer* StemmerOf(const std::string& language) {
  using Stemmer = std::unique_ptr<sb_stemmer, decltype(&sb_stemmer_delete)>;
  thread_local std::map<std::string, Stemmer> stemmers;
  auto found = stemmers.find(language);
  if (found == stemmers.end()) {
    Stemmer stemmer(sb_stemmer_new(language.c_str(), "UTF_8"), sb_stemmer_delete);
    found = stemmers.emplace(language, std::move(stemmer)).first;
  }
  return found->second.get();
}

std::string Unescaped(std::string_view run) {
  if (run.find('\\') == std::string_view::npos) return std::string(run);
  std::string word;
  for (size_t at = 0; at < run.size(); ++at) {
    if (run[at] == '\\' && at + 1 < run.size()) ++at;
    word.push_back(run[at]);
  }
  return word;
}

}  // namespace

std::string Folded(std::string_view text) {
  std::string folded(text);
  FoldCase(&folded);
  return folded;
}

bool IsLanguage(std::string_view name) { return std::ranges::count(kLanguages, name) > 0; }

std::string_view TakeRun(std::string_view* text) {
  size_t at = 0;
  for (; at < text->size(); ++at) {
    if ((*text)[at] == '\\' && at + 1 < text->size()) {
      ++at;
    } else if (!IsWordByte((*text)[at])) {
      break;
    }
  }
  return std::exchange(*text, text->substr(at)).substr(0, at);
}

Language::Language(const Definition& definition, bool uses_unicode)
    : definition_(definition), uses_unicode_(uses_unicode) {
  if (!definition.has_stop_words) return;
  stop_words_ = definition.StopWords();
  for (std::string& word : stop_words_) Fold(&word);
  std::ranges::sort(stop_words_);
}

void Language::Fold(std::string* word) const {
  if (!uses_unicode_ || !FoldWithUnicode(is_turkish_, word)) FoldCase(word);
}

void Language::SplitRun(std::string_view run, bool has_escapes, const VisitWord& visit) const {
  std::string word;
  const auto emit = [&](std::string_view part, bool is_joined) {
    word = has_escapes ? Unescaped(part) : part;
    Fold(&word);
    if (!word.empty()) visit(word, is_joined);
  };
  if (!uses_unicode_ || IsAscii(run)) return emit(run, false);
  if (definition_.has_stop_words) {
    Fold(&(word = has_escapes ? Unescaped(run) : run));
    if (IsStopWord(word)) return visit(word, false);
  }
  SplitWithUnicode(run, has_escapes, emit);
}

bool Language::StandsAlone(std::string_view word) const {
  return uses_unicode_ && BeginsWithLoneCharacter(word);
}

bool Language::IsStopWord(std::string_view word) const {
  if (definition_.has_stop_words) return std::ranges::binary_search(stop_words_, word, std::less());
  return word.size() <= kLongestStopWord && std::ranges::binary_search(kStopWords, word);
}

std::string Language::Stem(std::string_view word) const {
  const bool is_stemmed = word.size() >= kMinStemmedBytes && word.size() <= kMaxStemmedBytes;
  sb_stemmer* const stemmer = is_stemmed ? StemmerOf(definition_.language) : nullptr;
  if (stemmer == nullptr) return std::string(word);
  const sb_symbol* const stem = sb_stemmer_stem(
      stemmer, reinterpret_cast<const sb_symbol*>(word.data()), static_cast<int>(word.size()));
  if (stem == nullptr) throw std::bad_alloc();
  return {stem, stem + sb_stemmer_length(stemmer)};
}

uint64_t Language::Split(const Content& content, const Visit& visit) const {
  uint64_t length = 0;
  uint32_t position = 0;
  size_t field = 0;
  const VisitWord count = [&](const std::string& word, bool /*is_joined*/) {
    if (IsStopWord(word)) return;
    length += CountOf(definition_.fields[field]);
    visit(word, field, position++);
  };
  for (; field < content.values.size(); ++field) {
    if (definition_.fields[field].type != FieldType::kText) continue;
    for (std::string_view rest : content.values[field]) {
      for (++position; !rest.empty();) {
        SplitRun(TakeRun(&rest), /*has_escapes=*/true, count);
        if (!rest.empty()) rest.remove_prefix(1);
      }
    }
  }
  return length;
}

}  // namespace metastore::search

// The part of the query language that is about words.
#include <utility>

#include "base/memory_budget.h"
#include "features/search/query_scanner.h"

namespace metastore::search {
namespace {

using Form = Pattern::Form;

Status TakeQueryWord(QueryScanner& in, std::string* word) {
  std::string_view rest = in.rest();
  if (rest.size() > 1 && IsWordByte(rest[1]) && in.SkipAdjacent('$')) {
    RETURN_IF_ERROR(in.TakeParameter(&rest));
    *word = Folded(rest);
    return Status::Ok();
  }
  TakeWord(&rest, word);
  in.Pass(in.rest().size() - rest.size());
  return Status::Ok();
}

bool Vanishes(const QueryScanner& in, const Language& language, std::string_view word) {
  return word.empty() || (!in.options().keeps_stop_words && language.IsStopWord(word));
}

Condition EmptyValues(const Definition& definition, const FieldSet& fields) {
  std::vector<Condition> each = {Condition::Nothing()};
  for (size_t i = 0; i < definition.fields.size(); ++i) {
    const Field& field = definition.fields[i];
    if (!fields[i] || !field.Has(kIndexEmpty)) continue;
    each.push_back(Condition::Terms(i, TermSet({Interval::Of(TextTerm(field, ""))})));
  }
  return Condition::Or(std::move(each));
}

Status TakePhrase(QueryScanner& in, const Language& language, char quote, Pattern* pattern) {
  while (!in.SkipAdjacent(quote)) {
    if (in.rest().empty()) return in.Error("expected the end of the phrase");
    const size_t offset = in.offset();
    std::string word;
    RETURN_IF_ERROR(TakeQueryWord(in, &word));
    if (in.offset() == offset) in.Pass(1);
    if (Vanishes(in, language, word)) continue;
    RETURN_IF_ERROR(in.CountTerm());
    if (pattern->words.size() == kMaxPhraseWords) {
      return in.LimitError(fmt::format("a phrase is limited to {} words", kMaxPhraseWords));
    }
    pattern->words.push_back(std::move(word));
  }
  if (pattern->words.size() > 1) pattern->form = Form::kPhrase;
  pattern->weight = static_cast<double>(pattern->words.size());
  return Status::Ok();
}

Status TakeFuzzy(QueryScanner& in, Pattern* pattern) {
  pattern->form = Form::kFuzzy;
  while (pattern->edits < 3 && in.SkipAdjacent('%')) ++pattern->edits;
  std::string& word = pattern->words.emplace_back();
  RETURN_IF_ERROR(TakeQueryWord(in, &word));
  if (word.empty() || word.size() > kMaxFuzzyBytes) {
    return in.Error(fmt::format("expected a word of at most {} bytes after '%'", kMaxFuzzyBytes));
  }
  return in.Expect(std::string(pattern->edits, '%'));
}

// Leaves the pattern without words if there is only a stop word or punctuation.
Status TakePlainWord(QueryScanner& in, const Language& language, Pattern* pattern) {
  if (in.options().dialect > 1 && in.Sees("w'")) {
    return in.Error("of the wildcards, only a first and a final '*' are supported");
  }
  if (std::string_view("{}[]").find(in.rest()[0]) != std::string_view::npos) {
    return in.Error("expected '@field:' before a bracket");
  }
  const size_t offset = in.offset();
  const bool has_start = in.SkipAdjacent('*');
  std::string word;
  RETURN_IF_ERROR(TakeQueryWord(in, &word));
  if (in.offset() == offset) {
    in.Pass(1);
    return Status::Ok();
  }
  if (in.SkipAdjacent('*')) {
    pattern->form = has_start ? Form::kInfix : Form::kPrefix;
  } else if (has_start) {
    pattern->form = Form::kSuffix;
  } else if (Vanishes(in, language, word)) {
    return Status::Ok();
  } else if (!in.options().is_verbatim) {
    pattern->stem = language.Stem(word);
  }
  pattern->words.push_back(std::move(word));
  return Status::Ok();
}

}  // namespace

Result<Condition> TakeText(QueryScanner& in, const Language& language, const FieldSet& fields,
                           Query* query) {
  const size_t offset = in.offset();
  const char first = in.rest()[0];
  Pattern pattern{.fields = fields};
  // A single quote without a partner is an apostrophe.
  if (first == '"' || (first == '\'' && in.rest().find(first, 1) != std::string_view::npos)) {
    in.Pass(1);
    if (in.SkipAdjacent(first)) return EmptyValues(in.definition(), fields);
    RETURN_IF_ERROR(TakePhrase(in, language, first, &pattern));
  } else {
    RETURN_IF_ERROR(first == '%' ? TakeFuzzy(in, &pattern) : TakePlainWord(in, language, &pattern));
  }
  if (pattern.words.empty()) return Condition{.kind = Condition::Kind::kVoid};
  if (!in.definition().HasField(FieldType::kText)) {
    return in.ErrorAt(offset, "the index has no TEXT field; use @field:{tag} or @field:[a b]");
  }
  const bool is_part = pattern.form >= Form::kPrefix && pattern.form <= Form::kInfix;
  if (fields.none() || (is_part && !HasTwoLetters(pattern.words[0]))) return Condition::Nothing();
  MemoryBudget::Hold(sizeof(Pattern) + pattern.words.size() * MemoryBudget::kElementBytes);
  query->patterns.push_back(std::move(pattern));
  return Condition{.kind = Condition::Kind::kText, .field = query->patterns.size() - 1};
}

}  // namespace metastore::search

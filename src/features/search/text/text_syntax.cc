// The part of the query language that is about words.
#include <utility>

#include "base/charged_bytes.h"
#include "base/memory_budget.h"
#include "features/search/query_scanner.h"

namespace metastore::search {
namespace {

using Form = Pattern::Form;

// The words of one run. Those in a group are joined, and must occur in a row.
using Groups = std::vector<std::vector<std::string>>;

Status TakeGroups(QueryScanner& in, const Language& language, Groups* groups) {
  std::string_view run = in.rest();
  const bool is_parameter = run.size() > 1 && IsWordByte(run[1]) && in.SkipAdjacent('$');
  if (is_parameter) {
    RETURN_IF_ERROR(in.TakeParameter(&run));
  } else {
    std::string_view rest = run;
    run = TakeRun(&rest);
    in.Pass(run.size());
  }
  Status status;
  language.SplitRun(run, !is_parameter, [&](const std::string& word, bool is_joined) {
    if (status.ok() && !groups->empty()) status = in.CountTerm();
    if (!status.ok()) return;
    (is_joined && !groups->empty() ? groups->back() : groups->emplace_back()).push_back(word);
  });
  return status;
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

Status AddToPhrase(QueryScanner& in, const Language& language, std::string word, Pattern* pattern) {
  if (Vanishes(in, language, word)) return Status::Ok();
  if (pattern->words.size() == kMaxPhraseWords) {
    return in.LimitError(fmt::format("a phrase is limited to {} words", kMaxPhraseWords));
  }
  pattern->words.push_back(std::move(word));
  if (pattern->words.size() > 1) pattern->form = Form::kPhrase;
  pattern->weight = static_cast<double>(pattern->words.size());
  return Status::Ok();
}

Status TakePhrase(QueryScanner& in, const Language& language, char quote, Pattern* pattern) {
  while (!in.SkipAdjacent(quote)) {
    if (in.rest().empty()) return in.Error("expected the end of the phrase");
    const size_t offset = in.offset();
    Groups groups;
    RETURN_IF_ERROR(TakeGroups(in, language, &groups));
    if (in.offset() == offset) in.Pass(1);
    if (!groups.empty() && !Vanishes(in, language, groups[0][0])) RETURN_IF_ERROR(in.CountTerm());
    for (std::vector<std::string>& group : groups) {
      for (std::string& word : group)
        RETURN_IF_ERROR(AddToPhrase(in, language, std::move(word), pattern));
    }
  }
  return Status::Ok();
}

// Adds a pattern for each group. A group of several words is a phrase, which also matches within a
// longer row of characters, so it needs no wildcard.
Status TakeWords(QueryScanner& in, const Language& language, std::vector<Pattern>* patterns) {
  if (in.options().dialect > 1 && in.Sees("w'")) {
    return in.Error("of the wildcards, only a first and a final '*' are supported");
  }
  if (std::string_view("{}[]").find(in.rest()[0]) != std::string_view::npos) {
    return in.Error("expected '@field:' before a bracket");
  }
  const size_t offset = in.offset();
  size_t edits = 0;
  while (edits < 3 && in.SkipAdjacent('%')) ++edits;
  const bool has_start = edits == 0 && in.SkipAdjacent('*');
  Groups groups;
  RETURN_IF_ERROR(TakeGroups(in, language, &groups));
  if (in.offset() == offset) {
    in.Pass(1);
    return Status::Ok();
  }
  const auto is_long = [](const auto& group) { return group[0].size() > kMaxFuzzyBytes; };
  if (edits > 0 && (groups.empty() || std::ranges::any_of(groups, is_long))) {
    return in.Error(fmt::format("expected a word of at most {} bytes after '%'", kMaxFuzzyBytes));
  }
  if (edits > 0) RETURN_IF_ERROR(in.Expect(std::string(edits, '%')));
  const bool has_end = edits == 0 && in.SkipAdjacent('*');
  if (groups.empty() && (has_start || has_end)) groups.push_back({""});
  for (std::vector<std::string>& group : groups) {
    Pattern& pattern = patterns->emplace_back();
    const bool starts = has_start && &group == &groups.front();
    const bool ends = has_end && &group == &groups.back();
    const bool is_whole = group.size() > 1 || language.StandsAlone(group[0]);
    if (!is_whole && (edits > 0 || starts || ends)) {
      pattern = {.form = edits > 0 ? Form::kFuzzy
                         : !ends   ? Form::kSuffix
                         : starts  ? Form::kInfix
                                   : Form::kPrefix,
                 .words = std::move(group),
                 .edits = edits};
      continue;
    }
    for (std::string& word : group)
      RETURN_IF_ERROR(AddToPhrase(in, language, std::move(word), &pattern));
    if (pattern.words.size() == 1 && !in.options().is_verbatim) {
      pattern.stem = language.Stem(pattern.words[0]);
    }
  }
  return Status::Ok();
}

}  // namespace

Result<Condition> TakeText(QueryScanner& in, const Language& language, const FieldSet& fields,
                           Query* query) {
  const size_t offset = in.offset();
  const char first = in.rest()[0];
  std::vector<Pattern> patterns;
  // A single quote without a partner is an apostrophe.
  if (first == '"' || (first == '\'' && in.rest().find(first, 1) != std::string_view::npos)) {
    in.Pass(1);
    if (in.SkipAdjacent(first)) return EmptyValues(in.definition(), fields);
    RETURN_IF_ERROR(TakePhrase(in, language, first, &patterns.emplace_back()));
  } else {
    RETURN_IF_ERROR(TakeWords(in, language, &patterns));
  }
  std::vector<Condition> all;
  for (Pattern& pattern : patterns) {
    if (pattern.words.empty()) continue;
    if (!in.definition().HasField(FieldType::kText)) {
      return in.ErrorAt(offset, "the index has no TEXT field; use @field:{tag} or @field:[a b]");
    }
    const bool is_part = pattern.form >= Form::kPrefix && pattern.form <= Form::kInfix;
    if (fields.none() || (is_part && patterns.size() == 1 && !HasTwoLetters(pattern.words[0])))
      return Condition::Nothing();
    MemoryBudget::Hold(charged_bytes::kTextPattern +
                       pattern.words.size() * MemoryBudget::kElementBytes);
    pattern.fields = fields;
    pattern.begins_word = all.empty();
    all.push_back({.kind = Condition::Kind::kText, .field = query->patterns.size()});
    query->patterns.push_back(std::move(pattern));
  }
  return Condition::And(std::move(all));
}

}  // namespace metastore::search

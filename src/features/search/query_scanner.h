// QueryScanner: the place in a query's text, and the tokens that all parts of its parser read.
#pragma once

#include <string>
#include <string_view>

#include "features/search/arguments.h"
#include "features/search/query_parser.h"

namespace metastore::search {

inline Status QueryTooLong() {
  return OverLimit("ERR a query, with its parameters, is limited to {} bytes", kMaxQueryBytes);
}

class QueryScanner {
 public:
  // All must outlive it.
  QueryScanner(std::string_view text, const Definition& definition, const QueryOptions& options)
      : text_(text), definition_(definition), options_(options) {}

  const Definition& definition() const { return definition_; }
  const QueryOptions& options() const { return options_; }
  size_t offset() const { return at_; }
  std::string_view rest() const { return text_.substr(at_); }
  void Pass(size_t bytes) { at_ += bytes; }

  Status ErrorAt(size_t offset, std::string_view what) const {
    return Refusal("Syntax error at offset {} near {}: {}", offset,
                   Quoted(text_.substr(offset, 16)), what);
  }
  Status Error(std::string_view what) const { return ErrorAt(at_, what); }
  Status LimitError(std::string_view what) const { return OverLimit("{}", Error(what).message()); }

  // These three pass white space first.
  bool AtEnd() {
    while (at_ < text_.size() && IsSpace(text_[at_])) ++at_;
    return at_ == text_.size();
  }
  bool Sees(std::string_view token) { return !AtEnd() && text_.substr(at_).starts_with(token); }
  bool Skip(std::string_view token) {
    const bool seen = Sees(token);
    if (seen) at_ += token.size();
    return seen;
  }
  Status Expect(std::string_view token) {
    return Skip(token) ? Status::Ok() : Error(fmt::format("expected '{}'", token));
  }

  // Reads while `accepts` holds. A backslash makes the next byte count as accepted.
  template <class Accepts>
  std::string Unescape(Accepts accepts) {
    std::string word;
    for (; at_ < text_.size(); word.push_back(text_[at_++])) {
      if (text_[at_] == '\\' && at_ + 1 < text_.size()) {
        ++at_;
      } else if (!accepts(text_[at_])) {
        break;
      }
    }
    return word;
  }

  // These three do not pass white space.
  std::string TakeName() { return Unescape(IsWordByte); }
  bool SkipAdjacent(char c) { return rest().starts_with(c) && Skip({&c, 1}); }
  // The '$' has been passed.
  Status TakeParameter(std::string_view* value, bool is_vector = false) {
    const size_t offset = at_ - 1;
    const std::string name = TakeName();
    for (size_t i = 0; i + 1 < options_.parameters.size(); i += 2) {
      if (options_.parameters[i] != name) continue;
      *value = options_.parameters[i + 1];
      if (!is_vector) expanded_bytes_ += value->size();
      return expanded_bytes_ <= kMaxQueryBytes ? Status::Ok() : QueryTooLong();
    }
    return Refusal("No such parameter {} at offset {}", Quoted(name), offset);
  }

  // Passes the word if it is next, in any case.
  bool SkipKeyword(std::string_view word) {
    AtEnd();
    const std::string_view after = rest().substr(std::min(word.size(), rest().size()));
    const bool seen = EqualsIgnoreCase(rest().substr(0, word.size()), word) &&
                      (after.empty() || !IsWordByte(after[0]));
    if (seen) Pass(word.size());
    return seen;
  }

  // A name or number, or the value of a parameter.
  Status TakeValue(std::string* value) {
    std::string_view given;
    if (!Skip("$")) {
      *value = Unescape(IsNumberByte);
      return value->empty() ? Error("expected a value") : Status::Ok();
    }
    RETURN_IF_ERROR(TakeParameter(&given));
    *value = given;
    return Status::Ok();
  }

  Status TakeNumber(double* number) {
    const bool negates = Skip("-$");
    const size_t offset = at_;
    std::string_view digits;
    if (negates || Skip("+$") || Skip("$")) {
      RETURN_IF_ERROR(TakeParameter(&digits));
    } else {
      Unescape(IsNumberByte);
      digits = text_.substr(offset, at_ - offset);
    }
    if (!ParseDouble(digits, number)) {
      return ErrorAt(offset, "expected a number");
    }
    if (negates) *number = -*number;
    return Status::Ok();
  }

  Status CountTerm() {
    if (++terms_ <= kMaxQueryTerms) return Status::Ok();
    return LimitError(fmt::format("a query is limited to {} tags and ranges", kMaxQueryTerms));
  }

 protected:
  static bool IsNumberByte(char c) { return IsWordByte(c) || c == '.' || c == '+' || c == '-'; }

  const std::string_view text_;
  const Definition& definition_;
  const QueryOptions& options_;
  size_t at_ = 0;

 private:
  size_t expanded_bytes_ = text_.size();  // with the values of the parameters
  size_t terms_ = 0;
};

// The functions below add to the query, and return the condition that refers to that.

// One `text` of the grammar, within these fields.
Result<Condition> TakeText(QueryScanner& in, const Language& language, const FieldSet& fields,
                           Query* query);
// What follows VECTOR_RANGE, up to the ']'.
Result<Condition> TakeVectorRange(QueryScanner& in, size_t field, Query* query);
// What follows KNN, with the ']'.
Status TakeKnn(QueryScanner& in, Query* query);
// The name of an option of the last probe has been passed. False: there is no such option.
Result<bool> TakeProbeOption(QueryScanner& in, std::string_view name, Query* query);

}  // namespace metastore::search

// Arguments: reads the options of an FT command from left to right.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <string>
#include <string_view>

#include "base/parse.h"
#include "base/status.h"
#include "base/text/encodings.h"
#include "commands/core/context.h"
#include "commands/core/errors.h"

namespace metastore::search {

// A client's word as part of an error.
inline std::string Quoted(std::string_view word) { return "'" + PrintableAscii(word, 64) + "'"; }

template <class... Values>
Status Refusal(fmt::format_string<Values...> format, Values&&... values) {
  return commands::errors::Custom(fmt::format(format, std::forward<Values>(values)...));
}
// The same for a limit that Redis does not have.
template <class... Values>
Status OverLimit(fmt::format_string<Values...> format, Values&&... values) {
  return commands::errors::Limit(fmt::format(format, std::forward<Values>(values)...));
}

class Arguments {
 public:
  explicit Arguments(commands::Args args) : rest_(args) {}

  bool empty() const { return rest_.empty(); }
  commands::Args rest() const { return rest_; }
  std::string_view next() const { return rest_.empty() ? std::string_view() : rest_.front(); }
  // The word that Skip or SkipAny passed last.
  std::string_view option() const { return option_; }

  // Passes the next argument if it is this word, in any case.
  bool Skip(std::string_view word) {
    if (rest_.empty() || !EqualsIgnoreCase(rest_.front(), word)) return false;
    option_ = word;
    rest_ = rest_.subspan(1);
    return true;
  }
  bool SkipAny(std::initializer_list<std::string_view> words) {
    return std::ranges::any_of(words, [this](std::string_view word) { return Skip(word); });
  }

  Status Take(std::string_view* value) {
    if (rest_.empty()) return Missing();
    *value = rest_.front();
    rest_ = rest_.subspan(1);
    return Status::Ok();
  }
  Status TakeNumber(uint64_t max, uint64_t* number) {
    std::string_view text;
    RETURN_IF_ERROR(Take(&text));
    if (ParseUint64(text, number) && *number <= max) return Status::Ok();
    return Refusal("ERR {} needs a number from 0 to {}, not {}", option_, max, Quoted(text));
  }
  // A count, followed by that many arguments.
  Status TakeList(uint64_t max, commands::Args* list) {
    uint64_t count = 0;
    RETURN_IF_ERROR(TakeNumber(max, &count));
    if (count > rest_.size()) return Missing();
    *list = rest_.first(count);
    rest_ = rest_.subspan(count);
    return Status::Ok();
  }

  Status Unknown() const { return Refusal("ERR Unknown argument {}", Quoted(next())); }
  Status Repeated() const { return Refusal("ERR {} may be given only once", option_); }
  // For Rules::has_all_types.
  Status NeedsAllTypes() const {
    return Refusal("ERR {} is not supported: indexes have only TAG and NUMERIC fields", option_);
  }

 private:
  Status Missing() const { return Refusal("ERR too few arguments after {}", option_); }

  commands::Args rest_;
  std::string_view option_;
};

}  // namespace metastore::search

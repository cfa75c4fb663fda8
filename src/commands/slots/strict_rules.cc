#include "commands/slots/strict_rules.h"

#include <algorithm>
#include <cctype>
#include <string>

#include "base/algorithms/crc16.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/slots/key_slots.h"

namespace metastore::commands {
namespace {

constexpr size_t kNowhere = std::string_view::npos;

Status NotAllowed(const CommandSpec& spec) {
  std::string name(spec.name);
  std::ranges::transform(name, name.begin(), [](unsigned char c) { return std::toupper(c); });
  return errors::Custom("ERR " + name + " is not allowed in cluster mode");
}

// A handler reports what is no number.
bool IsOtherDatabase(std::string_view text) {
  int64_t db = 0;
  return ParseInt64(text, &db) && db != 0;
}

Status CheckDatabaseOption(Args options) {
  for (size_t i = 0; i + 1 < options.size(); ++i) {
    if (EqualsIgnoreCase(options[i], "DB") && IsOtherDatabase(options[i + 1])) {
      return errors::Custom("ERR DB index is out of range");
    }
  }
  return Status::Ok();
}

Status CheckPatterns(Args args) {
  const int slot = KeySlot(args[1]);
  for (size_t i = 2; i + 1 < args.size(); ++i) {
    const bool by = EqualsIgnoreCase(args[i], "BY");
    if (!by && !EqualsIgnoreCase(args[i], "GET")) {
      i += EqualsIgnoreCase(args[i], "STORE") ? 1 : 0;
      continue;
    }
    const std::string_view pattern = args[++i];
    const bool reads_keys = by ? pattern.find('*') != kNowhere : pattern != "#";
    if (!reads_keys || SlotOfPattern(pattern) == slot) continue;
    return errors::Custom(std::string(by ? "ERR BY" : "ERR GET") +
                          " option of SORT denied in Cluster mode when keys formed by the pattern "
                          "may be in different slots.");
  }
  return Status::Ok();
}

}  // namespace

Status CheckOneGroup(const CommandSpec& spec, Args args) {
  if (spec.Has(Trait::kSelects)) return IsOtherDatabase(args[1]) ? NotAllowed(spec) : Status::Ok();
  if (!spec.Has(Trait::kNeedsOneGroup)) return Status::Ok();
  // Where options follow the keys, as in COPY, the other database is one of them.
  if (spec.arity < 0 && spec.keys.step > 0) {
    return CheckDatabaseOption(args.subspan(static_cast<size_t>(-spec.arity)));
  }
  return NotAllowed(spec);
}

int SlotOfPattern(std::string_view pattern) {
  const std::string_view fixed = pattern.substr(0, pattern.find_first_of("*?[\\"));
  if (fixed.size() == pattern.size()) return KeySlot(pattern);
  const size_t open = fixed.find('{');
  const size_t close = fixed.find('}', open);
  return close == kNowhere || close == open + 1 ? kCrossSlot : KeySlot(fixed);
}

Status CheckStrictRules(const CommandSpec& spec, Args args) {
  return spec.Has(Trait::kReadsByPattern) ? CheckPatterns(args) : CheckOneGroup(spec, args);
}

}  // namespace metastore::commands

#include "features/search/definition.h"

#include <algorithm>

#include "base/check.h"
#include "base/coding.h"
#include "base/format.h"
#include "base/parse.h"

namespace metastore::search {
namespace {

constexpr int kHasStopWords = 1, kIsStrict = 2, kCountsOnce = 4;

void PutStrings(std::string* out, const std::vector<std::string>& strings) {
  PutVarint(out, strings.size());
  for (const std::string& string : strings) PutBytes(out, string);
}

bool TakeString(std::string_view* in, std::string* string) {
  std::string_view bytes;
  if (!TakeBytes(in, &bytes)) return false;
  *string = bytes;
  return true;
}

bool TakeStrings(std::string_view* in, std::vector<std::string>* strings) {
  uint64_t count = 0;
  if (!TakeVarint(in, &count) || count > in->size()) return false;
  strings->resize(count);
  return std::ranges::all_of(*strings, [in](std::string& each) { return TakeString(in, &each); });
}

bool TakeUndecodedStrings(std::string_view* in, std::string* stored) {
  const std::string_view start = *in;
  uint64_t count = 0;
  if (!TakeVarint(in, &count)) return false;
  for (std::string_view each; count > 0; --count) {
    if (!TakeBytes(in, &each)) return false;
  }
  *stored = start.substr(0, start.size() - in->size());
  return true;
}

bool TakeStoredField(std::string_view* in, Field* field) {
  uint8_t type = 0;
  if (!TakeByte(in, &type) || FieldType{type} > FieldType::kVector) return false;
  field->type = FieldType{type};
  if (!TakeByte(in, &field->options) || !TakeString(in, &field->identifier) ||
      !TakeString(in, &field->name) || !TakeString(in, &field->separator)) {
    return false;
  }
  if (field->type == FieldType::kVector) return field->vector.Take(in);
  std::string_view weight;
  return field->type != FieldType::kText ||
         (TakeBytes(in, &weight) && ParseDouble(weight, &field->weight));
}

bool TakeExtension(std::string_view in, Definition* definition) {
  uint8_t rule_set = 0, flags = 0;
  if (!TakeByte(&in, &rule_set) || !TakeByte(&in, &flags)) return false;
  definition->rule_set = commands::RuleSet{rule_set};
  definition->has_stop_words = (flags & kHasStopWords) != 0;
  definition->is_strict = (flags & kIsStrict) != 0;
  definition->counts_once = (flags & kCountsOnce) != 0;
  if (!in.empty() && !TakeString(&in, &definition->language)) return false;
  if (!in.empty() && !TakeVarint(&in, &definition->idle_s)) return false;
  return in.empty() && definition->rule_set <= commands::RuleSet::kRedis88;
}

}  // namespace

std::optional<Definition> Definition::Decode(std::string_view bytes) {
  Definition definition;
  uint8_t source = 0;
  uint64_t fields = 0;
  if (!TakeByte(&bytes, &source) || Source{source} > Source::kJson ||
      !TakeString(&bytes, &definition.score) || !TakeStrings(&bytes, &definition.prefixes) ||
      !TakeUndecodedStrings(&bytes, &definition.stop_words) || !TakeVarint(&bytes, &fields) ||
      fields == 0 || fields > kMaxFields) {
    return std::nullopt;
  }
  definition.source = Source{source};
  definition.fields.resize(fields);
  for (Field& field : definition.fields) {
    if (!TakeStoredField(&bytes, &field)) return std::nullopt;
  }
  definition.has_stop_words = definition.stop_words.size() > 1;
  if (!bytes.empty() && !TakeExtension(bytes, &definition)) return std::nullopt;
  return definition;
}

void Definition::AppendTo(std::string* out) const {
  out->push_back(static_cast<char>(source));
  PutBytes(out, score);
  PutStrings(out, prefixes);
  out->append(stop_words);
  PutVarint(out, fields.size());
  for (const Field& field : fields) {
    out->push_back(static_cast<char>(field.type));
    out->push_back(static_cast<char>(field.options));
    PutBytes(out, field.identifier);
    PutBytes(out, field.name);
    PutBytes(out, field.separator);
    if (field.type == FieldType::kText) PutBytes(out, FormatDouble(field.weight));
    if (field.type == FieldType::kVector) field.vector.AppendTo(out);
  }
  if (rule_set == commands::RuleSet::kVersion10) return;
  out->push_back(static_cast<char>(rule_set));
  out->push_back(static_cast<char>((has_stop_words ? kHasStopWords : 0) |
                                   (is_strict ? kIsStrict : 0) | (counts_once ? kCountsOnce : 0)));
  PutBytes(out, language);
  if (idle_s > 0) PutVarint(out, idle_s);
}

std::string Definition::PathOf(std::string_view identifier) const {
  std::string path(identifier);
  if (rules().completes_paths && path.size() > 1 && path[0] == '$' && path[1] != '.' &&
      path[1] != '[') {
    path.insert(1, 1, '.');
  }
  return path;
}

std::vector<std::string> Definition::StopWords() const {
  std::vector<std::string> words;
  std::string_view stored = stop_words;
  CHECK(TakeStrings(&stored, &words));
  return words;
}

void Definition::SetStopWords(commands::Args words) {
  has_stop_words = true;
  stop_words.clear();
  PutStrings(&stop_words, {words.begin(), words.end()});
}

bool Definition::HasField(FieldType type) const {
  return std::ranges::find(fields, type, &Field::type) != fields.end();
}

FieldSet Definition::FieldsOf(FieldType type) const {
  FieldSet set;
  for (size_t i = 0; i < fields.size(); ++i)
    set[i] = fields[i].type == type && !fields[i].Has(kNoIndex);
  return set;
}

bool Definition::Covers(std::string_view key) const {
  return std::ranges::any_of(prefixes,
                             [key](const std::string& prefix) { return key.starts_with(prefix); });
}

std::optional<size_t> Definition::FindField(std::string_view name) const {
  const auto found = std::ranges::find(fields, name, &Field::name);
  if (found == fields.end()) return std::nullopt;
  return found - fields.begin();
}

}  // namespace metastore::search

#include "features/search/definition.h"

#include <algorithm>

#include "base/check.h"
#include "base/coding.h"
#include "base/format.h"
#include "features/search/arguments.h"

namespace metastore::search {
namespace {

Status TakeSource(Arguments& args, Source* source) {
  if (!args.SkipAny({"HASH", "JSON"})) return Refusal("ERR ON needs HASH or JSON");
  *source = args.option() == "HASH" ? Source::kHash : Source::kJson;
  return Status::Ok();
}

Status TakeScore(Arguments& args, std::string* score) {
  std::string_view text;
  RETURN_IF_ERROR(args.Take(&text));
  double number = 0;
  if (!ParseDouble(text, &number) || number < 0 || number > 1) {
    return Refusal("ERR SCORE needs a number from 0 to 1");
  }
  *score = FormatDouble(number);
  return Status::Ok();
}

Status TakeWords(Arguments& args, uint64_t max, std::vector<std::string>* words) {
  commands::Args list;
  RETURN_IF_ERROR(args.TakeList(max, &list));
  words->assign(list.begin(), list.end());
  return Status::Ok();
}

void PutStrings(std::string* out, const std::vector<std::string>& strings) {
  PutVarint(out, strings.size());
  for (const std::string& string : strings) PutBytes(out, string);
}

Status TakeStopWords(Arguments& args, std::string* stored) {
  std::vector<std::string> words;
  RETURN_IF_ERROR(TakeWords(args, kMaxDefinitionBytes, &words));
  stored->clear();
  PutStrings(stored, words);
  return Status::Ok();
}

Status TakeIndexOption(Arguments& args, Definition* definition) {
  if (args.Skip("ON")) return TakeSource(args, &definition->source);
  if (args.Skip("PREFIX")) return TakeWords(args, kMaxPrefixes, &definition->prefixes);
  if (args.Skip("SCORE")) return TakeScore(args, &definition->score);
  if (args.Skip("STOPWORDS")) {
    definition->has_stop_words = true;
    return TakeStopWords(args, &definition->stop_words);
  }
  // These change nothing without TEXT fields.
  std::string_view language;
  if (args.Skip("LANGUAGE")) return args.Take(&language);
  if (args.SkipAny({"MAXTEXTFIELDS", "NOOFFSETS", "NOHL", "NOFIELDS", "NOFREQS"})) {
    return Status::Ok();
  }
  if (args.SkipAny({"FILTER", "TEMPORARY", "SKIPINITIALSCAN", "LANGUAGE_FIELD", "SCORE_FIELD",
                    "PAYLOAD_FIELD"})) {
    return Refusal("ERR the option {} of FT.CREATE is not supported", args.option());
  }
  return args.empty() ? Refusal("ERR No schema found") : args.Unknown();
}

Status TakeFieldOptions(Arguments& args, Field* field) {
  for (;;) {
    if (field->type == FieldType::kTag && args.Skip("SEPARATOR")) {
      std::string_view separator;
      RETURN_IF_ERROR(args.Take(&separator));
      if (separator.size() != 1) return Refusal("ERR SEPARATOR needs a single character");
      field->separator = separator;
      continue;
    }
    if (args.Skip("WITHSUFFIXTRIE")) return Refusal("ERR WITHSUFFIXTRIE is not supported");
    const auto* known = std::ranges::find_if(
        kFieldOptions, [&args](const FieldOptionName& each) { return args.Skip(each.word); });
    if (known == std::end(kFieldOptions)) return Status::Ok();
    field->options |= known->option;
  }
}

Status TakeField(Arguments& args, Definition* definition) {
  std::string_view identifier;
  RETURN_IF_ERROR(args.Take(&identifier));
  std::string_view name = identifier;
  if (args.Skip("AS")) RETURN_IF_ERROR(args.Take(&name));
  if (definition->FindField(name))
    return Refusal("ERR Duplicate field in schema: {}", Quoted(name));
  if (args.SkipAny({"TEXT", "GEO", "GEOSHAPE", "VECTOR"})) return args.Unsupported();
  if (!args.SkipAny({"TAG", "NUMERIC"})) {
    return Refusal("ERR the field {} needs the type TAG or NUMERIC", Quoted(name));
  }
  Field field{std::string(identifier), std::string(name)};
  field.type = args.option() == "TAG" ? FieldType::kTag : FieldType::kNumeric;
  if (field.type == FieldType::kTag && definition->source == Source::kHash) field.separator = ",";
  RETURN_IF_ERROR(TakeFieldOptions(args, &field));
  definition->fields.push_back(std::move(field));
  return Status::Ok();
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
  if (!TakeByte(in, &type) || FieldType{type} > FieldType::kNumeric) return false;
  field->type = FieldType{type};
  return TakeByte(in, &field->options) && TakeString(in, &field->identifier) &&
         TakeString(in, &field->name) && TakeString(in, &field->separator);
}

bool TakeExtension(std::string_view in, Definition* definition) {
  uint8_t rule_set = 0, has_stop_words = 0;
  if (!TakeByte(&in, &rule_set) || !TakeByte(&in, &has_stop_words)) return false;
  definition->rule_set = commands::RuleSet{rule_set};
  definition->has_stop_words = has_stop_words != 0;
  return in.empty() && definition->rule_set <= commands::RuleSet::kRedis88;
}

}  // namespace

Result<Definition> Definition::Parse(commands::Args words, commands::RuleSet rule_set) {
  size_t bytes = 0;
  for (const std::string_view word : words) bytes += word.size() + 1;
  if (bytes > kMaxDefinitionBytes) {
    return Refusal("ERR the definition of an index is limited to {} bytes", kMaxDefinitionBytes);
  }
  Definition definition;
  definition.rule_set = rule_set;
  Arguments args(words);
  while (!args.Skip("SCHEMA")) RETURN_IF_ERROR(TakeIndexOption(args, &definition));
  if (definition.prefixes.empty()) definition.prefixes.emplace_back();
  do {
    if (definition.fields.size() == kMaxFields) {
      return Refusal("ERR an index is limited to {} fields", kMaxFields);
    }
    RETURN_IF_ERROR(TakeField(args, &definition));
  } while (!args.empty());
  return definition;
}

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
  }
  if (rule_set == commands::RuleSet::kVersion10) return;
  out->push_back(static_cast<char>(rule_set));
  out->push_back(has_stop_words ? '\1' : '\0');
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

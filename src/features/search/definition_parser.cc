// The arguments of FT.CREATE and FT.ALTER.
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/format.h"
#include "features/search/arguments.h"
#include "features/search/definition.h"
#include "features/search/text/words.h"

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

Status TakeIndexOption(Arguments& args, bool takes_temporary, Definition* definition) {
  if (takes_temporary && definition->rules().has_all_types && args.Skip("TEMPORARY")) {
    const bool is_time =
        args.TakeNumber(INT64_MAX, &definition->idle_s).ok() && definition->idle_s > 0;
    return is_time ? Status::Ok() : Refusal("ERR TEMPORARY needs a positive number of seconds");
  }
  if (args.Skip("ON")) return TakeSource(args, &definition->source);
  if (args.Skip("PREFIX")) {
    if (definition->is_strict && !definition->prefixes.empty()) return args.Repeated();
    return TakeWords(args, kMaxPrefixes, &definition->prefixes);
  }
  if (args.Skip("SCORE")) return TakeScore(args, &definition->score);
  if (args.Skip("STOPWORDS")) {
    if (definition->is_strict && definition->has_stop_words) return args.Repeated();
    commands::Args words;
    RETURN_IF_ERROR(args.TakeList(kMaxDefinitionBytes, &words));
    definition->SetStopWords(words);
    return Status::Ok();
  }
  if (args.Skip("LANGUAGE")) {
    std::string_view language;
    RETURN_IF_ERROR(args.Take(&language));
    if (definition->rules().has_all_types) definition->language = Folded(language);
    return Status::Ok();
  }
  // With these, Redis saves memory and can do less. Only the last changes a result.
  if (args.SkipAny({"MAXTEXTFIELDS", "NOOFFSETS", "NOHL", "NOFIELDS", "NOFREQS"})) {
    definition->counts_once |= definition->is_strict && args.option() == "NOFREQS";
    return Status::Ok();
  }
  if (args.SkipAny({"FILTER", "TEMPORARY", "SKIPINITIALSCAN", "LANGUAGE_FIELD", "SCORE_FIELD",
                    "PAYLOAD_FIELD"})) {
    return Refusal("ERR the option {} of FT.CREATE is not supported", args.option());
  }
  return args.empty() ? Refusal("ERR No schema found") : args.Unknown();
}

// Takes one of `names`, and returns its position as a `Choice`.
template <class Choice>
Status TakeChoice(Arguments& args, std::span<const std::string_view> names, Choice* choice) {
  const std::string_view option = args.option();
  const auto found = std::ranges::find_if(names, [&](auto name) { return args.Skip(name); });
  if (found == names.end()) {
    return Refusal("ERR {} needs one of {}, not {}", option, fmt::join(names, ", "),
                   Quoted(args.next()));
  }
  *choice = static_cast<Choice>(found - names.begin());
  return Status::Ok();
}

Status TakeSize(Arguments& args, uint32_t min, uint32_t max, uint32_t* size) {
  uint64_t number = 0;
  if (!args.TakeNumber(max, &number).ok() || number < min) {
    return Refusal("ERR {} needs a number from {} to {}", args.option(), min, max);
  }
  *size = static_cast<uint32_t>(number);
  return Status::Ok();
}

Status TakeVectorOption(Arguments& args, VectorSpec* spec) {
  if (args.Skip("TYPE")) return TakeChoice(args, kElementNames, &spec->element);
  if (args.Skip("DISTANCE_METRIC")) return TakeChoice(args, kMetricNames, &spec->metric);
  if (args.Skip("DIM")) return TakeSize(args, 1, kMaxDimensions, &spec->dimensions);
  std::string_view ignored;
  if (args.SkipAny({"INITIAL_CAP", "BLOCK_SIZE"})) return args.Take(&ignored);
  if (!spec->is_hnsw) return args.Unknown();
  if (args.Skip("M")) return TakeSize(args, kMinLinks, kMaxLinks, &spec->m);
  if (args.Skip("EF_CONSTRUCTION")) return TakeSize(args, 1, kMaxEf, &spec->ef_construction);
  if (args.Skip("EF_RUNTIME")) return TakeSize(args, 1, UINT32_MAX, &spec->ef_runtime);
  return args.Skip("EPSILON") ? args.Take(&ignored) : args.Unknown();
}

Status TakeVectorSpec(Arguments& args, VectorSpec* spec) {
  if (!args.SkipAny({"FLAT", "HNSW"})) {
    return Refusal("ERR the vector algorithm {} is not supported; use FLAT or HNSW",
                   Quoted(args.next()));
  }
  spec->is_hnsw = args.option() == "HNSW";
  commands::Args pairs;
  RETURN_IF_ERROR(args.TakeList(kMaxDefinitionBytes, &pairs));
  for (Arguments list(pairs); !list.empty();) RETURN_IF_ERROR(TakeVectorOption(list, spec));
  for (const std::string_view name : {"TYPE", "DIM", "DISTANCE_METRIC"}) {
    if (std::ranges::none_of(pairs, [name](auto word) { return EqualsIgnoreCase(word, name); })) {
      return Refusal("ERR a VECTOR field needs {} among its {} arguments", name, pairs.size());
    }
  }
  return Status::Ok();
}

Status TakeWeight(Arguments& args, double* weight) {
  std::string_view text;
  RETURN_IF_ERROR(args.Take(&text));
  if (ParseDouble(text, weight) && *weight >= 0 && *weight <= kMaxWeight) return Status::Ok();
  return Refusal("ERR WEIGHT needs a number from 0 to {}", kMaxWeight);
}

Status TakeFieldOptions(Arguments& args, const Rules& rules, Field* field) {
  const bool is_text = field->type == FieldType::kText;
  for (;;) {
    if (field->type == FieldType::kTag && args.Skip("SEPARATOR")) {
      std::string_view separator;
      RETURN_IF_ERROR(args.Take(&separator));
      if (separator.size() != 1) return Refusal("ERR SEPARATOR needs a single character");
      field->separator = separator;
      continue;
    }
    if (is_text && args.Skip("WEIGHT")) {
      RETURN_IF_ERROR(TakeWeight(args, &field->weight));
      continue;
    }
    if ((is_text && args.Skip("PHONETIC")) ||
        (!rules.has_all_types && args.Skip("WITHSUFFIXTRIE"))) {
      return Refusal("ERR {} is not supported", args.option());
    }
    const auto* known = std::ranges::find_if(kFieldOptions, [&](const FieldOptionName& each) {
      return (is_text || each.option != kNoStem) && args.Skip(each.word);
    });
    if (known == std::end(kFieldOptions)) return Status::Ok();
    field->options |= known->option;
  }
}

Status TakeFieldType(Arguments& args, const Rules& rules, Field* field) {
  if (!rules.has_all_types && args.SkipAny({"TEXT", "GEO", "GEOSHAPE", "VECTOR"})) {
    return args.NeedsAllTypes();
  }
  if (args.Skip("GEOSHAPE")) return Refusal("ERR GEOSHAPE is not supported");
  if (!TakeChoice(args, kFieldTypeNames, &field->type).ok()) {
    return Refusal("ERR the field {} needs the type {}", Quoted(field->name),
                   rules.has_all_types ? "TAG, NUMERIC, TEXT, GEO or VECTOR" : "TAG or NUMERIC");
  }
  return field->type == FieldType::kVector ? TakeVectorSpec(args, &field->vector) : Status::Ok();
}

Status TakeField(Arguments& args, Definition* definition) {
  std::string_view identifier;
  RETURN_IF_ERROR(args.Take(&identifier));
  std::string_view name = identifier;
  if (args.Skip("AS")) RETURN_IF_ERROR(args.Take(&name));
  if (definition->FindField(name)) {
    return Refusal("ERR Duplicate field in schema: {}", Quoted(name));
  }
  Field field{std::string(identifier), std::string(name)};
  RETURN_IF_ERROR(TakeFieldType(args, definition->rules(), &field));
  if (field.type == FieldType::kTag && definition->source == Source::kHash) field.separator = ",";
  RETURN_IF_ERROR(TakeFieldOptions(args, definition->rules(), &field));
  if (definition->is_strict && field.type == FieldType::kText && field.Has(kCaseSensitive)) {
    return Refusal("ERR CASESENSITIVE is not supported on a TEXT field; use a TAG field");
  }
  definition->fields.push_back(std::move(field));
  return Status::Ok();
}

Status TakeFields(Arguments& args, Definition* definition) {
  do {
    if (definition->fields.size() == kMaxFields) {
      return OverLimit("ERR an index is limited to {} fields", kMaxFields);
    }
    RETURN_IF_ERROR(TakeField(args, definition));
  } while (!args.empty());
  if (IsLanguage(definition->language) || !definition->HasField(FieldType::kText)) {
    return Status::Ok();
  }
  return Refusal("ERR the language {} is not supported", Quoted(definition->language));
}

Status CheckSize(size_t bytes, commands::Args words) {
  for (const std::string_view word : words) bytes += word.size() + 1;
  if (bytes <= kMaxDefinitionBytes) return Status::Ok();
  return OverLimit("ERR the definition of an index is limited to {} bytes", kMaxDefinitionBytes);
}

}  // namespace

Result<Definition> Definition::Parse(commands::Args words, commands::RuleSet rule_set,
                                     bool takes_temporary, bool may_be_strict) {
  RETURN_IF_ERROR(CheckSize(0, words));
  Definition definition;
  definition.rule_set = rule_set;
  definition.is_strict = may_be_strict && rule_set == commands::RuleSet::kRedis88;
  Arguments args(words);
  while (!args.Skip("SCHEMA")) RETURN_IF_ERROR(TakeIndexOption(args, takes_temporary, &definition));
  if (definition.prefixes.empty()) definition.prefixes.emplace_back();
  RETURN_IF_ERROR(TakeFields(args, &definition));
  return definition;
}

Result<Definition> Definition::Altered(commands::Args words, commands::RuleSet new_rule_set,
                                       bool may_be_strict) const {
  std::string stored;
  AppendTo(&stored);
  RETURN_IF_ERROR(CheckSize(stored.size(), words));
  Arguments args(words);
  if (args.Skip("SKIPINITIALSCAN")) {
    return Refusal("ERR the option SKIPINITIALSCAN of FT.ALTER is not supported");
  }
  if (!args.Skip("SCHEMA") || !args.Skip("ADD")) return Refusal("ERR FT.ALTER needs SCHEMA ADD");
  Definition altered = *this;
  altered.rule_set = std::max(rule_set, new_rule_set);
  altered.is_strict = may_be_strict && altered.rule_set == commands::RuleSet::kRedis88;
  RETURN_IF_ERROR(TakeFields(args, &altered));
  return altered;
}

}  // namespace metastore::search

#include "features/migration/node/source_indexes.h"

#include <vector>

#include "base/log.h"
#include "features/migration/node/module_commands.h"
#include "features/migration/state/records.h"
#include "features/migration/state/steps.h"

namespace metastore::migration {
namespace {

using resp::Value;
using Words = std::vector<std::string>;

// The members of index_definition, their options, and the value that Redis shows without one.
constexpr std::string_view kIndexOptions[][3] = {{"key_type", "ON", ""},
                                                 {"filter", "FILTER", ""},
                                                 {"default_language", "LANGUAGE", ""},
                                                 {"language_field", "LANGUAGE_FIELD", "__language"},
                                                 {"default_score", "SCORE", ""},
                                                 {"score_field", "SCORE_FIELD", "__score"},
                                                 {"payload_field", "PAYLOAD_FIELD", "__payload"}};

// Null if the list of pairs has no such name.
const Value& Member(const Value& pairs, std::string_view name) {
  static const Value kMissing;
  for (size_t i = 0; i + 1 < pairs.children.size(); i += 2) {
    if (pairs.children[i].text == name) return pairs.children[i + 1];
  }
  return kMissing;
}

std::string TextOf(const Value& value) {
  return value.type == resp::Type::kInteger ? std::to_string(value.integer) : value.text;
}

void AddList(std::string_view option, const Value& list, Words* words) {
  if (list.IsNull()) return;
  words->insert(words->end(), {std::string(option), std::to_string(list.children.size())});
  for (const Value& each : list.children) words->push_back(each.text);
}

// Unknown options are passed on, so that FT.CREATE refuses them.
void AddAttribute(const Value& attribute, Words* words) {
  const std::string& identifier = Member(attribute, "identifier").text;
  const std::string& name = Member(attribute, "attribute").text;
  const std::string& type = Member(attribute, "type").text;
  words->push_back(identifier);
  if (name != identifier) words->insert(words->end(), {"AS", name});
  words->push_back(type);
  Words pairs;
  Words flags;
  const std::vector<Value>& parts = attribute.children;
  for (size_t i = 0; i < parts.size(); ++i) {
    const std::string& word = parts[i].text;
    if (i + 1 == parts.size() ||
        IsAnyOf(word, {"SORTABLE", "UNF", "NOSTEM", "NOINDEX", "CASESENSITIVE", "WITHSUFFIXTRIE",
                       "INDEXEMPTY", "INDEXMISSING"})) {
      flags.push_back(word);
      continue;
    }
    const std::string value = TextOf(parts[++i]);
    if (word == "algorithm") {
      words->push_back(value);
    } else if (!value.empty() && !IsAnyOf(word, {"identifier", "attribute", "type"})) {
      pairs.insert(pairs.end(), {word == "data_type" ? "TYPE" : word, value});
    }
  }
  if (type == "VECTOR") words->push_back(std::to_string(pairs.size()));
  words->insert(words->end(), pairs.begin(), pairs.end());
  words->insert(words->end(), flags.begin(), flags.end());
}

Words CreationOf(const std::string& name, const Value& info) {
  Words words = {std::string(kIndexCommand), "FT.CREATE", name};
  const Value& definition = Member(info, "index_definition");
  for (const auto& [member, option, unset] : kIndexOptions) {
    const std::string value = TextOf(Member(definition, member));
    if (!value.empty() && value != unset) words.insert(words.end(), {std::string(option), value});
  }
  AddList("PREFIX", Member(definition, "prefixes"), &words);
  for (const Value& option : Member(info, "index_options").children) words.push_back(option.text);
  AddList("STOPWORDS", Member(info, "stopwords_list"), &words);
  words.emplace_back("SCHEMA");
  for (const Value& attribute : Member(info, "attributes").children)
    AddAttribute(attribute, &words);
  return words;
}

// A refusal gives a null.
Result<Value> Ask(client::Client* source, client::Client::ArgList args) {
  Result<Value> reply = source->Call(args);
  if (reply.code() != Code::kReply) return reply;
  if (!reply.status().message().starts_with("ERR unknown command")) {
    log::warn("live import: indexes may be missing, because the source refused {}: {}",
              *args.begin(), Printable(reply.status().message()));
  }
  return Value();
}

}  // namespace

Result<std::string> ReadIndexDefinitions(client::Client* source) {
  const Result<Value> names = Ask(source, {"FT._LIST"});
  RETURN_IF_ERROR(names.status());
  std::string commands;
  for (const Value& name : names->children) {
    const Result<Value> info = Ask(source, {"FT.INFO", name.text});
    RETURN_IF_ERROR(info.status());
    if (info->IsNull()) continue;
    const Words words = CreationOf(name.text, *info);
    AppendCommand(0, std::vector<std::string_view>(words.begin(), words.end()), &commands);
    for (const Value& alias : Member(*info, "aliases").children) {
      const std::string_view args[] = {kIndexCommand, "FT.ALIASUPDATE", alias.text, name.text};
      AppendCommand(0, args, &commands);
    }
  }
  return commands;
}

}  // namespace metastore::migration

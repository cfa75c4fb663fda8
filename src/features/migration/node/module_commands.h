// What an import must know about the commands of Redis's modules in a replication stream or an AOF.
// Most of them need nothing, and are applied like any other command.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "commands/core/command_spec.h"
#include "commands/core/rule_set.h"
#include "resp/value.h"

namespace metastore::migration {

enum class ModuleCommand : uint8_t {
  kNone,             // not of a module
  kIndexDefinition,  // of the search module, and changes no key
  kFilterWrite,      // its effect may depend on the source's bf-* options
  kValkeyFilter,     // writes a Bloom filter of Valkey, which cannot be converted
  kSuggestionWrite,  // of the search module, whose type for suggestions is unsupported
  kOther,
};

ModuleCommand ClassifyModuleCommand(commands::Args args);

bool IsAnyOf(std::string_view word, std::initializer_list<std::string_view> names);

// Turns a kIndexDefinition into the command that a client would send.
void NormalizeIndexCommand(std::vector<std::string_view>* args);

// Takes the version of Redis or its JSON module as major * 10000 + minor * 100.
commands::RuleSet RulesOfRedis(uint64_t version);
commands::RuleSet RulesOfRedis(std::string_view dotted_version);
// Takes the source's reply to INFO.
commands::RuleSet RulesOfSource(std::string_view info);

// Whether the first argument of a kOther command is an index rather than a key.
bool NamesIndex(std::string_view name);

// Redis propagates BF.ADD even if a full filter has refused it. This turns it into BF.MADD, which
// has the same effect and does not fail then.
void TolerateFullFilter(std::vector<std::string_view>* args);

// Makes a kFilterWrite fail instead of creating a filter with this server's defaults. Returns false
// for BF.RESERVE, which cannot do that.
bool ForbidNewFilter(std::vector<std::string_view>* args);

inline constexpr std::string_view kValkeyFilter =
    "a Bloom filter of Valkey, which uses another hash function";

// The warnings for a kIndexDefinition, and for a module's data outside keys in an RDB file.
std::string SkippedIndexWarning(commands::Args args);
std::string SkippedModuleDataWarning(std::string_view module_type);

inline constexpr std::string_view kFilterOptions = "bf-*";
// Takes the source's reply to CONFIG GET kFilterOptions. The error names a differing option.
Status CheckFilterDefaults(const resp::Value& options);

}  // namespace metastore::migration

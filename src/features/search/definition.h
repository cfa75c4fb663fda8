// Definition: what FT.CREATE declares about an index.
//
//   definition := source:u8 score:bytes strings strings count:varint field*    prefixes, stop words
//                 [rule_set:u8 has_stop_words:u8]                              from version 11
//   strings    := count:varint string:bytes*
//   field      := type:u8 options:u8 identifier:bytes name:bytes separator:bytes
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "commands/core/context.h"
#include "features/search/rules.h"

namespace metastore::search {

// Constants of the state machine.
inline constexpr size_t kMaxFields = 128;
inline constexpr size_t kMaxPrefixes = 64;
inline constexpr size_t kMaxDefinitionBytes = 32 << 10;

// The numbers of these three are stored.
enum class Source : uint8_t { kHash = 0, kJson = 1 };
enum class FieldType : uint8_t { kTag = 0, kNumeric = 1 };
enum FieldOption : uint8_t {
  kCaseSensitive = 1 << 0,
  kSortable = 1 << 1,
  kUnnormalized = 1 << 2,
  kNoIndex = 1 << 3,
  kIndexEmpty = 1 << 4,
  kIndexMissing = 1 << 5,
};

struct FieldOptionName {
  FieldOption option;
  std::string_view word;
};
inline constexpr FieldOptionName kFieldOptions[] = {{kCaseSensitive, "CASESENSITIVE"},
                                                    {kSortable, "SORTABLE"},
                                                    {kUnnormalized, "UNF"},
                                                    {kNoIndex, "NOINDEX"},
                                                    {kIndexEmpty, "INDEXEMPTY"},
                                                    {kIndexMissing, "INDEXMISSING"}};

struct Field {
  bool Has(FieldOption option) const { return (options & option) != 0; }
  // Whether its terms are kept in order. Those of other fields are only in the documents' rows.
  bool has_postings() const { return !Has(kNoIndex) || Has(kSortable); }
  bool operator==(const Field&) const = default;

  std::string identifier;  // a hash field or a JSON path
  std::string name;        // in queries
  FieldType type = FieldType::kTag;
  uint8_t options = 0;
  std::string separator = {};  // one byte, or empty if a value is one tag
};

struct Definition {
  // `args` follow the index's name in FT.CREATE. JSON paths are not validated.
  static Result<Definition> Parse(commands::Args args,
                                  commands::RuleSet rule_set = commands::RuleSet::kRedis88);
  static std::optional<Definition> Decode(std::string_view bytes);
  void AppendTo(std::string* out) const;

  const Rules& rules() const { return RulesOf(rule_set); }
  // The JSON path that an identifier stands for.
  std::string PathOf(std::string_view identifier) const;
  std::vector<std::string> StopWords() const;
  bool Covers(std::string_view key) const;
  std::optional<size_t> FindField(std::string_view name) const;
  bool operator==(const Definition&) const = default;

  commands::RuleSet rule_set = commands::RuleSet::kVersion10;
  Source source = Source::kHash;
  std::vector<std::string> prefixes;  // at least one, which may be empty
  std::vector<Field> fields;
  // These two only concern TEXT fields, and are kept for FT.INFO.
  std::string score = "1";
  // As stored. A vector would take up to 32 times the memory, for each index.
  std::string stop_words = std::string(1, '\0');
  bool has_stop_words = false;  // STOPWORDS was given
};

}  // namespace metastore::search

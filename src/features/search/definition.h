// Definition: what FT.CREATE declares about an index.
//
//   definition := source:u8 score:bytes strings strings count:varint field*    prefixes, stop words
//                 [rule_set:u8 flags:u8 [language:bytes [idle_s:varint]]]     from version 11
//   strings    := count:varint string:bytes*
//   field      := type:u8 options:u8 identifier:bytes name:bytes separator:bytes [text | vector]
//   text       := weight:bytes
//   vector     := (is_hnsw element metric dimensions m ef_construction ef_runtime):varint
#pragma once

#include <bitset>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "commands/core/context.h"
#include "features/search/rules.h"
#include "features/search/vector/elements.h"

namespace metastore::search {

// Constants of the state machine.
inline constexpr size_t kMaxFields = 128;
inline constexpr double kMaxWeight = 1'000'000;
inline constexpr size_t kMaxPrefixes = 64;
inline constexpr size_t kMaxDefinitionBytes = 32 << 10;

// The numbers of these three are stored.
enum class Source : uint8_t { kHash = 0, kJson = 1 };
enum class FieldType : uint8_t { kTag = 0, kNumeric = 1, kText = 2, kGeo = 3, kVector = 4 };
enum FieldOption : uint8_t {
  kCaseSensitive = 1 << 0,
  kSortable = 1 << 1,
  kUnnormalized = 1 << 2,
  kNoIndex = 1 << 3,
  kIndexEmpty = 1 << 4,
  kIndexMissing = 1 << 5,
  kNoStem = 1 << 6,
  kSuffixTrie = 1 << 7,
};

inline constexpr std::string_view kFieldTypeNames[] = {"TAG", "NUMERIC", "TEXT", "GEO", "VECTOR"};
inline std::string_view NameOf(FieldType type) { return kFieldTypeNames[static_cast<int>(type)]; }

struct FieldOptionName {
  FieldOption option;
  std::string_view word;
};
inline constexpr FieldOptionName kFieldOptions[] = {{kCaseSensitive, "CASESENSITIVE"},
                                                    {kSortable, "SORTABLE"},
                                                    {kUnnormalized, "UNF"},
                                                    {kNoStem, "NOSTEM"},
                                                    {kNoIndex, "NOINDEX"},
                                                    {kSuffixTrie, "WITHSUFFIXTRIE"},
                                                    {kIndexEmpty, "INDEXEMPTY"},
                                                    {kIndexMissing, "INDEXMISSING"}};

using FieldSet = std::bitset<kMaxFields>;

struct Field {
  bool Has(FieldOption option) const { return (options & option) != 0; }
  // Whether its terms are kept in order. Those of other fields are only in the documents' rows.
  bool has_postings() const {
    return Has(kSortable) ||
           (!Has(kNoIndex) && (!is_content() || Has(kIndexMissing) || Has(kIndexEmpty)));
  }
  // The replicated rows hold only a hash of such values. Each node indexes them itself (derived/).
  bool is_content() const { return type == FieldType::kText || type == FieldType::kVector; }
  bool is_sorted_by_content() const { return type == FieldType::kText && !Has(kSortable); }
  bool operator==(const Field&) const = default;

  std::string identifier;  // a hash field or a JSON path
  std::string name;        // in queries
  FieldType type = FieldType::kTag;
  uint8_t options = 0;
  std::string separator = {};  // one byte, or empty if a value is one tag
  double weight = 1;           // of TEXT
  VectorSpec vector = {};
};

struct Definition {
  // `args` follow the index's name in FT.CREATE. JSON paths are not validated.
  static Result<Definition> Parse(commands::Args args,
                                  commands::RuleSet rule_set = commands::RuleSet::kRedis88,
                                  bool takes_temporary = true, bool may_be_strict = true);
  // `args` follow the index's name in FT.ALTER.
  Result<Definition> Altered(commands::Args args, commands::RuleSet new_rule_set,
                             bool may_be_strict = true) const;
  static std::optional<Definition> Decode(std::string_view bytes);
  void AppendTo(std::string* out) const;

  const Rules& rules() const { return RulesOf(rule_set); }
  // The JSON path that an identifier stands for.
  std::string PathOf(std::string_view identifier) const;
  std::vector<std::string> StopWords() const;
  void SetStopWords(commands::Args words);
  bool HasField(FieldType type) const;
  FieldSet FieldsOf(FieldType type) const;
  bool has_content() const { return HasField(FieldType::kText) || HasField(FieldType::kVector); }
  bool Covers(std::string_view key) const;
  std::optional<size_t> FindField(std::string_view name) const;
  bool operator==(const Definition&) const = default;

  commands::RuleSet rule_set = commands::RuleSet::kVersion10;
  // No document is indexed in part, and no option is ignored. Only with the rules of Redis 8.8, and
  // from version 16.
  bool is_strict = false;
  Source source = Source::kHash;
  std::vector<std::string> prefixes;  // at least one, which may be empty
  std::vector<Field> fields;
  uint64_t idle_s = 0;  // of TEMPORARY, from version 13; 0: the index never expires
  // The rest only concerns TEXT fields.
  std::string language = "english";
  std::string score = "1";
  // As stored. A vector would take up to 32 times the memory, for each index.
  std::string stop_words = std::string(1, '\0');
  bool has_stop_words = false;  // STOPWORDS was given
  bool counts_once = false;     // NOFREQS was given
};

}  // namespace metastore::search

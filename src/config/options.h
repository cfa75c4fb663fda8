// The table of options: each one's name, type, default, range and reason. Flags, the configuration
// file, CONFIG and conf/metastore.conf all follow it.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "config/settings.h"
#include "engine/core/stored_option.h"

namespace metastore::server {

// Who owns an option, and what may change it. An option belongs to the node or to the cluster.
struct OptionChange {
  // A guard decides who may connect or how safe an answer is. Where founders or upgraded members
  // differ in it, and after a restore, `strict` wins. Only nodes for which `is_used` holds count.
  constexpr OptionChange Guard(std::string_view strict,
                               bool (Settings::*is_used)() const = nullptr) const {
    return {is_of_cluster, since, is_settable, strict, is_used};
  }
  constexpr OptionChange OnlyAtStart() const {
    return {is_of_cluster, since, false, strict_value, is_guard_used};
  }
  // For an option that the previous release lacks. CONFIG SET waits for the end of the upgrade,
  // because a rewritten file with it would keep a node from rolling back.
  constexpr OptionChange OnlyAfterUpgrade() const {
    return {is_of_cluster, since, is_settable, strict_value, is_guard_used, true};
  }

  bool is_of_cluster = false;
  uint8_t since = 0;        // the first state-machine version that stores it; 0: none does
  bool is_settable = true;  // by CONFIG SET
  std::string_view strict_value = {};
  bool (Settings::*is_guard_used)() const = nullptr;
  bool needs_upgrade = false;
};

inline constexpr OptionChange kAtRunTime;
inline constexpr OptionChange kAtStart = kAtRunTime.OnlyAtStart();
// Stored through the log (engine/core/cluster_settings.h). The version is part of the format.
constexpr OptionChange OfCluster(uint8_t since) { return {.is_of_cluster = true, .since = since}; }
// The password is stored with the users, and the hold is passed between peers.
inline constexpr OptionChange kOfClusterElsewhere = OfCluster(0);

// The short help has only kCommon options. The reference and conf/metastore.conf put tuning
// (kAdvanced) after the others, and options without effect (kInert) last.
enum class OptionTier : uint8_t { kCommon, kOrdinary, kAdvanced, kInert };

struct AllowedValues {
  int64_t min = 0;  // of numbers and sizes
  int64_t max = 0;
  std::string_view unit = {};     // "ms", "bytes" …; "" where there is none
  std::string_view choices = {};  // kChoice: separated by spaces
};

inline constexpr AllowedValues kAny;
constexpr AllowedValues Range(int64_t min, int64_t max, std::string_view unit = "") {
  return {.min = min, .max = max, .unit = unit};
}
constexpr AllowedValues OneOf(std::string_view choices) { return {.choices = choices}; }

// Stands for a member of the struct in which a feature keeps its values (Settings::Of).
template <class T>
struct FeatureValue {
  const T& (*read)(const Settings&);
  T& (*write)(Settings&);
  engine::StoredOption::Setter set_stored = nullptr;  // only if replicated code reads it
};
template <auto kMember>
inline constexpr auto kOwn = []<class Values, class T>(T Values::*) {
  return FeatureValue<T>{
      [](const Settings& all) -> const T& { return all.Of<Values>().*kMember; },
      [](Settings& all) -> T& { return all.of_features.Edit<Values>().*kMember; }};
}(kMember);
// The same for an option that replicated code reads, in ClusterSettings or a struct of a feature.
template <auto kMember>
inline constexpr auto kShared = []<class Values, class T>(T Values::*) {
  return FeatureValue<T>{
      [](const Settings& all) -> const T& { return all.Shared<Values>().*kMember; },
      [](Settings& all) -> T& { return all.EditShared<Values>().*kMember; },
      [](std::string_view text, engine::ClusterSettings* all) {
        return engine::ParseStored(text, &(all->EditShared<Values>().*kMember));
      }};
}(kMember);

struct OptionSpec {
  std::string_view name;
  OptionType type;
  std::variant<int64_t Settings::*, bool Settings::*, std::string Settings::*,
               std::vector<std::string> Settings::*, OutputLimits Settings::*,
               FeatureValue<int64_t>, FeatureValue<bool>, FeatureValue<std::string>,
               FeatureValue<std::vector<std::string>>, FeatureValue<OutputLimits>>
      member;
  std::string_view default_value;  // as one writes it in the file
  AllowedValues allowed;
  OptionChange change;
  std::string_view why;  // one line
  OptionTier tier = OptionTier::kOrdinary;
  std::string_view alias = {};  // an older name that Redis still takes
  // What `auto` means for a size that a feature declares, in a process with this much memory.
  uint64_t (*auto_bytes)(uint64_t memory_bytes) = nullptr;

  // The value in `settings`; T is what `type` makes of it.
  template <typename T>
  T& In(Settings& settings) const {
    if (const auto* own = std::get_if<FeatureValue<T>>(&member)) return own->write(settings);
    return settings.*std::get<T Settings::*>(member);
  }
  template <typename T>
  const T& In(const Settings& settings) const {
    if (const auto* own = std::get_if<FeatureValue<T>>(&member)) return own->read(settings);
    return settings.*std::get<T Settings::*>(member);
  }
  // Null unless replicated code reads the option.
  engine::StoredOption::Setter StoredSetter() const {
    const auto setter = [](const auto& of) -> engine::StoredOption::Setter {
      if constexpr (requires { of.set_stored; }) return of.set_stored;
      return nullptr;
    };
    return std::visit(setter, member);
  }
  bool takes_words() const {
    return type == OptionType::kList || type == OptionType::kOutputLimits;
  }
};

// The options of one feature (FeatureSpec).
struct OptionGroup {
  std::string_view title;
  std::span<const OptionSpec> options;
  // Says why the values do not fit together. Empty if they do.
  std::string_view (*check)(const Settings& settings) = nullptr;
};

// What a Redis option that this server does not have amounts to here. CONFIG GET shows them because
// tools ask for them; their values cannot be changed.
struct FixedOption {
  std::string_view name;
  std::string_view value;
  std::string_view why;
};

std::span<const OptionSpec> Options();
std::span<const FixedOption> FixedOptions();
// Options() is grouped by topic. Returns the title for the first option of each, else nothing.
std::string_view TopicStartedBy(const OptionSpec& option);

// By name or alias, in any case; nullptr: there is none.
const OptionSpec* FindOption(std::string_view name);
const FixedOption* FindFixedOption(std::string_view name);

}  // namespace metastore::server

// StoredOption: what the state machine knows of an option in the record of cluster_settings.h. Its
// name, version and type are part of the stored format.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "engine/core/cluster_settings.h"

namespace metastore::engine {

struct StoredOption {
  std::string_view name;
  uint8_t machine_version;  // the first that accepts it
  // Null for a propagated option, which is stored as text and decides no replicated result.
  bool (*set)(std::string_view text, ClusterSettings* settings) = nullptr;
};

// False, without effect, for text that is no value of the type.
bool ParseStored(std::string_view text, int64_t* value);
bool ParseStored(std::string_view text, bool* value);
bool ParseStored(std::string_view text, std::string* value);
bool ParseStored(std::string_view text, std::vector<std::string>* words);

// A StoredOption::set for a member of ClusterSettings, or of a feature's struct.
template <auto kMember>
bool StoreIn(std::string_view text, ClusterSettings* settings) {
  return [&]<class Values, class T>(T Values::*member) {
    if constexpr (std::is_same_v<Values, ClusterSettings>) {
      return ParseStored(text, &(settings->*member));
    } else {
      return ParseStored(text, &(settings->shared_of_features.Edit<Values>().*member));
    }
  }(kMember);
}

// Those of the centre and of all features. A test compares them with the option table.
std::span<const StoredOption> StoredOptions();
// Defined in config/options.cc, which knows the features.
std::vector<StoredOption> StoredOptionsOfFeatures();

}  // namespace metastore::engine

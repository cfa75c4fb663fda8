// StoredOption: what the state machine knows of an option in the record of cluster_settings.h. Its
// name, version and type are part of the stored format.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/core/cluster_settings.h"

namespace metastore::engine {

struct StoredOption {
  using Setter = bool (*)(std::string_view text, ClusterSettings* settings);

  std::string_view name;
  uint8_t machine_version;  // the first that accepts it
  Setter set = nullptr;     // null if it is stored as text, and decides no replicated result
  bool is_list = false;
};

// False, without effect, for text that is no value of the type.
bool ParseStored(std::string_view text, int64_t* value);
bool ParseStored(std::string_view text, bool* value);
bool ParseStored(std::string_view text, std::string* value);
bool ParseStored(std::string_view text, std::vector<std::string>* words);

// Derived from the table of options, and therefore defined in config/options.cc.
std::span<const StoredOption> StoredOptions();

}  // namespace metastore::engine

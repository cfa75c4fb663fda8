// Reads numbers and lists in the text of INFO.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "client/remote.h"

namespace metastore::migration {

using client::Remote;

// 0 if `text` is not a number.
uint64_t NumberIn(std::string_view text);

// One value of a list such as "ip=10.0.0.1,port=6379". Empty if it is absent.
std::string ListField(std::string_view list, std::string_view name);

bool IsMetaStore(std::string_view info);

// The number of keys in all databases, from the text of INFO.
uint64_t KeysInInfo(std::string_view info);

}  // namespace metastore::migration

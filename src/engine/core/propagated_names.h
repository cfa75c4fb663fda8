// The names under which the record of cluster_settings.h stores the propagated options.
//
// A node may propose a value long after its CONFIG SET, so the log's order is not the order of the
// commands. Each value therefore has a stamp: the time of its command in Unix milliseconds, raised
// above the stamps that the node knew. The record holds it as the value of the name "NAME@".
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "engine/core/cluster_settings.h"

namespace metastore::engine {

bool IsStampName(std::string_view name);
// 0 if the option has no stamp.
int64_t StampOf(const SettingValues& values, std::string_view option);
void SetStamp(std::string_view option, int64_t stamp, SettingValues* values);
void EraseStamp(std::string_view option, SettingValues* values);

}  // namespace metastore::engine

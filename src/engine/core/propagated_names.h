// The stamps by which entries up to version 15 order the changes of an option that only nodes read.
//
// A node of such a release could propose a value long after its CONFIG SET. The stamp is the time
// of that command in Unix milliseconds, and the record of cluster_settings.h holds it as "NAME@".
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

}  // namespace metastore::engine

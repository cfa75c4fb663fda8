// Entity tags, If-Match and If-None-Match. A tag is a hash of the value, so every node computes the
// same one without stored state, also after a restore.
#pragma once

#include <string>
#include <string_view>

#include "net/http_parser.h"

namespace metastore::net {

// A strong tag, including its quotes.
std::string EntityTagOf(std::string_view value);

// Whether each condition is "*" or a list of quoted tags.
bool HasValidConditions(const HttpRequest& request);

// 304 or 412 if a condition fails, otherwise 0. `tag` is empty unless the key holds a string.
// A malformed condition is ignored, so a write must pass HasValidConditions first.
int FailedConditionStatus(const HttpRequest& request, bool exists, std::string_view tag);

}  // namespace metastore::net

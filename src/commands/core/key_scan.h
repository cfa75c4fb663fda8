// What KEYS, SCAN and CLUSTERSCAN have in common: the query for a glob pattern.
#pragma once

#include <string>
#include <string_view>

#include "commands/core/scan_options.h"
#include "types/core/key_query.h"

namespace metastore::commands {

// The bytes with which every match begins, or a part of them. It is empty for entries of older
// versions, whose scripts must count the same steps as they always did.
std::string LiteralPrefix(const ReadContext& ctx, std::string_view pattern);

// Fills the page and returns the next cursor. The query has its range and its `matches`.
uint64_t ScanKeyPage(const ReadContext& ctx, const ScanOptions& options, types::KeyQuery query,
                     ScanPage* page);

}  // namespace metastore::commands

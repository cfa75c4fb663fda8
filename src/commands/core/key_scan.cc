#include "commands/core/key_scan.h"

#include <algorithm>

#include "base/parse.h"
#include "engine/core/released_versions.h"
#include "types/core/name_index.h"

namespace metastore::commands {

std::string LiteralPrefix(const ReadContext& ctx, std::string_view pattern) {
  std::string prefix;
  if (!ctx.Has(engine::kNameIndex)) return prefix;
  for (size_t i = 0; i < pattern.size() && prefix.size() < types::kMaxIndexedNameBytes; ++i) {
    if (pattern[i] == '*' || pattern[i] == '?' || pattern[i] == '[') break;
    if (pattern[i] == '\\' && i + 1 < pattern.size()) ++i;
    prefix += pattern[i];
  }
  return prefix;
}

uint64_t ScanKeyPage(const ReadContext& ctx, const ScanOptions& options, types::KeyQuery query,
                     ScanPage* page) {
  const std::string prefix = LiteralPrefix(ctx, options.pattern.value_or(""));
  if (!prefix.empty()) query.prefixes = {&prefix, 1};
  query.count = query.effort = options.count;
  if (options.pattern && ctx.Has(engine::kNameIndex)) {
    query.effort = std::max(options.count, types::kLongPageKeys);
  }
  const auto visit = [&](std::string_view key, const types::Header& header) {
    if (!options.type || EqualsIgnoreCase(*options.type, types::TypeName(header.type))) {
      page->Hold(key);
    }
    return !page->is_full();
  };
  return types::QueryKeys(ctx.view(), ctx.db(), query, visit);
}

}  // namespace metastore::commands

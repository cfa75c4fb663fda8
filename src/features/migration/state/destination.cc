#include "features/migration/state/destination.h"

#include <cstdint>

#include "base/parse.h"

namespace metastore::migration {

std::optional<Destination> DestinationOf(const commands::CommandSpec& spec, int selected_db,
                                         commands::Args args) {
  if (!spec.Has(commands::Trait::kNeedsOneGroup) || spec.keys.step == 0) return std::nullopt;
  // MOVE key db, or COPY source destination [DB db] [REPLACE]
  const bool has_options = spec.arity < 0;
  auto db = static_cast<uint64_t>(selected_db);
  for (size_t i = 2; i < args.size(); ++i) {
    const bool is_db = !has_options || (i > 3 && EqualsIgnoreCase(args[i - 1], "DB"));
    if (is_db && (!ParseUint64(args[i], &db) || db > INT32_MAX)) return std::nullopt;
  }
  return Destination{static_cast<int>(db), args[has_options ? 2 : 1]};
}

}  // namespace metastore::migration

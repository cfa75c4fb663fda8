#include "features/json/edit.h"

#include <algorithm>
#include <numeric>

#include "commands/core/notify.h"
#include "features/json/handlers.h"
#include "features/json/matches.h"

namespace metastore::json {

Status Edit::Open(std::string_view path) {
  Result<Path> parsed = Path::Parse(path, work_);
  if (!parsed.ok()) return parsed.status();
  path_ = std::move(*parsed);
  return document_.holds_other_type() ? OtherType() : Status::Ok();
}

Status Edit::ChangeMatches(Nested nested, const Change& change) {
  if (path_.IsSingular()) {
    const Location location = LocationOf(path_, path_.segments.size());
    return document_.Seek(location) ? change(location, 0) : Status::Ok();
  }
  return ChangeLocations(Locate(path_, document_.root()), nested, change);
}

Status Edit::ChangeLocations(const std::vector<Location>& locations, Nested nested,
                             const Change& change) {
  std::vector<size_t> order(locations.size());
  std::iota(order.begin(), order.end(), 0);
  // Of equal locations the first match comes last here, and so is changed first.
  std::ranges::sort(order, [&locations](size_t a, size_t b) {
    const std::strong_ordering by_location = locations[a] <=> locations[b];
    return std::is_eq(by_location) ? a > b : std::is_lt(by_location);
  });
  if (nested == Nested::kSkip) {
    size_t kept = 0;
    for (const size_t i : order) {
      if (kept == 0 || !locations[order[kept - 1]].Contains(locations[i])) order[kept++] = i;
    }
    order.resize(kept);
  }
  for (size_t i = order.size(); i-- > 0;) {
    const Location& location = locations[order[i]];
    if (document_.Seek(location)) RETURN_IF_ERROR(change(location, order[i]));
  }
  return Status::Ok();
}

void Edit::Save(std::string_view event) {
  document_.Save();
  commands::Notify(ctx_, engine::kNotifyModule, event, key_);
}

void Edit::DeleteKey(std::string_view event) {
  document_.DeleteKey();
  commands::Notify(ctx_, engine::kNotifyModule, event, key_);
}

}  // namespace metastore::json

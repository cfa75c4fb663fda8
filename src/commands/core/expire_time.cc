#include "commands/core/expire_time.h"

#include <algorithm>

#include "base/parse.h"
#include "commands/core/errors.h"

namespace metastore::commands {

std::optional<ExpireUnit> ExpireUnitOf(std::string_view option) {
  if (EqualsIgnoreCase(option, "EX")) return ExpireUnit{.seconds = true, .absolute = false};
  if (EqualsIgnoreCase(option, "PX")) return ExpireUnit{.seconds = false, .absolute = false};
  if (EqualsIgnoreCase(option, "EXAT")) return ExpireUnit{.seconds = true, .absolute = true};
  if (EqualsIgnoreCase(option, "PXAT")) return ExpireUnit{.seconds = false, .absolute = true};
  return std::nullopt;
}

Result<int64_t> AnyDeadline(std::string_view text, ExpireUnit unit, const engine::View& view,
                            std::string_view command) {
  int64_t time;
  if (!ParseInt64(text, &time)) return Status(Code::kNotInteger);
  if (unit.seconds && __builtin_mul_overflow(time, 1000, &time)) {
    return errors::InvalidExpireTime(command);
  }
  if (!unit.absolute && __builtin_add_overflow(time, view.wall_ms(), &time)) {
    return errors::InvalidExpireTime(command);
  }
  return view.ToExpiryClock(time);
}

Result<int64_t> PositiveDeadline(std::string_view text, ExpireUnit unit, const engine::View& view,
                                 std::string_view command) {
  int64_t time;
  if (!ParseInt64(text, &time)) return Status(Code::kNotInteger);
  if (time <= 0) return errors::InvalidExpireTime(command);
  return AnyDeadline(text, unit, view, command);
}

int64_t ShownExpiryMs(int64_t deadline_ms, ExpireUnit unit, const engine::View& view) {
  if (unit.absolute) return view.ToWallClock(deadline_ms);
  // The reader's clock may be past a deadline that the log has not reached.
  return std::max<int64_t>(deadline_ms - view.now_ms(), 1);
}

}  // namespace metastore::commands

// Expiry times as clients give them: seconds or milliseconds, from now or since 1970. What is
// stored is always a deadline in milliseconds on the expiry clock (engine/core/view.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/status.h"
#include "engine/core/view.h"

namespace metastore::commands {

struct ExpireUnit {
  bool seconds = true;
  bool absolute = false;
  friend bool operator==(const ExpireUnit&, const ExpireUnit&) = default;
};

inline constexpr ExpireUnit kSeconds{.seconds = true, .absolute = false};
inline constexpr ExpireUnit kMilliseconds{.seconds = false, .absolute = false};
inline constexpr ExpireUnit kUnixSeconds{.seconds = true, .absolute = true};
inline constexpr ExpireUnit kUnixMilliseconds{.seconds = false, .absolute = true};

// Of the options EX, PX, EXAT and PXAT; none for any other word.
std::optional<ExpireUnit> ExpireUnitOf(std::string_view option);

// For SET, SETEX, GETEX …: a time of zero or less is an error. `command` is named in it.
Result<int64_t> PositiveDeadline(std::string_view text, ExpireUnit unit, const engine::View& view,
                                 std::string_view command);

// For the EXPIRE family: a time that has passed is good and deletes the key.
Result<int64_t> AnyDeadline(std::string_view text, ExpireUnit unit, const engine::View& view,
                            std::string_view command);

// What TTL or EXPIRETIME shows for a deadline that has not expired, in milliseconds.
int64_t ShownExpiryMs(int64_t deadline_ms, ExpireUnit unit, const engine::View& view);

}  // namespace metastore::commands

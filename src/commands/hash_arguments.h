// Parsers for the hash commands that take "FIELDS numfields field...". `args` is the whole command.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/status.h"
#include "commands/core/context.h"
#include "commands/core/expire_time.h"
#include "types/hash.h"

namespace metastore::commands {

// For commands without options, such as HTTL.
Result<Args> ParseFields(Args args);

// HEXPIRE and related commands.
struct ExpireFieldsOptions {
  Args fields;
  int64_t deadline_ms = 0;
  types::FieldExpiryCondition condition = types::FieldExpiryCondition::kAlways;
};
Result<ExpireFieldsOptions> ParseExpireFields(Args args, ExpireUnit unit, const engine::View& view,
                                              std::string_view command);

// HGETEX and HSETEX.
struct FieldOptions {
  Args fields;  // in HSETEX, each is followed by its value
  bool keep_deadline = false;
  std::optional<int64_t> deadline_ms;
  std::optional<bool> fields_must_exist;  // FXX or FNX
  std::optional<bool> key_must_exist;     // Valkey's XX or NX
};
Result<FieldOptions> ParseGetFields(Args args, const engine::View& view);
Result<FieldOptions> ParseSetFields(Args args, const engine::View& view);

}  // namespace metastore::commands

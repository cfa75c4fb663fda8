// The parts of the string group that have their own files. The table is in string_commands.cc.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/status.h"
#include "commands/core/context.h"
#include "types/string_value.h"

namespace metastore::commands {

// string_comparisons.cc

// One of the options IFEQ, IFNE, IFDEQ and IFDNE.
struct Comparison {
  bool by_digest = false;
  bool negated = false;
  friend bool operator==(const Comparison&, const Comparison&) = default;

  // None for any other word.
  static std::optional<Comparison> Of(std::string_view option);
  // Fails if the operand is a digest of the wrong length.
  Result<bool> Holds(types::String* value, std::string_view operand) const;
};
Status Digest(ReadContext& ctx, Args args, resp::Writer& reply);
Status DelEx(WriteContext& ctx, Args args, resp::Writer& reply);
Status DelIfEq(WriteContext& ctx, Args args, resp::Writer& reply);

// string_increment.cc
Status IncrEx(WriteContext& ctx, Args args, resp::Writer& reply);

}  // namespace metastore::commands

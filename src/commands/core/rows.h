// Building blocks for the command tables of the data types: the usual key specifications, and
// functions that make rows and handlers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "commands/core/command_spec.h"

namespace metastore::commands {

inline constexpr KeyRange kFirst{1, 1, 1};
inline constexpr KeyRange kSecond{2, 2, 1};
inline constexpr KeyRange kFirstTwo{1, 2, 1};
inline constexpr KeyRange kAll{1, -1, 1};
inline constexpr KeyRange kAllButLast{1, -2, 1};

inline constexpr KeySpec kReads{kFirst, KeyAccess::kRO, kKeyAccess};
// The command tells something about a value without showing it.
inline constexpr KeySpec kLooks{kFirst, KeyAccess::kRO, 0};
inline constexpr KeySpec kInserts{kFirst, KeyAccess::kRW, kKeyInsert};
inline constexpr KeySpec kUpdates{kFirst, KeyAccess::kRW, kKeyUpdate};
inline constexpr KeySpec kChanges{kFirst, KeyAccess::kRW, kKeyAccess | kKeyUpdate};
inline constexpr KeySpec kDeletes{kFirst, KeyAccess::kRW, kKeyDelete};
inline constexpr KeySpec kPops{kFirst, KeyAccess::kRW, kKeyAccess | kKeyDelete};
inline constexpr KeySpec kStores{kFirst, KeyAccess::kOW, kKeyUpdate};
inline constexpr KeySpec kReadsSecond{kSecond, KeyAccess::kRO, kKeyAccess};
inline constexpr KeySpec kInsertsSecond{kSecond, KeyAccess::kRW, kKeyInsert};

// Makes the rows of one group.
struct RowMaker {
  uint32_t categories;
  std::string_view group;

  constexpr CommandSpec operator()(Signature signature, int arity, uint32_t flags, Handler handler,
                                   KeySpec keys, std::string_view since,
                                   std::string_view complexity, std::string_view summary) const {
    const KeyRange range = keys.counted ? KeyRange() : keys.range;
    return {signature, arity, flags,      categories, range, handler,
            group,     since, complexity, summary,    {},    {keys}};
  }

  // For a command whose first key is used differently from the keys that follow it.
  constexpr CommandSpec operator()(Signature signature, int arity, uint32_t flags, Handler handler,
                                   KeySpec first, KeySpec others, std::string_view since,
                                   std::string_view complexity, std::string_view summary) const {
    CommandSpec row = (*this)(signature, arity, flags, handler, first, since, complexity, summary);
    if (!others.counted) row.keys.last = others.range.last;
    row.key_specs[1] = others;
    return row;
  }
};

// A string as an option of Bind, such as the command's name for errors and notifications.
template <size_t Size>
struct Name {
  constexpr explicit Name(const char (&literal)[Size]) {
    for (size_t i = 0; i < Size; ++i) text[i] = literal[i];
  }
  constexpr operator std::string_view() const { return {text, Size - 1}; }  // NOLINT

  char text[Size] = {};
};

template <class Context, class... Parameters>
Context& ContextParameter(Status (*run)(Context&, Parameters...));

// The handler that calls Run(ctx, args, Options..., reply), for commands that share a function.
template <auto Run, auto... Options>
constexpr Handler Bind() {
  using Context = decltype(ContextParameter(Run));
  return +[](Context ctx, Args args, resp::Writer& reply) {
    return Run(ctx, args, Options..., reply);
  };
}

}  // namespace metastore::commands

// Argument forms and replies that the commands of several collection types share.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/memory_budget.h"
#include "commands/core/context.h"
#include "commands/core/integers.h"
#include "commands/core/scan_options.h"

namespace metastore::commands {

// Turns kNotFound into an empty value, since most commands treat a missing key as empty.
template <class T>
Result<std::optional<T>> IfPresent(Result<T>&& found) {
  if (found.ok()) return std::optional<T>(std::move(*found));
  if (found.code() == Code::kNotFound) return std::optional<T>();
  return found.status();
}

struct MultiplePop {
  Args keys;
  bool from_back = false;
  uint64_t count = 1;
};

// Parses "numkeys key... front|back [COUNT count]" for LMPOP and ZMPOP.
inline Result<MultiplePop> ParseMultiplePop(Args args, std::string_view front,
                                            std::string_view back) {
  Result<uint64_t> keys = ParseAtLeast(args[0], 1, "ERR numkeys should be greater than 0");
  if (!keys.ok()) return keys.status();
  if (*keys >= args.size() - 1) return Status(Code::kSyntax);
  MultiplePop pop{args.subspan(1, *keys), EqualsIgnoreCase(args[*keys + 1], back)};
  if (!pop.from_back && !EqualsIgnoreCase(args[*keys + 1], front)) return Status(Code::kSyntax);
  const Args options = args.subspan(*keys + 2);
  if (options.empty()) return pop;
  if (options.size() == 1 || !EqualsIgnoreCase(options[0], "COUNT")) return Status(Code::kSyntax);
  Result<uint64_t> count = ParseAtLeast(options[1], 1, "ERR count should be greater than 0");
  if (!count.ok()) return count.status();
  if (options.size() > 2) return Status(Code::kSyntax);
  pop.count = *count;
  return pop;
}

// Redis ignores the cursor and COUNT for a collection in a compact encoding, and programs rely on
// getting all of it in one page.
inline bool IsScannedWhole(const ReadContext& ctx, std::string_view encoding) {
  return ctx.Has(engine::kBoundedWork) && encoding != "hashtable" && encoding != "skiplist";
}

// Runs "command key cursor options...". If find(ctx, key) returns a collection,
// scan(collection, cursor, options, page) fills the page and returns the next cursor.
template <class Find, class Scan>
Status ScanCollection(ReadContext& ctx, Args args, ScanExtra extra, const Find& find,
                      const Scan& scan, resp::Writer& reply) {
  const Result<uint64_t> cursor = ParseCursor(args[2]);
  if (!cursor.ok()) return cursor.status();
  const auto found = find(ctx, args[1]);
  if (!found.ok()) return found.status();
  Result<ScanOptions> options = *found ? ParseScanOptions(args.subspan(3), extra) : ScanOptions();
  if (!options.ok()) return options.status();
  ScanPage page(ctx, &*options);
  const uint64_t next = *found ? scan(**found, *cursor, *options, page) : 0;
  page.Write(std::to_string(next), reply);
  return Status::Ok();
}

// A draw with repetitions can be much larger than what is stored. Beyond this size it is an error.
inline constexpr uint64_t kMaxDrawBytes = kMaxStringBytes;
// An element takes at least "$0" and two line ends.
inline constexpr int64_t kMaxDrawElements = kMaxDrawBytes / 6;

// Such a reply is built whole, so from state machine 11 it must also fit in the memory budget.
inline bool DrawOutgrows(const ReadContext& ctx, uint64_t bytes) {
  if (ctx.Has(engine::kFullBudget)) MemoryBudget::Require(MemoryBudget::kReplyCopies * bytes);
  return bytes > kMaxDrawBytes;
}

inline Status DrawTooLarge(std::string_view elements) {
  return errors::Limit("ERR the reply would be too large: ask for fewer " + std::string(elements));
}

// The arguments of HRANDFIELD and ZRANDMEMBER. A negative count allows repetitions.
struct RandomDraw {
  int64_t count = 0;
  bool with_values = false;
};

inline Result<RandomDraw> ParseRandomDraw(Args args, std::string_view values_option) {
  const Result<int64_t> count = ParseEitherWay(args[2]);
  if (!count.ok()) return count.status();
  const bool with_values = args.size() == 4 && EqualsIgnoreCase(args[3], values_option);
  if (args.size() > 4 || (args.size() == 4 && !with_values)) return Status(Code::kSyntax);
  if (with_values && (*count > INT64_MAX / 2 || *count < -INT64_MAX / 2)) {
    return errors::Custom("ERR value is out of range");
  }
  return RandomDraw{*count, with_values};
}

// Calls pick(count, distinct, show) to draw from a collection that exists, and writes the reply.
// `Value` is the type of an element's value, and `elements` names the elements in an error.
template <class Value, class Pick>
Status ReplyRandomDraw(const ReadContext& ctx, const RandomDraw& draw, bool exists,
                       std::string_view elements, resp::Writer& reply, const Pick& pick) {
  const bool nested = draw.with_values && reply.protocol() == 3;
  const size_t each = draw.with_values && !nested ? 2 : 1;
  size_t drawn = 0;
  bool too_large = false;
  size_t position = 0;  // of a reply that is limited
  const auto show = [&](std::string_view name, Value value) {
    if (nested) reply.Array(2);
    reply.Bulk(name);
    if constexpr (std::is_same_v<Value, double>) {
      if (draw.with_values) reply.Double(value);
    } else {
      if (draw.with_values) reply.Bulk(value);
    }
    ++drawn;
    too_large = draw.count < 0 && DrawOutgrows(ctx, reply.Position() - position);
    return !too_large;
  };
  if (draw.count >= 0) {
    WriteCounted(reply, resp::Aggregate::kArray, [&] {
      drawn = 0;
      if (exists && draw.count > 0) pick(static_cast<uint64_t>(draw.count), true, show);
      return each * drawn;
    });
    return Status::Ok();
  }
  position = reply.Position();
  if (exists) {
    too_large = -draw.count > kMaxDrawElements;
    if (!too_large) pick(static_cast<uint64_t>(-draw.count), false, show);
  }
  if (too_large) return DrawTooLarge(elements);
  reply.ArrayAt(position, each * drawn);
  return Status::Ok();
}

}  // namespace metastore::commands

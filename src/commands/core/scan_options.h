// What SCAN and the scans of collections have in common: the cursor, MATCH and COUNT.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "commands/core/context.h"

namespace metastore::commands {

// "ERR invalid cursor" where Redis says so. Redis takes strtoul's form without leading space, the
// empty text included.
Result<uint64_t> ParseCursor(std::string_view text);

struct ScanOptions {
  uint64_t count = 10;
  std::optional<std::string_view> pattern;  // none: everything
  std::optional<std::string_view> type;     // SCAN's TYPE
  bool novalues = false;                    // HSCAN's NOVALUES, ZSCAN's NOSCORES

  bool Match(const engine::View& view, std::string_view name) const;
};

// Which options a command has beyond MATCH and COUNT.
enum class ScanExtra : uint8_t { kNone, kType, kNovalues, kNoscores };

// `args` are the options alone. kSyntax, kNotInteger.
Result<ScanOptions> ParseScanOptions(Args args, ScanExtra extra);

// The elements that one call of a scan returns. COUNT is only a hint, so from state machine 12 the
// page ends early where the memory budget would not hold it.
class ScanPage {
 public:
  // The scan must read `options->count` after each element, because Hold may lower it.
  ScanPage(const ReadContext& ctx, ScanOptions* options)
      : options_(options), ends_early_(ctx.Has(engine::kBacklogs)) {}

  // Charges the memory budget for the copy.
  void Hold(std::string_view element);
  bool is_full() const { return is_full_; }
  // Writes the whole reply.
  void Write(std::string_view cursor, resp::Writer& reply) const;

  std::vector<std::string> elements;

 private:
  ScanOptions* const options_;
  const bool ends_early_;
  bool is_full_ = false;
  uint64_t reply_charge_bytes_ = 0;  // held in advance
};

}  // namespace metastore::commands

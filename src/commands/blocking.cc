#include "commands/blocking.h"

#include <set>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "commands/stream_arguments.h"
#include "types/core/numbers.h"
#include "types/stream.h"

namespace metastore::commands {

Result<int64_t> ParseTimeout(std::string_view text, uint8_t machine_version) {
  // Workers send whole seconds, which need no emulated 80-bit arithmetic.
  if (int64_t whole; ParseInt64(text, &whole) && whole >= 0 && whole <= INT32_MAX)
    return whole * 1000;
  const std::optional<Float80> seconds = types::ParseFloat(text, machine_version);
  if (!seconds) return errors::Custom("ERR timeout is not a float or out of range");
  const auto ms = static_cast<int64_t>(ceil(*seconds * 1000));
  if (ms < 0) return errors::Custom("ERR timeout is negative");
  if (ms > kMaxTimeoutMs) return errors::Custom("ERR timeout is out of range");
  return ms;
}

Status ParseTimeoutMs(std::string_view text, int64_t* timeout_ms) {
  if (!ParseInt64(text, timeout_ms)) {
    return errors::Custom("ERR timeout is not an integer or out of range");
  }
  if (*timeout_ms < 0) return errors::Custom("ERR timeout is negative");
  return *timeout_ms > kMaxTimeoutMs ? errors::Custom("ERR timeout is out of range") : Status::Ok();
}

bool UsesWaitQueue(const CommandSpec& spec) {
  constexpr uint32_t kTypes = kAclList | kAclSortedSet | kAclStream;
  return spec.handler.write != nullptr && (spec.categories & kTypes) != 0 &&
         BlockingOf(spec) != nullptr;
}

bool HasBlockOption(const CommandSpec& spec, Args args) {
  return spec.blocking != nullptr && spec.blocking->timeout_at == 0 &&
         FindReadOptionBeforeClaim(args, "BLOCK").has_value();
}

std::optional<int64_t> TimeoutMs(const Blocking& blocking, Args args) {
  if (blocking.lock != nullptr) return blocking.lock->timeout_ms(args);
  if (blocking.timeout_at == 0) {
    const std::optional<size_t> at = FindReadOption(args, "BLOCK");
    int64_t ms;
    if (!at || *at + 1 >= args.size() || !ParseInt64(args[*at + 1], &ms) || ms < 0) return {};
    return ms;
  }
  const size_t at = blocking.timeout_at > 0
                        ? static_cast<size_t>(blocking.timeout_at)
                        : args.size() - static_cast<size_t>(-blocking.timeout_at);
  // The handler refuses what is too long, so that never waits.
  Result<int64_t> ms = ParseTimeout(args[at], engine::kOldestMachineVersion);
  if (!ms.ok()) return {};
  return *ms;
}

std::vector<std::string> KeysWaitedFor(const Blocking& blocking, const CommandSpec& spec,
                                       Args args) {
  std::vector<std::string> keys;
  std::set<std::string_view> known;  // a client may name a million
  for (const KeyUse& use : FindKeys(spec, args)) {
    const std::string_view key = args[static_cast<size_t>(use.position)];
    if (known.insert(key).second) keys.emplace_back(key);
    if (blocking.first_key_only) break;
  }
  return keys;
}

std::map<size_t, std::string> ArgsToWaitWith(const Blocking& blocking, const engine::View& view,
                                             int db, Args args) {
  std::map<size_t, std::string> last_ids;
  const std::optional<size_t> at = FindReadOption(args, "STREAMS");
  if (!blocking.pins_ids || !at) return last_ids;
  const size_t streams = (args.size() - *at - 1) / 2;
  for (size_t key = *at + 1; key <= *at + streams; ++key) {
    const std::string_view id = args[key + streams];
    if (id != "$" && id != "+") continue;
    Result<types::Stream> stream = types::Stream::Find(view, db, args[key]);
    last_ids[key + streams] = stream.ok() ? stream->info().last_id.ToString() : "0-0";
  }
  return last_ids;
}

}  // namespace metastore::commands

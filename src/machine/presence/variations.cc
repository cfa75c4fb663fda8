#include "machine/presence/variations.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/coding.h"
#include "commands/blocking.h"
#include "commands/core/keys.h"
#include "commands/stream_arguments.h"

namespace metastore::replica {
namespace {

using commands::Args;
using commands::CommandSpec;

// Digits go into one varint until the product of their bases reaches this.
constexpr uint64_t kFullNumber = uint64_t{1} << 48;
// With more keys, a further digit could overflow the number. No queued wait has as many.
constexpr size_t kMaxPermutedKeys = 1 << 12;

std::optional<size_t> ConsumerPosition(const CommandSpec& spec, Args args) {
  if (!commands::BlockingOf(spec)->needs_key) return std::nullopt;
  const std::optional<size_t> group = commands::FindReadOption(args, "GROUP");
  if (!group || *group + 2 >= args.size()) return std::nullopt;
  return *group + 2;
}

std::vector<size_t> PermutedPositions(const CommandSpec& spec, Args args) {
  const commands::Blocking& blocking = *commands::BlockingOf(spec);
  std::vector<size_t> positions;
  if (blocking.needs_key || blocking.first_key_only) return positions;
  const std::vector<commands::KeyUse> keys = commands::FindKeys(spec, args);
  if (keys.size() < 2 || keys.size() > kMaxPermutedKeys) return positions;
  positions.reserve(keys.size());
  for (const commands::KeyUse& key : keys) positions.push_back(static_cast<size_t>(key.position));
  return positions;
}

std::vector<std::string_view> Sorted(Args args, const std::vector<size_t>& positions) {
  std::vector<std::string_view> keys;
  keys.reserve(positions.size());
  for (const size_t position : positions) keys.push_back(args[position]);
  std::ranges::sort(keys);
  return keys;
}

// Each digit is the rank of a key among the sorted keys that have not been placed yet.
std::string EncodeOrder(Args args, const std::vector<size_t>& positions,
                        std::vector<std::string_view> left) {
  std::string order;
  uint64_t number = 0;
  uint64_t weight = 1;
  for (const size_t position : positions) {
    if (weight >= kFullNumber) {
      PutVarint(&order, number);
      number = 0;
      weight = 1;
    }
    const auto key = std::ranges::lower_bound(left, args[position]);
    number += weight * static_cast<uint64_t>(key - left.begin());
    weight *= left.size();
    left.erase(key);
  }
  if (!positions.empty()) PutVarint(&order, number);
  return order;
}

}  // namespace

std::string SplitCommand(const CommandSpec& spec, Args args, std::string* shape) {
  std::vector<std::string_view> common(args.begin(), args.end());
  const std::vector<size_t> positions = PermutedPositions(spec, args);
  const std::vector<std::string_view> sorted = Sorted(args, positions);
  for (size_t i = 0; i < positions.size(); ++i) common[positions[i]] = sorted[i];
  std::string variation = EncodeOrder(args, positions, sorted);
  if (const std::optional<size_t> consumer = ConsumerPosition(spec, args)) {
    PutBytes(&variation, args[*consumer]);
    common[*consumer] = {};
  }
  if (const int at = commands::BlockingOf(spec)->timeout_at; at != 0) {
    common[at > 0 ? static_cast<size_t>(at) : args.size() - static_cast<size_t>(-at)] = {};
  }
  for (const std::string_view arg : common) PutBytes(shape, arg);
  return variation;
}

void ApplyVariation(const CommandSpec& spec, std::string_view variation,
                    std::vector<std::string_view>* args) {
  if (variation.empty()) return;
  if (const std::optional<size_t> consumer = ConsumerPosition(spec, *args)) {
    std::string_view name;
    if (TakeBytes(&variation, &name)) (*args)[*consumer] = name;
    return;
  }
  const std::vector<size_t> positions = PermutedPositions(spec, *args);
  std::vector<std::string_view> left = Sorted(*args, positions);
  uint64_t number = 0;
  uint64_t weight = kFullNumber;
  for (const size_t position : positions) {
    if (weight >= kFullNumber) {
      if (!TakeVarint(&variation, &number)) number = 0;
      weight = 1;
    }
    const auto key = left.begin() + static_cast<ptrdiff_t>(number % left.size());
    number /= left.size();
    weight *= left.size();
    (*args)[position] = *key;
    left.erase(key);
  }
}

}  // namespace metastore::replica

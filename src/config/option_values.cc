#include "config/option_values.h"

#include <fmt/ranges.h>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/memory.h"
#include "base/parse.h"
#include "config/memory_total.h"
#include "engine/core/events.h"

namespace metastore::server {
namespace {

using enum OptionType;

Status Bad(std::string why) { return Status::InvalidArgument(std::move(why)); }

struct Unit {
  std::string_view names;
  uint64_t factor;
};
constexpr Unit kByteUnits[] = {
    {"b", 1},
    {"k", 1000},
    {"m", 1'000'000},
    {"g", 1'000'000'000},
    {"t", 1'000'000'000'000},
    {"kb ki kib", 1ULL << 10},
    {"mb mi mib", 1ULL << 20},
    {"gb gi gib", 1ULL << 30},
    {"tb ti tib", 1ULL << 40},
};
constexpr Unit kMicrosecondUnits[] = {
    {"us", 1}, {"ms", 1000}, {"s sec", 1'000'000}, {"m min", 60'000'000}, {"h", 3'600'000'000},
};

bool IsOneOf(std::string_view words, std::string_view text) {
  const std::vector<std::string> all = SplitAtAny(words, " ");
  return std::any_of(all.begin(), all.end(),
                     [text](const std::string& word) { return EqualsIgnoreCase(word, text); });
}

// 0: `name` is not one of the units.
uint64_t FactorOf(std::span<const Unit> units, std::string_view name) {
  for (const Unit& unit : units) {
    if (IsOneOf(unit.names, name)) return unit.factor;
  }
  return 0;
}

// "1.5Gi" or "5 s", rounded down to the smallest unit. There are at most two decimals, since
// "1.000" may mean a thousand.
bool ParseQuantity(std::string_view text, std::span<const Unit> units, uint64_t* value) {
  const std::string_view number = text.substr(0, text.find_first_not_of("0123456789."));
  text.remove_prefix(number.size());
  if (text.starts_with(' ')) text.remove_prefix(1);
  const uint64_t factor = FactorOf(units, text);
  const size_t point = number.find('.');
  uint64_t whole = 0;
  if (factor == 0 || !ParseUint64(number.substr(0, point), &whole) || whole >= INT64_MAX / factor)
    return false;
  std::string decimals(point == number.npos ? "" : number.substr(point + 1));
  if (decimals.size() > (factor == 1 ? 0U : 2U) || decimals.find('.') != decimals.npos)
    return false;
  decimals.resize(2, '0');
  *value = whole * factor + std::stoul(decimals) * factor / 100;
  return true;
}

// A number in `unit`. If that is a unit of time, `text` may name another.
Result<int64_t> ParseInteger(std::string_view text, std::string_view unit) {
  int64_t number = 0;
  if (ParseInt64(text, &number)) return number;
  if (uint64_t bytes = 0; unit == "bytes" && ParseSize(text, &bytes) && bytes <= INT64_MAX) {
    return static_cast<int64_t>(bytes);
  }
  const uint64_t unit_us = FactorOf(kMicrosecondUnits, unit);
  uint64_t us = 0;
  if (unit_us == 0 || !ParseQuantity(text, kMicrosecondUnits, &us)) {
    return Bad("argument couldn't be parsed into an integer");
  }
  // Rounding could give 0, which turns most timeouts off.
  if (us % unit_us != 0) return Bad(fmt::format("argument must be a multiple of 1{}", unit));
  return static_cast<int64_t>(us / unit_us);
}

// Maps other spellings of a choice to that of the table.
std::string_view Canonical(const OptionSpec& option, std::string_view text) {
  const bool has_yes = option.type == kSwitch || IsOneOf(option.allowed.choices, "yes");
  if (bool yes = false; has_yes && ParseBool(text, &yes)) return yes ? "yes" : "no";
  if (option.name != "log-level") return text;
  constexpr std::pair<std::string_view, std::string_view> kLevels[] = {
      {"verbose", "debug"}, {"notice", "info"}, {"warn", "warning"}, {"nothing", "off"}};
  for (const auto& [other, level] : kLevels) {
    if (EqualsIgnoreCase(other, text)) return level;
  }
  return text;
}

// The classes that `text` names; the others stay.
Status ParseOutputLimits(std::string_view text, OutputLimits* limits) {
  std::vector<std::string> words = SplitAtAny(text, " ");
  if (words.empty() || words.size() % 4 != 0) {
    return Bad("Wrong number of arguments in buffer limit configuration.");
  }
  OutputLimits result = *limits;
  for (size_t i = 0; i < words.size(); i += 4) {
    OutputLimit* limit = nullptr;
    if (EqualsIgnoreCase(words[i], "normal")) limit = &result.normal;
    if (EqualsIgnoreCase(words[i], "replica") || EqualsIgnoreCase(words[i], "slave")) {
      limit = &result.replica;
    }
    if (EqualsIgnoreCase(words[i], "pubsub")) limit = &result.pubsub;
    if (limit == nullptr) {
      return Bad("Invalid client class specified in buffer limit configuration.");
    }
    const Result<int64_t> soft_s = ParseInteger(words[i + 3], "s");
    limit->soft_s = soft_s.ok() ? *soft_s : -1;
    if (!ParseSize(words[i + 1], &limit->hard_bytes) ||
        !ParseSize(words[i + 2], &limit->soft_bytes) || limit->soft_s < 0) {
      return Bad("Error in hard, soft or soft_seconds setting in buffer limit configuration.");
    }
  }
  *limits = result;
  return Status::Ok();
}

std::string FormatOutputLimits(const OutputLimits& limits) {
  const auto text = [](std::string_view name, const OutputLimit& limit) {
    return fmt::format("{} {} {} {}", name, limit.hard_bytes, limit.soft_bytes, limit.soft_s);
  };
  // "slave" is the name under which Redis still shows it.
  return text("normal", limits.normal) + " " + text("slave", limits.replica) + " " +
         text("pubsub", limits.pubsub);
}

constexpr std::pair<char, engine::NotifyClass> kNotifyLetters[] = {
    {'g', engine::kNotifyGeneric}, {'$', engine::kNotifyString},  {'l', engine::kNotifyList},
    {'s', engine::kNotifySet},     {'h', engine::kNotifyHash},    {'z', engine::kNotifyZset},
    {'x', engine::kNotifyExpired}, {'e', engine::kNotifyEvicted}, {'t', engine::kNotifyStream},
    {'d', engine::kNotifyModule},
};
constexpr std::pair<char, engine::NotifyClass> kSubkeyLetters[] = {
    {'S', engine::kNotifySubkeyspace},
    {'T', engine::kNotifySubkeyevent},
    {'I', engine::kNotifySubkeyspaceItem},
    {'V', engine::kNotifySubkeyspaceEvent},
};

Status ParseNotifyClasses(std::string_view text, int64_t* classes) {
  *classes = 0;
  for (char letter : text) {
    int64_t added = 0;
    if (letter == 'A') added = engine::kNotifyAll;
    if (letter == 'K') added = engine::kNotifyKeyspace;
    if (letter == 'E') added = engine::kNotifyKeyevent;
    if (letter == 'm') added = engine::kNotifyKeyMiss;
    if (letter == 'n') added = engine::kNotifyNew;
    for (const auto& [known, notify_class] : kNotifyLetters) {
      if (letter == known) added = notify_class;
    }
    for (const auto& [known, notify_class] : kSubkeyLetters) {
      if (letter == known) added = notify_class;
    }
    if (added == 0) return Bad("Invalid event class character. Use 'Ag$lshzxeKEtmdnSTIV'.");
    *classes |= added;
  }
  return Status::Ok();
}

// In Redis's order.
std::string FormatNotifyClasses(int64_t classes) {
  const bool all = (classes & engine::kNotifyAll) == engine::kNotifyAll;
  const std::string new_keys = (classes & engine::kNotifyNew) != 0 ? "n" : "";
  std::string text = all ? "A" : "";
  for (const auto& [letter, notify_class] : kNotifyLetters) {
    if (!all && (classes & notify_class) != 0) text += letter;
  }
  if (!all) text += new_keys;
  if ((classes & engine::kNotifyKeyspace) != 0) text += 'K';
  if ((classes & engine::kNotifyKeyevent) != 0) text += 'E';
  if ((classes & engine::kNotifyKeyMiss) != 0) text += 'm';
  for (const auto& [letter, notify_class] : kSubkeyLetters) {
    if ((classes & notify_class) != 0) text += letter;
  }
  // Redis does not show it behind an A.
  if (all) text += new_keys;
  return text;
}

// 67108864 as "64mb".
std::string FormatMemory(int64_t bytes) {
  constexpr std::pair<int, std::string_view> kUnits[] = {{30, "gb"}, {20, "mb"}, {10, "kb"}};
  for (const auto& [shift, unit] : kUnits) {
    if (bytes != 0 && bytes % (int64_t{1} << shift) == 0) {
      return std::to_string(bytes >> shift) + std::string(unit);
    }
  }
  return std::to_string(bytes);
}

// "10%" of the whole.
bool ParseShare(std::string_view text, uint64_t whole_bytes, uint64_t* bytes) {
  int64_t percent;
  if (!text.ends_with('%')) return false;
  if (!ParseInt64(text.substr(0, text.size() - 1), &percent)) return false;
  if (percent < 0 || percent > 100) return false;
  *bytes = whole_bytes / 100 * static_cast<uint64_t>(percent);
  return true;
}

Status SetNumber(const OptionSpec& option, int64_t number, Settings* settings) {
  const AllowedValues& allowed = option.allowed;
  if (number < allowed.min || number > allowed.max) {
    return Bad(
        fmt::format("argument must be between {} and {} inclusive", allowed.min, allowed.max));
  }
  option.In<int64_t>(*settings) = number;
  if (option.name == "id") settings->id_is_set = true;
  return Status::Ok();
}

}  // namespace

bool ParseSize(std::string_view text, uint64_t* bytes) {
  return ParseMemorySize(text, bytes) || ParseQuantity(text, kByteUnits, bytes);
}

bool ParseBool(std::string_view text, bool* value) {
  const bool yes = IsOneOf("yes true on 1", text);
  if (!yes && !IsOneOf("no false off 0", text)) return false;
  *value = yes;
  return true;
}

Status SetValue(const OptionSpec& option, std::string_view text, Settings* settings) {
  text = Canonical(option, text);
  if (option.change.since != 0 && text.size() > engine::kMaxClusterSettingBytes) {
    return Bad(fmt::format("argument must not exceed {} bytes", engine::kMaxClusterSettingBytes));
  }
  const uint64_t memory = option.name == "node-memory" ? MemoryLimit() : NodeMemory(*settings);
  const bool is_size = option.type == kMemory || option.type == kMemoryOrShare;
  settings->relative_sizes.erase(option.name);
  if (is_size && (text.ends_with('%') || EqualsIgnoreCase(text, "auto"))) {
    settings->relative_sizes.emplace(option.name, text);
  }
  if (is_size && EqualsIgnoreCase(text, "auto")) {
    if (option.auto_bytes != nullptr)
      return SetNumber(option, static_cast<int64_t>(option.auto_bytes(memory)), settings);
    const auto* const member = std::get_if<int64_t Settings::*>(&option.member);
    if (const auto bytes = AutoSize(member != nullptr ? *member : nullptr, *settings))
      return SetNumber(option, *bytes, settings);
  }
  switch (option.type) {
    case kInteger: {
      const Result<int64_t> number = ParseInteger(text, option.allowed.unit);
      return number.ok() ? SetNumber(option, *number, settings) : number.status();
    }
    case kMemory: {
      uint64_t bytes;
      if (!ParseSize(text, &bytes) || bytes > INT64_MAX) {
        return Bad("argument must be a memory value");
      }
      return SetNumber(option, static_cast<int64_t>(bytes), settings);
    }
    case kMemoryOrShare: {
      uint64_t bytes;
      if (!(ParseShare(text, memory, &bytes) || ParseSize(text, &bytes)) || bytes > INT64_MAX) {
        return Bad("argument must be a memory or percent value");
      }
      return SetNumber(option, static_cast<int64_t>(bytes), settings);
    }
    case kBool:
      if (ParseBool(text, &option.In<bool>(*settings))) return Status::Ok();
      return Bad("argument must be 'yes' or 'no'");
    case kText:
    case kSwitch:
      if (text.find('\0') != text.npos) return Bad("argument must not hold a zero byte");
      option.In<std::string>(*settings) = text;
      return Status::Ok();
    case kChoice: {
      const std::vector<std::string> choices = SplitAtAny(option.allowed.choices, " ");
      for (const std::string& choice : choices) {
        if (!EqualsIgnoreCase(choice, text)) continue;
        option.In<std::string>(*settings) = choice;
        return Status::Ok();
      }
      return Bad(
          fmt::format("argument(s) must be one of the following: {}", fmt::join(choices, ", ")));
    }
    case kList: {
      std::vector<std::string> words = SplitAtAny(text, ", ");
      if (words.empty() && !option.default_value.empty()) return Bad("argument must not be empty");
      if (text.find('\0') != text.npos) return Bad("argument must not hold a zero byte");
      option.In<std::vector<std::string>>(*settings) = std::move(words);
      return Status::Ok();
    }
    case kOutputLimits:
      return ParseOutputLimits(text, &option.In<OutputLimits>(*settings));
    case kNotifyClasses:
      return ParseNotifyClasses(text, &option.In<int64_t>(*settings));
  }
  CheckFailed(__FILE__, __LINE__, "unknown option type");
}

std::string FormatValue(const OptionSpec& option, const Settings& settings) {
  switch (option.type) {
    case kInteger:
    case kMemory:
    case kMemoryOrShare:
      return std::to_string(option.In<int64_t>(settings));
    case kBool:
      return option.In<bool>(settings) ? "yes" : "no";
    case kText:
    case kSwitch:
    case kChoice:
      return option.In<std::string>(settings);
    case kList:
      return fmt::format("{}", fmt::join(option.In<std::vector<std::string>>(settings), " "));
    case kOutputLimits:
      return FormatOutputLimits(option.In<OutputLimits>(settings));
    case kNotifyClasses:
      return FormatNotifyClasses(option.In<int64_t>(settings));
  }
  CheckFailed(__FILE__, __LINE__, "unknown option type");
}

std::string FormatFileValue(const OptionSpec& option, const Settings& settings) {
  if (option.type == kMemory || option.type == kMemoryOrShare) {
    // As a number, it would be a fixed size once the node's memory changes.
    const auto* const member = std::get_if<int64_t Settings::*>(&option.member);
    if (member != nullptr && IsCache(*member) && IsAuto(settings, *member)) return "auto";
    return FormatMemory(option.In<int64_t>(settings));
  }
  const std::string value = FormatValue(option, settings);
  if (!option.takes_words() || value.empty()) return Quoted(value);
  std::vector<std::string> words = SplitAtAny(value, " ");
  for (std::string& word : words) word = Quoted(word);
  return fmt::format("{}", fmt::join(words, " "));
}

std::string Quoted(std::string_view text) {
  const auto is_plain = [](char c) {
    return c > ' ' && c < 0x7f && c != '"' && c != '\'' && c != '\\' && c != '#';
  };
  if (!text.empty() && std::all_of(text.begin(), text.end(), is_plain)) return std::string(text);
  std::string quoted = "\"";
  for (char c : text) {
    if (c == '"' || c == '\\') quoted += '\\';
    if (c >= ' ' && c < 0x7f) {
      quoted += c;
    } else {
      quoted += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
    }
  }
  return quoted + '"';
}

Settings Defaults(int64_t node_memory_bytes) {
  Settings settings;
  for (const OptionSpec& option : Options()) {
    settings.node_memory_bytes = node_memory_bytes;
    // "" is the default of texts only, which an unset Settings has already.
    if (!option.default_value.empty()) CHECK_OK(SetValue(option, option.default_value, &settings));
  }
  settings.id_is_set = false;
  settings.node_memory_bytes = 0;
  return settings;
}

}  // namespace metastore::server

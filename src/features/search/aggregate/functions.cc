#include "features/search/aggregate/functions.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>
#include <numbers>

#include "base/algorithms/elementary.h"
#include "base/memory_budget.h"
#include "features/search/arguments.h"
#include "features/search/terms.h"
#include "types/geo.h"

namespace metastore::search {
namespace {

using Values = Builtin::Values;

// The years 1000 to 9999.
constexpr double kFirstTime = -30'610'224'000;
constexpr double kEndTime = 253'402'300'800;

double Number(Values values, size_t i = 0) { return std::get<double>(values[i]); }
const std::string& Text(Values values, size_t i = 0) { return std::get<std::string>(values[i]); }

// Exact for powers of two.
double BinaryLogarithm(Values values) {
  const double x = Number(values);
  if (x <= 0 || !std::isfinite(x)) return Logarithm(x);
  return std::ilogb(x) + Logarithm(std::scalbn(x, -std::ilogb(x))) / std::numbers::ln2;
}

template <auto kChange>
std::string WithCase(Values values) {
  std::string text = Text(values);
  kChange(&text);
  return text;
}

// A negative offset counts from the end, and a negative length leaves so many bytes off the end.
// The length -1 takes all the rest, as does every negative one without `kCutsEnd`.
template <bool kCutsEnd>
std::string Substring(Values values) {
  const auto size = static_cast<double>(Text(values).size());
  const double offset = Number(values, 1) < 0 ? Number(values, 1) + size : Number(values, 1);
  const auto within = [size](double n) {
    return static_cast<size_t>(n > 0 ? std::min(n, size) : 0);
  };
  double length = Number(values, 2);
  if (length < 0)
    length = kCutsEnd && length < -1 ? size - static_cast<double>(within(offset)) + length : size;
  return Text(values).substr(within(offset), within(length));
}

double Occurrences(Values values) {
  const std::string &text = Text(values), &part = Text(values, 1);
  if (part.empty()) return static_cast<double>(text.size() + 1);
  double count = 0;
  for (std::string_view rest = text;
       const void* found = ::memmem(rest.data(), rest.size(), part.data(), part.size()); ++count) {
    rest.remove_prefix(static_cast<const char*>(found) - rest.data() + part.size());
  }
  return count;
}

Result<Cell> Format(Values values) {
  const std::string& format = Text(values);
  std::string text;
  for (size_t at = 0, next = 1; at < format.size(); ++at) {
    // A string ends with a zero byte.
    if (format[at] != '%' || format[++at] == '%') {
      text.push_back(format[at]);
    } else if (format[at] == 's' && next < values.size()) {
      text += Text(values, next++);
    } else {
      return Refusal("ERR format takes only %% and %s, with one argument for each %s");
    }
  }
  return Cell(std::move(text));
}

Result<Cell> Split(Values values) {
  std::array<bool, 256> separates = {}, is_stripped = {};
  for (const uint8_t c : values.size() > 1 ? Text(values, 1) : ",") separates[c] = true;
  for (const uint8_t c : values.size() > 2 ? Text(values, 2) : " ") is_stripped[c] = true;
  const auto strips = [&](uint8_t c) { return is_stripped[c]; };
  std::vector<std::string> parts;
  for (std::string_view rest = Text(values); !rest.empty();) {
    const auto size =
        std::ranges::find_if(rest, [&](uint8_t c) { return separates[c]; }) - rest.begin();
    std::string_view part = rest.substr(0, size);
    rest.remove_prefix(std::min(part.size() + 1, rest.size()));
    while (!part.empty() && strips(part.front())) part.remove_prefix(1);
    while (!part.empty() && strips(part.back())) part.remove_suffix(1);
    if (part.empty()) continue;
    MemoryBudget::HoldElement(part.size());
    parts.emplace_back(part);
  }
  return Cell(std::move(parts));
}

// Each of the two points is "longitude,latitude" or two numbers.
Result<Cell> GeoDistance(Values values) {
  std::vector<std::optional<double>> numbers;
  for (const Cell& value : values) {
    if (IsMissing(value)) return Cell();
    const std::string text = AsText(value);
    const size_t comma = text.find(',');
    numbers.push_back(comma == text.npos ? AsNumber(value) : AsNumber(text.substr(0, comma)));
    if (comma == text.npos) continue;
    numbers.push_back(
        AsNumber(text.substr(std::min(text.find_first_not_of(' ', comma + 1), text.size()))));
  }
  if (numbers.size() != 4) numbers.assign(4, std::nullopt);
  const types::GeoPoint a = {numbers[0].value_or(INFINITY), numbers[1].value_or(INFINITY)};
  const types::GeoPoint b = {numbers[2].value_or(INFINITY), numbers[3].value_or(INFINITY)};
  if (!types::IsValid(a) || !types::IsValid(b))
    return Refusal("ERR geodistance needs two valid points");
  return Cell(std::round(100 * types::DistanceInMetres(a, b)) / 100);
}

// The digits of an integer that a double may not hold, without the sign. Otherwise it is empty.
std::string LongInteger(const Cell& cell) {
  if (std::abs(AsNumber(cell).value_or(0)) < 0x1p53) return "";
  const std::string text = AsText(cell);
  if (text.find_first_not_of("+-0123456789") != std::string::npos) return "";
  return text.substr(text.find_first_not_of("+-0"));
}

constexpr Builtin kBuiltins[] = {
    Fixed<[](Values v) { return std::abs(Number(v)); }>("abs", "n"),
    Fixed<[](Values v) { return std::ceil(Number(v)); }>("ceil", "n"),
    Fixed<[](Values v) { return std::floor(Number(v)); }>("floor", "n"),
    Fixed<[](Values v) { return std::sqrt(Number(v)); }>("sqrt", "n"),
    Fixed<[](Values v) { return Exponential(Number(v)); }>("exp", "n"),
    Fixed<[](Values v) { return Logarithm(Number(v)); }>("log", "n"),
    Fixed<BinaryLogarithm>("log2", "n"),
    Fixed<[](Values v) { return v[0]; }>("to_number", "n"),
    Fixed<[](Values v) { return v[0]; }>("to_str", "s"),
    Fixed<WithCase<FoldCase>>("lower", "s"),
    Fixed<WithCase<RaiseCase>>("upper", "s"),
    Fixed<[](Values v) { return static_cast<double>(Text(v).size()); }>("strlen", "s"),
    Fixed<[](Values v) { return Text(v).starts_with(Text(v, 1)) ? 1.0 : 0.0; }>("startswith", "ss"),
    Fixed<Occurrences>("contains", "ss"),
    Fixed<Substring<true>>("substr", "snn"),
    Fixed<[](Values v) { return v[IsTrue(v[0]) ? 1 : 2]; }>("case", "???"),
    {"format", "s", 1, 1024, Format},
    {"split", "s", 1, 3, Split},
    {"geodistance", "?", 2, 4, GeoDistance}};
constexpr Builtin kOldSubstring = Fixed<Substring<false>>("substr", "snn");

}  // namespace

Status Builtin::CheckCount(size_t arguments) const {
  if (arguments >= min_arguments && arguments <= max_arguments) return Status::Ok();
  return Refusal("ERR the function {} cannot take {} arguments", name, arguments);
}

Result<Cell> Builtin::Call(std::span<Cell> arguments, Digits digits) const {
  const std::string integer =
      digits == Digits::kAll && types == "n" ? LongInteger(arguments[0]) : "";
  for (size_t i = 0; i < arguments.size(); ++i) {
    Cell& argument = arguments[i];
    const char type = types[std::min(i, types.size() - 1)];
    if (type == '?') continue;
    if (IsMissing(argument)) return Cell();
    const std::optional<double> number = type == 's' ? std::nullopt : AsNumber(argument);
    if (type == 's' ? std::holds_alternative<std::vector<std::string>>(argument) : !number) {
      return Refusal("ERR the function {} needs a {}, not {}", name,
                     type == 's' ? "string" : "number",
                     type == 's' ? "a list" : Quoted(AsText(argument)));
    }
    if (type == 't' && !(number >= kFirstTime && number < kEndTime)) {
      return Refusal("ERR the function {} needs seconds since 1970, up to the year 9999, not {}",
                     name, AsText(*number));
    }
    argument = number ? Cell(*number) : Cell(AsText(argument, digits));
  }
  Result<Cell> result = run(arguments);
  if (integer.empty() || !result.ok()) return result;
  // A function such as abs or floor leaves its digits as they are.
  const double number = std::get<double>(*result);
  if (std::abs(number) != std::abs(std::get<double>(arguments[0]))) return result;
  return Spelled(number, (number < 0 ? "-" : "") + integer);
}

const Builtin* FindBuiltin(std::string_view name, const QueryOptions& options) {
  if (!options.keeps_values && EqualsIgnoreCase(name, kOldSubstring.name)) return &kOldSubstring;
  for (const std::span<const Builtin> table :
       {std::span<const Builtin>(kBuiltins), TimeBuiltins(options.is_like_redis)}) {
    for (const Builtin& each : table) {
      if (EqualsIgnoreCase(each.name, name)) return &each;
    }
  }
  return nullptr;
}

}  // namespace metastore::search

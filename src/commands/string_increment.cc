// INCREX: an increment with bounds and an expiry. One algorithm serves integers and floats.
#include <algorithm>
#include <optional>
#include <string>

#include "base/format.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/expire_time.h"
#include "commands/core/notify.h"
#include "commands/string_handlers.h"
#include "types/core/numbers.h"

namespace metastore::commands {
namespace {

struct IntegerArithmetic {
  using Number = __int128;  // holds any sum or difference of two operands
  static constexpr std::string_view kEvent = "incrby";
  static constexpr std::string_view kInvalid = " is not an integer or out of range";
  static constexpr std::string_view kTooLarge = "ERR applied increment would overflow";
  static constexpr types::StringForm kForm = types::StringForm::kPlain;

  static Number Lowest() { return INT64_MIN; }
  static Number Highest() { return INT64_MAX; }
  static bool Fits(Number number) { return number >= Lowest() && number <= Highest(); }
  static std::optional<Number> Parse(std::string_view text, const engine::View& /*view*/) {
    int64_t number = 0;
    if (!ParseInt64(text, &number)) return std::nullopt;
    return number;
  }
  static std::string Format(Number number) { return FormatInt64(static_cast<int64_t>(number)); }
  static void Reply(Number number, resp::Writer& reply) {
    reply.Integer(static_cast<int64_t>(number));
  }
};

struct FloatArithmetic {
  using Number = Float80;
  static constexpr std::string_view kEvent = "incrbyfloat";
  static constexpr std::string_view kInvalid = " is not a valid float";
  static constexpr std::string_view kTooLarge = "ERR applied increment would be Infinity";
  static constexpr types::StringForm kForm = types::StringForm::kNoInteger;

  static Number Lowest() { return -Highest(); }
  static Number Highest() { return ldexp(Float80(0x1p64) - 1, 16384 - 64); }
  static bool Fits(Number number) { return number.IsFinite(); }
  static std::optional<Number> Parse(std::string_view text, const engine::View& view) {
    return types::ParseFloat(text, view.machine_version());
  }
  static std::string Format(Number number) { return number.ToString(); }
  static void Reply(Number number, resp::Writer& reply) { reply.DoubleDigits(Format(number)); }
};

// Leaves *number unchanged if there is no text.
template <class Arithmetic>
Status ParseOperand(const engine::View& view, std::string_view name,
                    std::optional<std::string_view> text, typename Arithmetic::Number* number) {
  if (!text) return Status::Ok();
  const auto parsed = Arithmetic::Parse(*text, view);
  if (!parsed) return errors::Custom(std::string("ERR ").append(name).append(Arithmetic::kInvalid));
  *number = *parsed;
  return Status::Ok();
}

struct IncrementOptions {
  std::optional<IntegerArithmetic::Number> by_integer;
  std::optional<Float80> by_float;
  std::optional<std::string_view> lower, upper;
  bool saturate = false;
  std::optional<ExpireUnit> unit;
  std::string_view time;
  bool persist = false;
  bool keep_existing_deadline = false;  // ENX
};

Status ParseIncrementOptions(const engine::View& view, Args args, IncrementOptions* options) {
  for (size_t i = 2; i < args.size(); ++i) {
    const auto is = [word = args[i]](std::string_view name) {
      return EqualsIgnoreCase(word, name);
    };
    const bool more = i + 1 < args.size();
    const bool has_increment = options->by_integer || options->by_float;
    const bool has_expiry = options->unit || options->persist;
    if (is("BYINT") && more && !has_increment) {
      RETURN_IF_ERROR(ParseOperand<IntegerArithmetic>(view, "Increment", args[++i],
                                                      &options->by_integer.emplace()));
    } else if (is("BYFLOAT") && more && !has_increment) {
      RETURN_IF_ERROR(ParseOperand<FloatArithmetic>(view, "Increment", args[++i],
                                                    &options->by_float.emplace()));
      if (!options->by_float->IsFinite()) {
        return errors::Custom("ERR BYFLOAT increment cannot be Infinity");
      }
    } else if (is("LBOUND") && more && !options->lower) {
      options->lower = args[++i];
    } else if (is("UBOUND") && more && !options->upper) {
      options->upper = args[++i];
    } else if (is("SATURATE") && !options->saturate) {
      options->saturate = true;
    } else if (is("ENX") && !options->persist && !options->keep_existing_deadline) {
      options->keep_existing_deadline = true;
    } else if (is("PERSIST") && !has_expiry && !options->keep_existing_deadline) {
      options->persist = true;
    } else if (const auto unit = ExpireUnitOf(args[i]); unit && more && !has_expiry) {
      options->unit = unit;
      options->time = args[++i];
    } else {
      return Status(Code::kSyntax);
    }
  }
  return Status::Ok();
}

Status ParseDeadline(const IncrementOptions& options, const engine::View& view,
                     std::optional<int64_t>* deadline_ms) {
  if (options.unit) {
    const Result<int64_t> parsed = PositiveDeadline(options.time, *options.unit, view, "increx");
    if (!parsed.ok()) return parsed.status();
    *deadline_ms = *parsed;
  } else if (options.keep_existing_deadline) {
    return errors::Custom("ERR ENX flag requires an expiration");
  }
  return Status::Ok();
}

template <class Arithmetic>
Status ReadCounter(const types::WritableKey& key, typename Arithmetic::Number* number) {
  const types::Record* record = key.found();
  if (record == nullptr) return Status::Ok();
  if (record->header().type != types::Type::kString) return Status(Code::kWrongType);
  RETURN_IF_ERROR(ParseOperand<Arithmetic>(key.txn(), "value",
                                           types::String(key.txn(), *record).ReadNumber(), number));
  return Arithmetic::Fits(*number) ? Status::Ok() : errors::Custom("ERR value cannot be Infinity");
}

template <class Arithmetic>
void StoreCounter(WriteContext& ctx, std::string_view name, types::WritableKey* key,
                  typename Arithmetic::Number number, const IncrementOptions& options,
                  std::optional<int64_t> deadline_ms) {
  const bool existed = key->found() != nullptr;
  const std::optional<int64_t> old_ms = existed ? key->found()->header().deadline_ms : std::nullopt;
  const bool expires = deadline_ms && !(old_ms && options.keep_existing_deadline);
  if (!expires && !options.persist) deadline_ms = old_ms;
  if (ctx.txn().Expired(deadline_ms)) {
    key->Delete();
    if (existed) Notify(ctx, engine::kNotifyGeneric, "del", name);
    return;
  }
  types::PutString(key, Arithmetic::Format(number), deadline_ms, Arithmetic::kForm);
  Notify(ctx, engine::kNotifyString, Arithmetic::kEvent, name);
  if (expires) Notify(ctx, engine::kNotifyGeneric, "expire", name);
  if (options.persist && old_ms) Notify(ctx, engine::kNotifyGeneric, "persist", name);
}

template <class Arithmetic, class Number = typename Arithmetic::Number>
Status IncrementWithin(WriteContext& ctx, std::string_view name, Number increment,
                       const IncrementOptions& options, resp::Writer& reply) {
  Number lower = Arithmetic::Lowest(), upper = Arithmetic::Highest();
  RETURN_IF_ERROR(ParseOperand<Arithmetic>(ctx.txn(), "LBOUND", options.lower, &lower));
  RETURN_IF_ERROR(ParseOperand<Arithmetic>(ctx.txn(), "UBOUND", options.upper, &upper));
  if (lower > upper) return errors::Custom("ERR LBOUND can't be greater than UBOUND");
  std::optional<int64_t> deadline_ms;
  RETURN_IF_ERROR(ParseDeadline(options, ctx.txn(), &deadline_ms));
  types::WritableKey key(ctx.txn(), ctx.db(), name);
  Number old = 0;
  RETURN_IF_ERROR(ReadCounter<Arithmetic>(key, &old));

  Number result = old;
  const Number sum = old + increment;
  if (options.saturate || (Arithmetic::Fits(sum) && sum >= lower && sum <= upper)) {
    result = std::clamp(sum, lower, upper);
    if (!Arithmetic::Fits(result - old)) return errors::Custom(Arithmetic::kTooLarge);
    StoreCounter<Arithmetic>(ctx, name, &key, result, options, deadline_ms);
  }
  reply.Array(2);
  Arithmetic::Reply(result, reply);
  Arithmetic::Reply(result - old, reply);
  return Status::Ok();
}

}  // namespace

Status IncrEx(WriteContext& ctx, Args args, resp::Writer& reply) {
  IncrementOptions options;
  RETURN_IF_ERROR(ParseIncrementOptions(ctx.txn(), args, &options));
  if (options.by_float) {
    return IncrementWithin<FloatArithmetic>(ctx, args[1], *options.by_float, options, reply);
  }
  return IncrementWithin<IntegerArithmetic>(ctx, args[1], options.by_integer.value_or(1), options,
                                            reply);
}

}  // namespace metastore::commands

#include "commands/hash_arguments.h"

#include <string>

#include "base/parse.h"
#include "commands/core/errors.h"

namespace metastore::commands {
namespace {

using types::FieldExpiryCondition;

// Redis's HFE_MAX_ABS_TIME_MSEC.
constexpr int64_t kMaxFieldDeadlineMs = (int64_t{1} << 46) - 1;

Result<int64_t> FieldDeadline(std::string_view text, ExpireUnit unit, const engine::View& view,
                              std::string_view command) {
  int64_t time;
  if (!ParseInt64(text, &time)) return Status(Code::kNotInteger);
  if (time < 0) return errors::Custom("ERR invalid expire time, must be >= 0");
  const int64_t base_ms = unit.absolute ? 0 : view.wall_ms();
  if (unit.seconds && time > kMaxFieldDeadlineMs / 1000) return errors::InvalidExpireTime(command);
  if (unit.seconds) time *= 1000;
  if (time > kMaxFieldDeadlineMs - base_ms) return errors::InvalidExpireTime(command);
  return view.ToExpiryClock(base_ms + time);
}

// FIELDS numfields field [field ...], where FIELDS must be the argument at `position` and nothing
// may follow.
Result<Args> ParseLastFields(Args args, size_t position, std::string_view bad_count) {
  if (!EqualsIgnoreCase(args[position], "FIELDS")) {
    return errors::Custom("ERR Mandatory argument FIELDS is missing or not at the right position");
  }
  int64_t count;
  if (!ParseInt64(args[position + 1], &count) || count < 1) return errors::Custom(bad_count);
  const Args fields = args.subspan(position + 2);
  if (static_cast<uint64_t>(count) != fields.size()) {
    return errors::Custom("ERR The `numfields` parameter must match the number of arguments");
  }
  return fields;
}

// The same anywhere among the options, with `width` arguments for each field. Leaves *i at the
// last.
Status TakeFieldList(Args args, size_t* i, size_t width, std::string_view bad_count, Args* fields) {
  int64_t count = 0;
  if (!ParseInt64(args[++*i], &count) || count < 1 || count > INT32_MAX) {
    return errors::Custom(bad_count);
  }
  const size_t size = static_cast<size_t>(count) * width;
  if (size >= args.size() - *i) return errors::Custom("ERR wrong number of arguments");
  *fields = args.subspan(*i + 1, size);
  *i += size;
  return Status::Ok();
}

Status RepeatedFields() { return errors::Custom("ERR FIELDS keyword specified multiple times"); }
Status MissingFields() { return errors::Custom("ERR missing FIELDS argument"); }
Status UnknownArgument(std::string_view word) {
  return errors::Custom("ERR unknown argument: " + std::string(word));
}
Status OnlyOneOf(const std::string& options) {
  return errors::Custom("ERR Only one of " + options + " arguments can be specified");
}

std::optional<FieldExpiryCondition> ExpiryConditionOf(std::string_view word) {
  if (EqualsIgnoreCase(word, "NX")) return FieldExpiryCondition::kIfNone;
  if (EqualsIgnoreCase(word, "XX")) return FieldExpiryCondition::kIfAny;
  if (EqualsIgnoreCase(word, "GT")) return FieldExpiryCondition::kIfLater;
  if (EqualsIgnoreCase(word, "LT")) return FieldExpiryCondition::kIfEarlier;
  return std::nullopt;
}

Result<FieldOptions> ParseFieldOptions(Args args, const engine::View& view, bool sets) {
  const std::string_view command = sets ? "hsetex" : "hgetex";
  const std::string_view no_time = sets ? "KEEPTTL" : "PERSIST";
  FieldOptions options;
  options.keep_deadline = !sets;
  bool has_expiry = false;
  for (size_t i = 2; i < args.size(); ++i) {
    const std::string_view word = args[i];
    if (EqualsIgnoreCase(word, "FIELDS")) {
      if (!options.fields.empty()) return RepeatedFields();
      // From state machine 10, a count without fields gets the errors of TakeFieldList.
      const size_t needed = view.machine_version() >= engine::kBoundedWork ? 1 : 2;
      if (i + needed >= args.size()) return errors::WrongArity(command);
      RETURN_IF_ERROR(
          TakeFieldList(args, &i, sets ? 2 : 1, "ERR invalid number of fields", &options.fields));
    } else if (const auto unit = ExpireUnitOf(word); unit || EqualsIgnoreCase(word, no_time)) {
      if (has_expiry) return OnlyOneOf("EX, PX, EXAT, PXAT or " + std::string(no_time));
      has_expiry = true;
      options.keep_deadline = sets && !unit;
      if (!unit) continue;
      if (++i == args.size()) return errors::Custom("ERR missing expire time");
      const Result<int64_t> deadline_ms = FieldDeadline(args[i], *unit, view, command);
      if (!deadline_ms.ok()) return deadline_ms.status();
      options.deadline_ms = *deadline_ms;
    } else if (sets && (EqualsIgnoreCase(word, "FXX") || EqualsIgnoreCase(word, "FNX"))) {
      if (options.fields_must_exist) return OnlyOneOf("FXX or FNX");
      options.fields_must_exist = EqualsIgnoreCase(word, "FXX");
    } else if (sets && (EqualsIgnoreCase(word, "XX") || EqualsIgnoreCase(word, "NX"))) {
      if (options.key_must_exist) return OnlyOneOf("XX or NX");
      options.key_must_exist = EqualsIgnoreCase(word, "XX");
    } else {
      return UnknownArgument(word);
    }
  }
  if (options.fields.empty()) return MissingFields();
  return options;
}

}  // namespace

Result<Args> ParseFields(Args args) {
  return ParseLastFields(args, 2, "ERR Number of fields must be a positive integer");
}

Result<ExpireFieldsOptions> ParseExpireFields(Args args, ExpireUnit unit, const engine::View& view,
                                              std::string_view command) {
  constexpr std::string_view kBadCount = "ERR Parameter `numFields` should be greater than 0";
  const Result<int64_t> deadline_ms = FieldDeadline(args[2], unit, view, command);
  if (!deadline_ms.ok()) return deadline_ms.status();
  Args fields;
  std::optional<FieldExpiryCondition> condition;
  if (view.machine_version() < engine::kCurrentRedis) {
    condition = ExpiryConditionOf(args[3]);
    const Result<Args> last = ParseLastFields(args, condition ? 4 : 3, kBadCount);
    if (!last.ok()) return last.status();
    return ExpireFieldsOptions{*last, *deadline_ms,
                               condition.value_or(FieldExpiryCondition::kAlways)};
  }
  bool conflict = false;
  for (size_t i = 3; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "FIELDS")) {
      if (!fields.empty()) return RepeatedFields();
      if (i + 2 >= args.size()) {
        return errors::Custom("ERR FIELDS requires at least numfields and one field argument");
      }
      RETURN_IF_ERROR(TakeFieldList(args, &i, 1, kBadCount, &fields));
    } else if (const auto given = ExpiryConditionOf(args[i])) {
      conflict |= condition && condition != given;
      condition = given;
    } else {
      return UnknownArgument(args[i]);
    }
  }
  if (fields.empty()) return MissingFields();
  if (conflict) return errors::Custom("ERR Multiple condition flags specified");
  return ExpireFieldsOptions{fields, *deadline_ms,
                             condition.value_or(FieldExpiryCondition::kAlways)};
}

Result<FieldOptions> ParseGetFields(Args args, const engine::View& view) {
  return ParseFieldOptions(args, view, false);
}

Result<FieldOptions> ParseSetFields(Args args, const engine::View& view) {
  return ParseFieldOptions(args, view, true);
}

}  // namespace metastore::commands

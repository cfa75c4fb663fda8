// The JSON commands that change numbers, booleans, strings and arrays, and reply for each match.
#include <algorithm>
#include <vector>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/core/integers.h"
#include "features/json/edit.h"
#include "features/json/handlers.h"
#include "features/json/number.h"

namespace metastore::json {
namespace {

// What a command did to one match.
struct Outcome {
  enum Type : uint8_t { kOtherKind, kUnchanged, kInteger, kText };

  Type type = kOtherKind;
  int64_t integer = 0;
  std::string text = {};
};

Outcome Length(uint64_t length) { return {Outcome::kInteger, static_cast<int64_t>(length)}; }

struct Outcomes {
  bool legacy = false;
  std::vector<Outcome> all;  // for a legacy path, at least one is of the right kind

  const Outcome& Last() const {
    return *std::find_if(all.rbegin(), all.rend(),
                         [](const Outcome& one) { return one.type != Outcome::kOtherKind; });
  }
};

void WriteOutcome(const Outcome& outcome, resp::Writer& reply) {
  if (outcome.type == Outcome::kInteger) return reply.Integer(outcome.integer);
  if (outcome.type == Outcome::kText) {
    reply.Bulk(outcome.text);
  } else {
    reply.Null();
  }
}

void WriteOutcomes(const Outcomes& outcomes, resp::Writer& reply) {
  if (outcomes.legacy) return WriteOutcome(outcomes.Last(), reply);
  reply.Array(outcomes.all.size());
  for (const Outcome& outcome : outcomes.all) WriteOutcome(outcome, reply);
}

void WriteToggled(const Outcomes& outcomes, resp::Writer& reply) {
  if (!outcomes.legacy) return WriteOutcomes(outcomes, reply);
  reply.Bulk(outcomes.Last().integer == 1 ? "true" : "false");
}

void WriteNumbers(const Outcomes& outcomes, resp::Writer& reply) {
  if (reply.protocol() >= 3) {
    reply.Array(outcomes.all.size());
    for (const Outcome& outcome : outcomes.all) {
      if (outcome.type != Outcome::kText) {
        reply.Null();
      } else if (KindOf(outcome.text) == Kind::kInteger) {
        WriteInteger(outcome.text, reply);
      } else {
        reply.DoubleDigits(outcome.text);
      }
    }
    return;
  }
  if (outcomes.legacy) return reply.Bulk(outcomes.Last().text);
  std::string text = "[";
  for (const Outcome& outcome : outcomes.all) {
    if (text.size() > 1) text += ',';
    text += outcome.type == Outcome::kText ? std::string_view(outcome.text) : "null";
  }
  reply.Bulk(text += ']');
}

struct Update {
  std::string_view event;
  Kind kind;  // of the matches that it changes; kDouble includes integers
  void (*write)(const Outcomes&, resp::Writer&) = WriteOutcomes;
};

Status NoMatchOfKind(Kind kind) {
  const std::string_view noun = kind == Kind::kArray     ? "an array"
                                : kind == Kind::kString  ? "a string"
                                : kind == Kind::kBoolean ? "a boolean"
                                                         : "a number";
  return Error(MissingPath().message() + " or not " + std::string(noun));
}

Status UpdateMatches(WriteContext& ctx, std::string_view key, std::string_view path,
                     const Update& update, Work* work, resp::Writer& reply,
                     const std::function<Result<Outcome>(WritableDocument&)>& change) {
  Edit edit(ctx, key, work);
  RETURN_IF_ERROR(edit.Open(path));
  WritableDocument& document = edit.document();
  if (!document.exists()) return MissingKey();
  Outcomes outcomes{edit.path().legacy, {}};
  bool found = false, changed = false;
  RETURN_IF_ERROR(edit.ChangeMatches(Edit::Nested::kKeep, [&](const Location&, size_t position) {
    if (position >= outcomes.all.size()) outcomes.all.resize(position + 1);
    const Kind kind = document.value().kind();
    if ((IsNumber(kind) ? Kind::kDouble : kind) != update.kind) return Status::Ok();
    Result<Outcome> outcome = change(document);
    if (!outcome.ok()) return outcome.status();
    MemoryBudget::Hold(outcome->text.size());
    found = true;
    changed |= outcome->type != Outcome::kUnchanged;
    outcomes.all[position] = std::move(*outcome);
    return Status::Ok();
  }));
  if (outcomes.legacy && !found) return NoMatchOfKind(update.kind);
  update.write(outcomes, reply);
  if (changed) edit.Save(update.event);
  return Status::Ok();
}

Status UpdateNumbers(WriteContext& ctx, Args args, Arithmetic operation, std::string_view event,
                     resp::Writer& reply) {
  Work work(ctx);
  const Result<Text> operand = ParseText(args[3], &work);
  if (!operand.ok()) return operand.status();
  if (!IsNumber(KindOf(operand->canonical))) return Error("ERR the operand must be a JSON number");
  const auto change = [&](WritableDocument& document) -> Result<Outcome> {
    Result<std::string> result =
        Calculate(operation, document.value().text(), operand->canonical, work.rules());
    if (!result.ok()) return result.status();
    document.Replace(*result);
    return Outcome{Outcome::kText, 0, std::move(*result)};
  };
  return UpdateMatches(ctx, args[1], args[2], {event, Kind::kDouble, WriteNumbers}, &work, reply,
                       change);
}

// Inserts at the index, or else at the end.
Status InsertValues(WriteContext& ctx, Args args, std::optional<int64_t> index,
                    std::string_view event, resp::Writer& reply) {
  Work work(ctx);
  const Args values = args.subspan(index ? 4 : 3);
  Text elements;
  for (const std::string_view value : values) {
    const Result<Text> text = ParseText(value, &work);
    if (!text.ok()) return text.status();
    MemoryBudget::Hold(text->canonical.size());
    elements.canonical.append(elements.canonical.empty() ? "" : ",").append(text->canonical);
    elements.depth = std::max(elements.depth, text->depth);
    if (elements.canonical.size() > kMaxDocumentBytes) return TooLarge();
  }
  const auto change = [&](WritableDocument& document) -> Result<Outcome> {
    const auto size = static_cast<int64_t>(document.value().Size());
    const int64_t at = !index ? size : *index < 0 ? *index + size : *index;
    if (at < 0 || at > size) return Error("ERR index out of bounds");
    document.RequireDepth(1 + elements.depth);
    document.InsertElements(static_cast<uint64_t>(at), elements.canonical);
    return Length(static_cast<uint64_t>(size) + values.size());
  };
  return UpdateMatches(ctx, args[1], args[2], {event, Kind::kArray}, &work, reply, change);
}

}  // namespace

Status NumIncrBy(WriteContext& ctx, Args args, resp::Writer& reply) {
  return UpdateNumbers(ctx, args, Arithmetic::kAdd, "json.numincrby", reply);
}

Status NumMultBy(WriteContext& ctx, Args args, resp::Writer& reply) {
  return UpdateNumbers(ctx, args, Arithmetic::kMultiply, "json.nummultby", reply);
}

Status NumPowBy(WriteContext& ctx, Args args, resp::Writer& reply) {
  return UpdateNumbers(ctx, args, Arithmetic::kPower, "json.numpowby", reply);
}

Status Toggle(WriteContext& ctx, Args args, resp::Writer& reply) {
  Work work(ctx);
  const auto change = [](WritableDocument& document) -> Result<Outcome> {
    const bool value = !document.value().Boolean();
    document.Replace(value ? "true" : "false");
    return Outcome{Outcome::kInteger, value ? 1 : 0};
  };
  return UpdateMatches(ctx, args[1], args[2], {"json.toggle", Kind::kBoolean, WriteToggled}, &work,
                       reply, change);
}

Status StrAppend(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() > 4) return Status(Code::kSyntax);
  Work work(ctx);
  const Result<Text> text = ParseText(args.back(), &work);
  if (!text.ok()) return text.status();
  if (KindOf(text->canonical) != Kind::kString) return Error("ERR the value must be a JSON string");
  const std::string_view escaped = Inside(text->canonical);
  const auto change = [escaped](WritableDocument& document) -> Result<Outcome> {
    const uint64_t size = document.value().Size();
    document.AppendToString(escaped);
    return Length(size + UnescapedBytes(escaped));
  };
  return UpdateMatches(ctx, args[1], PathArgument(args.first(args.size() - 1), 2),
                       {"json.strappend", Kind::kString}, &work, reply, change);
}

Status ArrAppend(WriteContext& ctx, Args args, resp::Writer& reply) {
  return InsertValues(ctx, args, std::nullopt, "json.arrappend", reply);
}

Status ArrInsert(WriteContext& ctx, Args args, resp::Writer& reply) {
  const Result<int64_t> index = commands::ParseInteger(args[3]);
  if (!index.ok()) return index.status();
  return InsertValues(ctx, args, *index, "json.arrinsert", reply);
}

Status ArrPop(WriteContext& ctx, Args args, resp::Writer& reply) {
  Work work(ctx);
  Args rest = args.subspan(2);
  if (rest.size() > 1 && EqualsIgnoreCase(rest[0], "FORMAT") && work.rules().has_format_option) {
    RETURN_IF_ERROR(CheckFormat(rest[1]));
    rest = rest.subspan(2);
  }
  if (rest.size() > 2) return Status(Code::kSyntax);
  const Result<int64_t> index = commands::ParseInteger(rest.size() > 1 ? rest[1] : "-1");
  if (!index.ok()) return index.status();
  const auto change = [&index](WritableDocument& document) -> Result<Outcome> {
    const auto size = static_cast<int64_t>(document.value().Size());
    if (size == 0) return Outcome{Outcome::kUnchanged};
    const int64_t at = std::clamp<int64_t>(*index < 0 ? *index + size : *index, 0, size - 1);
    return Outcome{Outcome::kText, 0, document.TakeElement(static_cast<uint64_t>(at))};
  };
  return UpdateMatches(ctx, args[1], PathArgument(rest, 0), {"json.arrpop", Kind::kArray}, &work,
                       reply, change);
}

Status ArrTrim(WriteContext& ctx, Args args, resp::Writer& reply) {
  const Result<int64_t> start = commands::ParseInteger(args[3]);
  const Result<int64_t> stop = commands::ParseInteger(args[4]);
  if (!start.ok() || !stop.ok()) return Status(Code::kNotInteger);
  Work work(ctx);
  if (*start < 0 || *stop < 0) work.KnownRules(&Rules::has_unknown_updates);
  const auto change = [&](WritableDocument& document) -> Result<Outcome> {
    const auto size = static_cast<int64_t>(document.value().Size());
    const auto from_start = [size](int64_t i) {
      return std::max<int64_t>(i < 0 ? i + size : i, 0);
    };
    const auto end = static_cast<uint64_t>(std::min(from_start(*stop), size - 1) + 1);
    const uint64_t first = std::min(static_cast<uint64_t>(from_start(*start)), end);
    document.TrimElements(first, end);
    return Length(end - first);
  };
  return UpdateMatches(ctx, args[1], args[2], {"json.arrtrim", Kind::kArray}, &work, reply, change);
}

}  // namespace metastore::json

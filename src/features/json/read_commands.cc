// The JSON commands that read.
#include <algorithm>
#include <optional>
#include <set>
#include <vector>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/core/integers.h"
#include "features/json/document.h"
#include "features/json/handlers.h"
#include "features/json/number.h"

namespace metastore::json {
namespace {

constexpr uint64_t kMatchReplyBytes = 16;

// Appends the array of all matches, or else the first match. False if there is none to append.
bool AppendMatches(const Path& path, bool as_array, const Value& root, std::string* text) {
  if (as_array) *text += '[';
  bool found = false;
  ForEachMatch(path, root, [&](const Value& match) {
    if (std::exchange(found, true)) *text += ',';
    match.AppendText(text);
    return as_array;
  });
  if (as_array) *text += ']';
  return found || as_array;
}

Status AppendKeyedMatches(Args paths, const Value& root, std::string* text) {
  const bool as_arrays = !std::ranges::all_of(paths, Path::IsLegacy);
  std::set<std::string_view> seen;
  for (const std::string_view name : paths) {
    const Result<Path> path = Path::Parse(name, root.work());
    if (!path.ok()) return path.status();
    if (!seen.insert(name).second) continue;
    text->append(text->empty() ? "{" : ",").append(Quote(name)).append(":");
    if (!AppendMatches(*path, as_arrays, root, text)) return MissingPath();
  }
  *text += '}';
  return Status::Ok();
}

Status ReadGetArguments(Args args, Work* work, Layout* layout,
                        std::vector<std::string_view>* paths) {
  for (size_t i = 2; i < args.size(); ++i) {
    std::string_view* const option = EqualsIgnoreCase(args[i], "INDENT")    ? &layout->indent
                                     : EqualsIgnoreCase(args[i], "NEWLINE") ? &layout->newline
                                     : EqualsIgnoreCase(args[i], "SPACE")   ? &layout->space
                                                                            : nullptr;
    if (option != nullptr) {
      if (++i == args.size()) return Status(Code::kSyntax);
      *option = args[i];
    } else if (EqualsIgnoreCase(args[i], "FORMAT") && work->rules().has_format_option) {
      RETURN_IF_ERROR(CheckFormat(++i < args.size() ? args[i] : ""));
    } else if (!EqualsIgnoreCase(args[i], "NOESCAPE")) {
      paths->push_back(args[i]);
    }
  }
  return Status::Ok();
}

// How a command that replies for each match treats the cases without a result.
struct Query {
  enum Absent : uint8_t { kError, kNullIfLegacy, kNull };

  std::optional<Kind> kind = {};  // of the matches that have a result
  Absent missing_key = kError;
  Absent missing_path = kError;  // for a legacy path
};

Status Answer(ReadContext& ctx, std::string_view key, std::string_view path_text,
              const Query& query, resp::Writer& reply,
              const std::function<void(const Value&)>& write) {
  Work work(ctx);
  const Result<Path> path = Path::Parse(path_text, &work);
  if (!path.ok()) return path.status();
  const auto absent = [&](Query::Absent how, Status error) {
    if (how == Query::kError || (how == Query::kNullIfLegacy && !path->legacy)) return error;
    reply.Null();
    return Status::Ok();
  };
  const std::optional<types::Record> record = types::Find(ctx.view(), ctx.db(), key);
  if (!record) return absent(query.missing_key, MissingKey());
  if (record->header().type != kJsonType) return OtherType();

  const size_t position = path->legacy ? 0 : reply.Position();
  size_t matches = 0;
  Status status;
  ForEachMatch(*path, Document(ctx.view(), record->payload(), &work).root(),
               [&](const Value& match) {
                 ++matches;
                 // The writer does not charge integers.
                 if (ctx.Has(engine::kFullBudget)) MemoryBudget::Hold(kMatchReplyBytes);
                 if (!query.kind || match.kind() == *query.kind) {
                   write(match);
                 } else if (path->legacy) {
                   status = Error("WRONGTYPE the JSON value at this path has type " +
                                  std::string(KindName(match.kind())) + ", not " +
                                  std::string(KindName(*query.kind)));
                 } else {
                   reply.Null();
                 }
                 return !path->legacy;
               });
  if (!path->legacy) reply.ArrayAt(position, matches);
  return path->legacy && matches == 0 ? absent(query.missing_path, MissingPath()) : status;
}

Status AnswerAtPath(ReadContext& ctx, Args args, const Query& query, resp::Writer& reply,
                    const std::function<void(const Value&)>& write) {
  if (args.size() > 3) return Status(Code::kSyntax);
  return Answer(ctx, args[1], PathArgument(args, 2), query, reply, write);
}

Status AnswerSize(ReadContext& ctx, Args args, const Query& query, resp::Writer& reply) {
  return AnswerAtPath(ctx, args, query, reply, [&reply](const Value& match) {
    reply.Integer(static_cast<int64_t>(match.Size()));
  });
}

void WriteBulk(std::string_view bytes, Work* work, resp::Writer& reply) {
  work->Charge(Work::kMatchSteps);
  RequireReplyBytes(reply.out()->size() + bytes.size());
  reply.Bulk(bytes);
}

void WriteAsResp(const Value& value, resp::Writer& reply) {
  value.work()->Charge(Work::kValueSteps);
  switch (value.kind()) {
    case Kind::kNull:
      return reply.Null();
    case Kind::kBoolean:
      return reply.SimpleString(value.text());
    case Kind::kInteger:
      return WriteInteger(value.text(), reply);
    case Kind::kDouble:
      return reply.DoubleDigits(value.text());
    case Kind::kString:
      return WriteBulk(value.String(), value.work(), reply);
    case Kind::kArray:
    case Kind::kObject:
      break;
  }
  const bool is_object = value.kind() == Kind::kObject;
  reply.Array(1 + value.Size() * (is_object ? 2 : 1));
  reply.SimpleString(is_object ? "{" : "[");
  for (Children child(value); child.Next();) {
    if (is_object) WriteBulk(Unescape(child.name()), value.work(), reply);
    WriteAsResp(child.value(), reply);
  }
}

int64_t IndexOf(const Value& array, std::string_view text, int64_t start, int64_t stop) {
  const auto size = static_cast<int64_t>(array.Size());
  const Value wanted(text, array.work());
  if (stop <= 0) stop += size;
  Children child(array);
  for (int64_t i = start < 0 ? std::max<int64_t>(start + size, 0) : start;
       i < stop && child.MoveTo(i); ++i) {
    if (Equal(child.value(), wanted)) return i;
  }
  return -1;
}

}  // namespace

Status CheckFormat(std::string_view format) {
  if (EqualsIgnoreCase(format, "STRING") || EqualsIgnoreCase(format, "STRINGS"))
    return Status::Ok();
  return Error("ERR FORMAT must be STRING or STRINGS; EXPAND and EXPAND1 are not supported");
}

void WriteInteger(std::string_view text, resp::Writer& reply) {
  int64_t value = 0;
  if (ParseInt64(text, &value)) {
    reply.Integer(value);
  } else {
    reply.BigNumber(text);
  }
}

Status Get(ReadContext& ctx, Args args, resp::Writer& reply) {
  Layout layout;
  std::vector<std::string_view> paths;
  Work work(ctx);
  RETURN_IF_ERROR(ReadGetArguments(args, &work, &layout, &paths));
  const std::optional<types::Record> record = types::Find(ctx.view(), ctx.db(), args[1]);
  if (!record) {
    reply.Null();
    return Status::Ok();
  }
  if (record->header().type != kJsonType) return OtherType();
  const Document document(ctx.view(), record->payload(), &work);
  std::string text;
  if (paths.size() > 1) {
    RETURN_IF_ERROR(AppendKeyedMatches(paths, document.root(), &text));
  } else if (paths.empty() && layout.compact() && !document.root().split()) {
    reply.Bulk(document.root().text());
    return Status::Ok();
  } else {
    const Result<Path> path = Path::Parse(PathArgument(paths, 0), &work);
    if (!path.ok()) return path.status();
    if (!AppendMatches(*path, !path->legacy, document.root(), &text)) return MissingPath();
  }
  if (!layout.compact()) text = LayOut(text, layout, &work);
  reply.Bulk(text);
  return Status::Ok();
}

Status MGet(ReadContext& ctx, Args args, resp::Writer& reply) {
  Work work(ctx);
  const Result<Path> path = Path::Parse(args.back(), &work);
  if (!path.ok()) return path.status();
  reply.Array(args.size() - 2);
  for (const std::string_view key : args.subspan(1, args.size() - 2)) {
    const std::optional<types::Record> record = types::Find(ctx.view(), ctx.db(), key);
    std::string text;
    const bool found = record && record->header().type == kJsonType &&
                       AppendMatches(*path, !path->legacy,
                                     Document(ctx.view(), record->payload(), &work).root(), &text);
    if (found) {
      WriteBulk(text, &work, reply);
    } else {
      reply.Null();
    }
  }
  return Status::Ok();
}

Status TypeOfMatches(ReadContext& ctx, Args args, resp::Writer& reply) {
  if (reply.protocol() >= 3) reply.Array(1);
  return AnswerAtPath(ctx, args, {std::nullopt, Query::kNull, Query::kNull}, reply,
                      [&reply](const Value& match) { reply.Bulk(KindName(match.kind())); });
}

Status StrLen(ReadContext& ctx, Args args, resp::Writer& reply) {
  return AnswerSize(ctx, args, {Kind::kString, Query::kNullIfLegacy}, reply);
}

Status ArrLen(ReadContext& ctx, Args args, resp::Writer& reply) {
  return AnswerSize(ctx, args, {Kind::kArray, Query::kNullIfLegacy}, reply);
}

Status ObjLen(ReadContext& ctx, Args args, resp::Writer& reply) {
  return AnswerSize(ctx, args, {Kind::kObject, Query::kNullIfLegacy, Query::kNull}, reply);
}

Status ObjKeys(ReadContext& ctx, Args args, resp::Writer& reply) {
  return AnswerAtPath(ctx, args, {Kind::kObject, Query::kNullIfLegacy, Query::kNull}, reply,
                      [&reply](const Value& object) {
                        reply.Array(object.Size());
                        for (Children child(object); child.Next();) {
                          WriteBulk(Unescape(child.name()), object.work(), reply);
                        }
                      });
}

Status ArrIndex(ReadContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() > 6) return Status(Code::kSyntax);
  Work parsing(ctx);
  const Result<Text> wanted = ParseText(args[3], &parsing);
  if (!wanted.ok()) return wanted.status();
  const Result<int64_t> start = commands::ParseInteger(args.size() > 4 ? args[4] : "0");
  const Result<int64_t> stop = commands::ParseInteger(args.size() > 5 ? args[5] : "0");
  if (!start.ok() || !stop.ok()) return Status(Code::kNotInteger);
  return Answer(ctx, args[1], args[2], {Kind::kArray}, reply, [&](const Value& array) {
    reply.Integer(IndexOf(array, wanted->canonical, *start, *stop));
  });
}

Status Resp(ReadContext& ctx, Args args, resp::Writer& reply) {
  return AnswerAtPath(ctx, args, {std::nullopt, Query::kNull}, reply, [&](const Value& match) {
    if (ctx.Has(engine::kFullBudget))
      MemoryBudget::Hold(2 * MemoryBudget::kReplyCopies * match.TextBytes());
    WriteAsResp(match, reply);
  });
}

Status DebugMemory(ReadContext& ctx, Args args, resp::Writer& reply) {
  return AnswerAtPath(ctx, args.subspan(1), {}, reply, [&reply](const Value& match) {
    reply.Integer(static_cast<int64_t>(match.TextBytes()));
  });
}

}  // namespace metastore::json

// The JSON commands that replace or delete values of any kind.
#include <map>
#include <set>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "engine/core/save_point.h"
#include "features/json/edit.h"
#include "features/json/handlers.h"
#include "features/json/matches.h"
#include "features/json/number.h"

namespace metastore::json {
namespace {

struct SetOptions {
  bool may_add = true;
  bool may_replace = true;
  const FloatFormat* format = nullptr;
};

Result<SetOptions> ReadSetOptions(Args args) {
  SetOptions options;
  for (size_t i = 4; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "NX") && options.may_add) {
      options.may_replace = false;
    } else if (EqualsIgnoreCase(args[i], "XX") && options.may_replace) {
      options.may_add = false;
    } else if (EqualsIgnoreCase(args[i], "FPHA") && ++i < args.size()) {
      options.format = FindFloatFormat(args[i]);
      if (options.format == nullptr) return Error("ERR FPHA must be BF16, FP16, FP32 or FP64");
    } else {
      return Status(Code::kSyntax);
    }
  }
  return options;
}

// For a path without a match: creates the document, or the member that the path ends in. False if
// there is no object to add it to.
Result<bool> Add(Edit& edit, const Text& text) {
  WritableDocument& document = edit.document();
  const Path& path = edit.path();
  if (!document.exists()) {
    if (!path.IsRoot()) return Error("ERR new objects must be created at the root");
    document.Reset(text.canonical);
    return true;
  }
  if (!path.IsSingular() && edit.rules().refuses_wildcard_additions) {
    return Error(
        "ERR the path has no match, and only a path of single names and indexes can add one");
  }
  if (!path.IsSingular() || !document.Seek(LocationOf(path, path.segments.size() - 1))) {
    return false;
  }
  const Selector& last = path.segments.back().selectors[0];
  const Kind parent = document.value().kind();
  if (last.type == Selector::kIndex && parent == Kind::kArray) {
    return Error("ERR array index out of range");
  }
  if (last.type != Selector::kName || parent != Kind::kObject) return false;
  document.RequireDepth(1 + text.depth);
  document.AddMember(last.name, text.canonical);
  return true;
}

// Returns whether anything was set.
Result<bool> SetMatches(Edit& edit, const Text& text, const SetOptions& options) {
  WritableDocument& document = edit.document();
  if (!edit.path().IsSingular()) edit.work()->KnownRules(&Rules::has_unknown_updates);
  bool found = false;
  if (document.exists()) {
    RETURN_IF_ERROR(edit.ChangeMatches(Edit::Nested::kSkip, [&](const Location&, size_t) {
      found = true;
      if (!options.may_replace) return Status::Ok();
      document.RequireDepth(text.depth);
      document.Replace(text.canonical);
      return Status::Ok();
    }));
  }
  if (found) return options.may_replace;
  const bool lacks_root = !document.exists() && !edit.path().IsRoot();
  if (!options.may_add && (!lacks_root || edit.rules().xx_accepts_missing_key)) return false;
  return Add(edit, text);
}

// By the position of a key among the arguments of MSET: the matches of its path before any write.
// Only a repeated key can have changed by its turn, so the others are left out, as are the paths
// that write the root or add a member.
using EarlyMatches = std::map<size_t, std::vector<Location>>;

Status ResolveRepeatedKeys(WriteContext& ctx, Args args, Work* work, EarlyMatches* early) {
  std::set<std::string_view> seen;
  for (size_t i = 1; i < args.size(); i += 3) {
    MemoryBudget::HoldElement(0);
    if (seen.insert(args[i]).second) continue;
    work->KnownRules();
    Edit edit(ctx, args[i], work);
    RETURN_IF_ERROR(edit.Open(args[i + 1]));
    if (edit.path().IsRoot()) continue;
    std::vector<Location> matches;
    if (edit.document().exists()) matches = Locate(edit.path(), edit.document().root());
    if (matches.empty()) {
      // A trial, which is never saved.
      const Result<bool> adds = Add(edit, {"0"});
      RETURN_IF_ERROR(adds.status());
      if (*adds) continue;
    }
    (*early)[i] = std::move(matches);
  }
  return Status::Ok();
}

Result<bool> SetLocations(Edit& edit, const std::vector<Location>& locations, const Text& text) {
  bool found = false;
  RETURN_IF_ERROR(
      edit.ChangeLocations(locations, Edit::Nested::kSkip, [&](const Location&, size_t) {
        found = true;
        edit.document().RequireDepth(text.depth);
        edit.document().Replace(text.canonical);
        return Status::Ok();
      }));
  return found;
}

// What a merge patch makes of a value that is not an object (RFC 7396).
void AppendWithoutNulls(const Value& patch, std::string* text) {
  if (patch.kind() != Kind::kObject) return patch.AppendText(text);
  *text += '{';
  for (Children member(patch); member.Next();) {
    if (member.value().kind() == Kind::kNull) continue;
    text->append(text->back() == '{' ? "\"" : ",\"").append(member.name()).append("\":");
    AppendWithoutNulls(member.value(), text);
  }
  *text += '}';
}

std::string WithoutNulls(const Value& patch) {
  std::string text;
  AppendWithoutNulls(patch, &text);
  return text;
}

// The value at *location is selected.
void MergeInto(WritableDocument& document, Location* location, const Value& patch) {
  if (patch.kind() == Kind::kNull && location->bytes() > 0) return document.Remove();
  if (patch.kind() != Kind::kObject || document.value().kind() != Kind::kObject) {
    return document.Replace(WithoutNulls(patch));
  }
  const size_t bytes = location->bytes();
  for (Children member(patch); member.Next();) {
    location->PushName(member.name());
    const bool exists = document.Seek(*location);
    if (exists) MergeInto(document, location, member.value());
    location->Truncate(bytes);
    if (exists || member.value().kind() == Kind::kNull) continue;
    CHECK(document.Seek(*location));
    document.AddMember(member.name(), WithoutNulls(member.value()));
  }
}

bool IsEmptyContainer(const Value& value) {
  return IsContainer(value.kind()) && value.TextBytes() == 2;
}

Status ReplyWhetherSet(Edit& edit, const Result<bool>& set, std::string_view event,
                       resp::Writer& reply) {
  if (!set.ok()) return set.status();
  if (*set) {
    reply.Ok();
  } else {
    reply.Null();
  }
  if (*set) edit.Save(event);
  return Status::Ok();
}

}  // namespace

Status Set(WriteContext& ctx, Args args, resp::Writer& reply) {
  const Result<SetOptions> options = ReadSetOptions(args);
  if (!options.ok()) return options.status();
  Work work(ctx);
  Result<Text> text = ParseText(args[3], &work);
  if (!text.ok()) return text.status();
  if (options->format != nullptr) {
    Result<std::string> rounded = RoundFloatArrays(text->canonical, *options->format, &work);
    if (!rounded.ok()) return rounded.status();
    text->canonical = std::move(*rounded);
  }
  Edit edit(ctx, args[1], &work);
  RETURN_IF_ERROR(edit.Open(args[2]));
  return ReplyWhetherSet(edit, SetMatches(edit, *text, *options), "json.set", reply);
}

Status MSet(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() % 3 != 1) return commands::errors::WrongArity("json.mset");
  Work work(ctx);
  engine::SavePoint all_or_nothing(&ctx.txn());
  EarlyMatches early;
  if (work.rules().mset_resolves_first)
    RETURN_IF_ERROR(ResolveRepeatedKeys(ctx, args, &work, &early));
  for (size_t i = 1; i < args.size(); i += 3) {
    const Result<Text> text = ParseText(args[i + 2], &work);
    if (!text.ok()) return text.status();
    Edit edit(ctx, args[i], &work);
    RETURN_IF_ERROR(edit.Open(args[i + 1]));
    const Result<bool> set =
        early.contains(i) ? SetLocations(edit, early[i], *text) : SetMatches(edit, *text, {});
    if (!set.ok()) return set.status();
    if (*set) edit.Save("json.mset");
  }
  all_or_nothing.Keep();
  reply.Ok();
  return Status::Ok();
}

Status Merge(WriteContext& ctx, Args args, resp::Writer& reply) {
  Work work(ctx);
  const Result<Text> text = ParseText(args[3], &work);
  if (!text.ok()) return text.status();
  const Value patch(text->canonical, &work);
  Edit edit(ctx, args[1], &work);
  RETURN_IF_ERROR(edit.Open(args[2]));
  WritableDocument& document = edit.document();
  bool found = false;
  if (document.exists()) {
    RETURN_IF_ERROR(edit.ChangeMatches(Edit::Nested::kSkip, [&](const Location& match, size_t) {
      found = true;
      document.RequireDepth(text->depth);
      Location location = match;
      const bool stores_null = patch.kind() == Kind::kNull && work.KnownRules().merge_stores_nulls;
      if (stores_null) {
        document.Replace("null");
      } else {
        MergeInto(document, &location, patch);
      }
      return Status::Ok();
    }));
  }
  if (found) return ReplyWhetherSet(edit, true, "json.merge", reply);
  if (text->canonical.find("null") != std::string::npos) work.KnownRules();
  if (work.rules().merge_stores_nulls)
    return ReplyWhetherSet(edit, Add(edit, *text), "json.merge", reply);
  if (patch.kind() == Kind::kNull && document.exists()) {
    reply.Ok();
    return Status::Ok();
  }
  return ReplyWhetherSet(edit, Add(edit, {WithoutNulls(patch), text->depth}), "json.merge", reply);
}

Status Del(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() > 3) return Status(Code::kSyntax);
  Work work(ctx);
  Edit edit(ctx, args[1], &work);
  RETURN_IF_ERROR(edit.Open(PathArgument(args, 2)));
  WritableDocument& document = edit.document();
  int64_t deleted = 0;
  if (document.exists()) {
    RETURN_IF_ERROR(edit.ChangeMatches(Edit::Nested::kSkip, [&](const Location&, size_t) {
      ++deleted;
      if (!edit.path().IsRoot()) document.Remove();
      return Status::Ok();
    }));
  }
  reply.Integer(deleted);
  if (deleted == 0) return Status::Ok();
  const bool deletes_key = edit.path().IsRoot() || (!work.rules().keeps_emptied_documents &&
                                                    IsEmptyContainer(document.root()));
  if (deletes_key) {
    edit.DeleteKey("json.del");
  } else {
    edit.Save("json.del");
  }
  return Status::Ok();
}

Status Clear(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() > 3) return Status(Code::kSyntax);
  Work work(ctx);
  Edit edit(ctx, args[1], &work);
  RETURN_IF_ERROR(edit.Open(PathArgument(args, 2)));
  WritableDocument& document = edit.document();
  if (!document.exists()) return MissingKey();
  int64_t cleared = 0;
  RETURN_IF_ERROR(edit.ChangeMatches(Edit::Nested::kSkip, [&](const Location&, size_t) {
    const Value& value = document.value();
    const Kind kind = value.kind();
    if (IsNumber(kind) ? value.Number() != 0 : IsContainer(kind) && !IsEmptyContainer(value)) {
      ++cleared;
      document.Replace(IsNumber(kind) ? "0" : kind == Kind::kArray ? "[]" : "{}");
    } else if (work.rules().clears_scalars && (kind == Kind::kString || kind == Kind::kBoolean)) {
      ++cleared;
      document.Replace(kind == Kind::kString ? "\"\"" : "false");
    }
    return Status::Ok();
  }));
  reply.Integer(cleared);
  if (cleared > 0) edit.Save("json.clear");
  return Status::Ok();
}

}  // namespace metastore::json

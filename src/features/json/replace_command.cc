#include "features/json/replace_command.h"

#include <optional>

#include "base/parse.h"
#include "commands/core/expire_time.h"
#include "commands/core/notify.h"
#include "features/json/document.h"
#include "resp/writer.h"

namespace metastore::json {
namespace {

struct ReplaceOptions {
  std::optional<bool> must_exist;
  std::optional<int64_t> deadline_ms;
};

Result<ReplaceOptions> ParseReplaceOptions(const engine::View& view, commands::Args words) {
  ReplaceOptions options;
  for (size_t i = 0; i < words.size(); ++i) {
    const bool is_xx = EqualsIgnoreCase(words[i], "XX");
    if ((is_xx || EqualsIgnoreCase(words[i], "NX")) && !options.must_exist.has_value()) {
      options.must_exist = is_xx;
      continue;
    }
    const std::optional<commands::ExpireUnit> unit = commands::ExpireUnitOf(words[i]);
    if (!unit || unit->absolute || options.deadline_ms || ++i == words.size()) {
      return Status(Code::kSyntax);
    }
    const Result<int64_t> deadline_ms =
        commands::PositiveDeadline(words[i], *unit, view, "json.replace");
    RETURN_IF_ERROR(deadline_ms.status());
    options.deadline_ms = *deadline_ms;
  }
  return options;
}

}  // namespace

Status ReplaceDocument(commands::WriteContext& ctx, commands::Args args, resp::Writer& reply) {
  const std::string_view key = args[1];
  const Result<ReplaceOptions> options = ParseReplaceOptions(ctx.txn(), args.subspan(3));
  RETURN_IF_ERROR(options.status());
  Work work(ctx);
  const Result<Text> text = ParseText(args[2], &work);
  RETURN_IF_ERROR(text.status());
  if (options->must_exist.has_value() &&
      *options->must_exist != types::Exists(ctx.txn(), ctx.db(), key)) {
    reply.Null();
    return Status::Ok();
  }
  RETURN_IF_ERROR(StoreDocument(ctx.txn(), ctx.db(), key, *text, options->deadline_ms, &work));
  commands::Notify(ctx, engine::kNotifyModule, "json.set", key);
  if (options->deadline_ms) commands::Notify(ctx, engine::kNotifyGeneric, "expire", key);
  reply.Ok();
  return Status::Ok();
}

}  // namespace metastore::json

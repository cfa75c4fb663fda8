#include "net/http_keys_api.h"

#include <algorithm>

#include "commands/core/errors.h"
#include "engine/core/system_keys.h"
#include "machine/feature_spec.h"
#include "net/http_access.h"
#include "resp/writer.h"
#include "types/core/module_type.h"
#include "types/core/revision.h"
#include "types/string_value.h"

namespace metastore::net {
namespace {

constexpr char kOpenApi[] = {
#include "net/keys/openapi.json.inc"
};

}  // namespace

HttpResponse OpenApiResponse() { return HttpResponse::Json(kOpenApi); }

KeyStamp KeyStamp::Of(const engine::View& view, int db, std::string_view key) {
  return {types::VersionOf(view, db, key), types::DatabaseRevision(view, db)};
}

std::string GetReplyOn(const engine::View& view, int db, std::string_view key) {
  std::string reply;
  resp::Writer writer(&reply, 2);
  Result<types::String> value = types::String::Find(view, db, key);
  if (value.ok()) {
    writer.Bulk(value->Read());
  } else if (value.code() == Code::kNotFound) {
    writer.Null();
  } else {
    commands::WriteError(value.status(), writer);
  }
  return reply;
}

std::optional<std::string> DocumentReplyOn(const engine::View& view, int db, std::string_view key) {
  const std::optional<types::Record> record = types::Peek(view, db, key);
  const types::ModuleType* type = record ? types::FindModuleType(record->header().type) : nullptr;
  const std::optional<std::string> text = type ? type->AsJson(view, *record) : std::nullopt;
  if (!text) return std::nullopt;
  std::string reply;
  resp::Writer(&reply, 2).Bulk(*text);
  return reply;
}

void AddKeyHeaders(const engine::View& view, int db, std::string_view key,
                   const EventIdFormat& event_id, HttpResponse* response) {
  if (const auto last_id = EventSource::Get().last_id(view); last_id && db == 0) {
    response->AddHeader("MetaStore-Event-ID", event_id(*last_id));
  }
  const std::optional<types::Record> record = types::Find(view, db, key);
  if (!record) return;
  if (engine::ReadEntrySettings(view).machine_version >= engine::kCoordination) {
    response->AddHeader("MetaStore-Revision", std::to_string(types::RevisionOf(view, db, key)));
  }
  if (const std::optional<int64_t> deadline_ms = record->header().deadline_ms) {
    const int64_t ttl_ms = std::max<int64_t>(0, *deadline_ms - view.now_ms());
    response->AddHeader("MetaStore-TTL-Ms", std::to_string(ttl_ms));
  }
}

std::optional<HttpResponse> CheckWatchPermission(const commands::User& user,
                                                 const WatchRequest& watch) {
  if (watch.is_prefix) return CheckPermission(user, {"scan", "0"});
  return CheckPermission(user, {"get", watch.key});
}

const EventSource& EventSource::Get() {
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->events != nullptr) return *spec->events;
  }
  static constexpr EventSource kNone = {
      [](const engine::View&) { return std::optional<types::StreamId>(); },
      [](const engine::View&, std::optional<types::StreamId>, WatchRequest*) {
        return HttpResponse::Text(409, kNoStreamError);
      }};
  return kNone;
}

}  // namespace metastore::net

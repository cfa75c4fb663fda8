#include "net/http_keys_api.h"

#include <algorithm>

#include "commands/core/errors.h"
#include "engine/core/system_keys.h"
#include "json/document.h"
#include "machine/changes/change.h"
#include "machine/changes/stream_settings.h"
#include "net/http_access.h"
#include "resp/writer.h"
#include "types/core/revision.h"
#include "types/string_value.h"

namespace metastore::net {
namespace {

constexpr char kOpenApi[] = {
#include "net/keys/openapi.json.inc"
};

}  // namespace

HttpResponse OpenApiResponse() { return HttpResponse::Json(kOpenApi); }

KeyStamp KeyStamp::Of(const engine::View& view, std::string_view key) {
  return {types::VersionOf(view, 0, key), types::DatabaseRevision(view, 0)};
}

std::string GetReplyOn(const engine::View& view, std::string_view key) {
  std::string reply;
  resp::Writer writer(&reply, 2);
  Result<types::String> value = types::String::Find(view, 0, key);
  if (value.ok()) {
    writer.Bulk(value->Read());
  } else if (value.code() == Code::kNotFound) {
    writer.Null();
  } else {
    commands::WriteError(value.status(), writer);
  }
  return reply;
}

std::optional<std::string> DocumentReplyOn(const engine::View& view, std::string_view key) {
  const std::optional<types::Record> record = types::Peek(view, 0, key);
  if (!record || record->header().type != json::kJsonType) return std::nullopt;
  std::string reply;
  resp::Writer(&reply, 2).Bulk(json::DocumentText(view, record->payload()));
  return reply;
}

void AddKeyHeaders(const engine::View& view, std::string_view key, const EventIdFormat& event_id,
                   HttpResponse* response) {
  if (const auto stream = changes::FindStream(view)) {
    response->AddHeader("MetaStore-Event-ID", event_id(stream->info().last_id));
  }
  const std::optional<types::Record> record = types::Find(view, 0, key);
  if (!record) return;
  if (engine::ReadEntrySettings(view).machine_version >= engine::kCoordination) {
    response->AddHeader("MetaStore-Revision", std::to_string(types::RevisionOf(view, 0, key)));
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

std::optional<HttpResponse> CheckWatchCoverage(const engine::View& view,
                                               const WatchRequest& watch) {
  if (!changes::FindStream(view)) return HttpResponse::Text(409, kNoStreamError);
  const auto settings = changes::StreamSettings::Read(view);
  if (!watch.is_prefix && watch.key == settings.key) {
    return HttpResponse::Text(409, "the change stream does not record itself; use XREAD");
  }
  if (watch.is_prefix ? settings.CoversPrefix(watch.key) : settings.Covers(watch.key)) return {};
  return HttpResponse::Text(
      409, "the change stream does not record all of these keys; extend change-stream-keys");
}

HttpResponse EventStreamHead() {
  HttpResponse response;
  response.content_type = kEventStreamType;
  response.AddHeader("X-Accel-Buffering", "no");
  return response;
}

HttpResponse OpenWatch(const engine::View& view, std::optional<types::StreamId> after,
                       WatchRequest* watch) {
  if (std::optional<HttpResponse> refusal = CheckWatchCoverage(view, *watch)) return *refusal;
  const std::optional<types::Stream> stream = changes::FindStream(view);
  watch->after = after.value_or(stream->info().last_id);
  types::StreamId trial = watch->after;
  const auto stop = [](types::StreamId, const changes::Change&) { return false; };
  if (changes::ReadChanges(*stream, &trial, stop) == changes::ReadEnd::kGap) {
    return HttpResponse::Text(410, kMissedChangesError);
  }
  return EventStreamHead();
}

}  // namespace metastore::net

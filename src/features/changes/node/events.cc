#include "features/changes/node/events.h"

#include <fmt/core.h>

#include "features/changes/stream_settings.h"
#include "net/keys/json.h"

namespace metastore::net {

std::string FormatEvent(std::string_view id, const changes::Change& change,
                        std::optional<shards::ShardId> shard) {
  JsonObject json;
  json.AddText("event", change.event);
  if (!change.is_of_database()) AddKey(change.key, &json);
  if (change.is_of_database() && shard) json.AddNumber("shard", *shard);
  json.AddNumber("revision", change.revision);
  if (!change.type.empty()) json.AddText("type", change.type);
  if (change.expires_at_ms) json.AddNumber("expires_at_ms", *change.expires_at_ms);
  if (change.value) json.AddBytes("value", *change.value);
  return fmt::format("id: {}\nevent: {}\ndata: {}\n\n", id, change.event, json.Finish());
}

std::string FormatPosition(std::string_view id) { return fmt::format("id: {}\n\n", id); }

std::string FormatError(std::string_view error, std::string_view why) {
  JsonObject json;
  json.AddText("error", error);
  json.AddText("message", why);
  return fmt::format("event: error\ndata: {}\n\n", json.Finish());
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

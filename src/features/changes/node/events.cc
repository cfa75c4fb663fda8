#include "features/changes/node/events.h"

#include <fmt/format.h>

#include "features/changes/stream_settings.h"
#include "net/keys/json.h"

namespace metastore::changes {

std::string FormatEvent(std::string_view id, const Change& change,
                        std::optional<shards::ShardId> shard) {
  JsonObject json;
  json.AddText("event", change.event);
  if (!change.is_of_database()) net::AddKey(change.key, &json);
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

std::optional<net::HttpResponse> CheckWatchCoverage(const engine::View& view,
                                                    const net::WatchRequest& watch) {
  if (!FindStream(view)) return net::HttpResponse::Text(409, net::kNoStreamError);
  const auto settings = StreamSettings::Read(view);
  if (!watch.is_prefix && watch.key == settings.key) {
    return net::HttpResponse::Text(409, "the change stream does not record itself; use XREAD");
  }
  if (watch.is_prefix ? settings.CoversPrefix(watch.key) : settings.Covers(watch.key)) return {};
  return net::HttpResponse::Text(
      409, "the change stream does not record all of these keys; extend change-stream-keys");
}

net::HttpResponse EventStreamHead() {
  net::HttpResponse response;
  response.content_type = net::kEventStreamType;
  response.AddHeader("X-Accel-Buffering", "no");
  return response;
}

net::HttpResponse OpenWatch(const engine::View& view, std::optional<types::StreamId> after,
                            net::WatchRequest* watch) {
  if (std::optional<net::HttpResponse> refusal = CheckWatchCoverage(view, *watch)) return *refusal;
  const std::optional<types::Stream> stream = FindStream(view);
  watch->after = after.value_or(stream->info().last_id);
  types::StreamId trial = watch->after;
  const auto stop = [](types::StreamId, const Change&) { return false; };
  if (ReadChanges(*stream, &trial, stop) == ReadEnd::kGap) {
    return net::HttpResponse::Text(410, kMissedChangesError);
  }
  return EventStreamHead();
}

}  // namespace metastore::changes

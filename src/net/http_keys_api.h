// The responses that /-/keys adds to the plain key routes. Each is computed from one View, which
// the caller takes after a linearizable read, so data and event ID belong to the same moment.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/core/view.h"
#include "net/http_response.h"
#include "net/keys/listing.h"
#include "net/keys/watch.h"

namespace metastore::net {

HttpResponse OpenApiResponse();

// If two stamps are equal and have a version, the key did not change between their Views.
struct KeyStamp {
  static KeyStamp Of(const engine::View& view, int db, std::string_view key);
  friend bool operator==(const KeyStamp&, const KeyStamp&) = default;

  uint64_t version = 0;  // 0: the key does not exist
  uint64_t database_revision = 0;
};
// What GET would reply on this View.
std::string GetReplyOn(const engine::View& view, int db, std::string_view key);
// What JSON.GET would reply on this View, if the key holds a document.
std::optional<std::string> DocumentReplyOn(const engine::View& view, int db, std::string_view key);
// Adds the key's revision and TTL, and the event ID from which to watch it.
void AddKeyHeaders(const engine::View& view, int db, std::string_view key,
                   const EventIdFormat& event_id, HttpResponse* response);

// A 403 unless the user may read the key, or list keys.
std::optional<HttpResponse> CheckWatchPermission(const commands::User& user,
                                                 const WatchRequest& watch);

}  // namespace metastore::net

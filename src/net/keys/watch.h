// What the HTTP server knows of a watch, which sends the changes of keys as server-sent events. A
// feature supplies the events through an EventSource and an HttpExtension.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "net/http_response.h"
#include "server/node/users.h"
#include "types/stream.h"

namespace metastore::net {

inline constexpr std::string_view kNoStreamError =
    "watching needs the change stream; turn it on with CONFIG SET change-stream KEY";

struct WatchRequest {
  std::string key;
  bool is_prefix = false;
  types::StreamId after;
  std::string position = {};  // replaces `after` when the keys are in several Raft groups
};

class WatchConnection {
 public:
  virtual ~WatchConnection() = default;
  // These two may call HttpExtension::RemoveWatcher.
  virtual void SendEvents(std::string_view events) = 0;
  virtual void EndEvents(std::string_view last_event) = 0;
  virtual bool IsBackedUp() const = 0;
  // Checks the request's credentials and permissions again. Null if they no longer suffice.
  virtual server::UserRef Authorize(const WatchRequest& request) = 0;
};

// Any thread.
struct EventSource {
  // That of the feature which has one, or else a source without events.
  static const EventSource& Get();

  // Nullopt while no events are recorded.
  std::optional<types::StreamId> (*last_id)(const engine::View& view);
  // The head of the event stream, or a refusal. Sets watch->after, to the present without `after`.
  HttpResponse (*open)(const engine::View& view, std::optional<types::StreamId> after,
                       WatchRequest* watch);
};

}  // namespace metastore::net

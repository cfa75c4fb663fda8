// HTTP responses, and the statuses that stand for the errors of commands and membership changes.
// No header contains text from a client.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "resp/refusal.h"

namespace metastore::net {

inline constexpr std::string_view kEventStreamType = "text/event-stream";

struct HttpResponse {
  // The body is `line` and a newline, or empty.
  static HttpResponse Text(int status, std::string_view line = "");
  static HttpResponse Json(std::string json);
  // `line` is a RESP error without its leading "-".
  static HttpResponse OfCommandError(std::string_view line, resp::Cause cause = resp::Cause::kNone);
  static HttpResponse Of(const resp::Refusal& refusal);
  static HttpResponse OfMembershipChange(const Status& result);
  static HttpResponse MethodNotAllowed(std::string_view allowed, std::string_view why = "");

  // Replaces the text of an error by {"error": code, "message": text}, or {"error": text}.
  void ConvertErrorToJson(bool with_code = true);
  // Replaces a 503 by an event stream that ends after an `error` event. A browser's EventSource
  // reconnects when a stream ends, but gives up after any status other than 200.
  void ConvertErrorToEventStream();
  bool is_event_stream() const { return content_type == kEventStreamType; }

  void AddHeader(std::string_view name, std::string_view value);
  // Appends the status line, the headers and the empty line.
  void AppendHead(int64_t now_ms, std::string* out) const;

  int status = 200;
  std::string_view content_type = "text/plain; charset=utf-8";
  std::string error_code;  // of a command, such as CLUSTERDOWN
  std::string headers;
  std::string body;
  size_t body_offset = 0;  // lets a value be sent from within its RESP reply, without a copy
};

}  // namespace metastore::net

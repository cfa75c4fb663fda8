#include "net/http_response.h"

#include <event2/util.h>

#include <ctime>
#include <utility>

#include "base/parse.h"
#include "base/text/json.h"
#include "engine/core/cluster_settings.h"
#include "server/session/open_transactions.h"

namespace metastore::net {
namespace {

constexpr std::pair<int, std::string_view> kReasons[] = {
    {200, "OK"},
    {204, "No Content"},
    {302, "Found"},
    {304, "Not Modified"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {409, "Conflict"},
    {410, "Gone"},
    {412, "Precondition Failed"},
    {413, "Payload Too Large"},
    {417, "Expectation Failed"},
    {422, "Unprocessable Content"},
    {429, "Too Many Requests"},
    {501, "Not Implemented"},
    {503, "Service Unavailable"},
    {507, "Insufficient Storage"},
};

// Errors that are no refusals. The only EXECABORT that a conditional write can receive is that for
// a full disk.
constexpr std::pair<std::string_view, int> kErrorPrefixes[] = {
    {engine::kStreamKeyError, 409},
    {"NOAUTH", 401},
    {"EXECABORT", 507},
    {"WRONGTYPE", 409},
    {server::kTransactionTooLargeError, 413},
};

std::string_view ReasonOf(int status) {
  for (const auto& [known, reason] : kReasons) {
    if (known == status) return reason;
  }
  return "Internal Server Error";
}

int StatusOfError(std::string_view line, resp::Cause cause) {
  const resp::RefusalRow& row = resp::Refusal{cause}.row();
  if (cause != resp::Cause::kNone && line.starts_with(row.code())) return row.http_status;
  // The error is a stored one, a script's or another shard's, or it is no refusal.
  // A script's error may consist of a code alone.
  const std::string whole = std::string(line) + (line.find(' ') == line.npos ? " " : "");
  const resp::Refusal refusal = resp::Refusal::Parse(whole);
  if (refusal.cause != resp::Cause::kNone) return refusal.row().http_status;
  for (const auto& [prefix, code] : kErrorPrefixes) {
    if (line.starts_with(prefix)) return code;
  }
  const bool too_large = line.find("exceeds maximum allowed size") != std::string_view::npos;
  return too_large ? 413 : 500;
}

HttpResponse WithCode(int status, std::string_view line) {
  HttpResponse response = HttpResponse::Text(status, line);
  response.error_code = line.substr(0, line.find(' '));
  return response;
}

}  // namespace

HttpResponse HttpResponse::Text(int status, std::string_view line) {
  HttpResponse response;
  response.status = status;
  if (!line.empty()) response.body.append(line).push_back('\n');
  if (status == 401) response.AddHeader("WWW-Authenticate", "Basic realm=\"metaStore\"");
  return response;
}

HttpResponse HttpResponse::OfCommandError(std::string_view line, resp::Cause cause) {
  return WithCode(StatusOfError(line, cause), line);
}

HttpResponse HttpResponse::Of(const resp::Refusal& refusal) {
  return WithCode(refusal.row().http_status, refusal.Line());
}

HttpResponse HttpResponse::OfMembershipChange(const Status& result) {
  switch (result.code()) {
    case Code::kOk:
      return Text(204);
    case Code::kBusy:
      return Text(409, result.message());
    case Code::kInvalidArgument:
      return Text(400, result.message());
    case Code::kNotFound:
      return Text(404, result.message());
    default:
      return Text(503, result.message());
  }
}

HttpResponse HttpResponse::MethodNotAllowed(std::string_view allowed, std::string_view why) {
  HttpResponse response = Text(405, why);
  response.AddHeader("Allow", allowed);
  return response;
}

HttpResponse HttpResponse::Json(std::string json) {
  HttpResponse response;
  response.content_type = "application/json";
  response.body = std::move(json);
  response.body += '\n';
  return response;
}

void HttpResponse::ConvertErrorToJson(bool with_code) {
  if (content_type == "application/json") return;
  std::string code(error_code.empty() || error_code == "ERR" ? ReasonOf(status) : error_code);
  for (char& c : code) c = c == ' ' ? '_' : ToLowerAscii(c);
  if (body.ends_with('\n')) body.pop_back();
  JsonObject json;
  if (with_code) json.AddText("error", code);
  json.AddText(with_code ? "message" : "error", body.empty() ? ReasonOf(status) : body);
  content_type = "application/json";
  body = json.Finish() + '\n';
}

void HttpResponse::ConvertErrorToEventStream() {
  error_code.clear();
  ConvertErrorToJson();
  status = 200;
  content_type = kEventStreamType;
  // It has no ID, so the client keeps its position.
  body = "retry: 1000\nevent: error\ndata: " + body + '\n';
}

void HttpResponse::AddHeader(std::string_view name, std::string_view value) {
  headers.append(name).append(": ").append(value).append("\r\n");
}

void HttpResponse::AppendHead(int64_t now_ms, std::string* out) const {
  const std::time_t now_s = now_ms / 1000;
  std::tm utc = {};
  gmtime_r(&now_s, &utc);
  char date[64];
  evutil_date_rfc1123(date, sizeof date, &utc);
  out->append("HTTP/1.1 ").append(std::to_string(status)).append(" ").append(ReasonOf(status));
  out->append("\r\nDate: ").append(date).append("\r\nX-Content-Type-Options: nosniff\r\n");
  // A cached response would not be linearizable, and values can be secrets.
  out->append("Cache-Control: no-store\r\n");
  if (is_event_stream()) {
    out->append("Content-Type: ").append(content_type).append("\r\n");
  } else if (status != 204 && status != 304) {
    out->append("Content-Type: ").append(content_type).append("\r\nContent-Length: ");
    out->append(std::to_string(body.size() - body_offset)).append("\r\n");
  }
  out->append(headers).append("\r\n");
}

}  // namespace metastore::net

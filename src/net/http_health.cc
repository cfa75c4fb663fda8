#include "net/http_health.h"

#include <fmt/core.h>

#include <algorithm>

namespace metastore::net {
namespace {

// Alarms may quote a peer, whose text need not be UTF-8, so only printable ASCII is left unescaped.
std::string JsonString(std::string_view text) {
  std::string json = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') json += '\\';
    if (c >= ' ' && c < 0x7f) {
      json += c;
    } else {
      json += fmt::format("\\u{:04x}", static_cast<unsigned char>(c));
    }
  }
  return json + '"';
}

}  // namespace

bool FailsProbes(const replica::ReplicaInfo& info) {
  return std::ranges::any_of(info.alarms, &replica::Alarm::fails_probes);
}

HttpResponse HealthResponse(const replica::ReplicaInfo& info, bool read_succeeded) {
  std::string alarms;
  for (const replica::Alarm& alarm : info.alarms) {
    alarms += alarms.empty() ? R"(,"alarms":[)" : ",";
    alarms += fmt::format(R"({{"name":{},"message":{}}})", JsonString(alarm.name),
                          JsonString(alarm.message));
  }
  if (!alarms.empty()) alarms += ']';
  const bool healthy = read_succeeded && !FailsProbes(info);
  HttpResponse response = HttpResponse::Text(
      healthy ? 200 : 503,
      fmt::format(R"({{"status":"{}","id":{},"role":"{}","leader":{},"term":{},"applied":{}{}}})",
                  healthy ? "ok" : "unavailable", info.id, raft::RoleName(info.role), info.leader,
                  info.term, info.applied_index, alarms));
  response.content_type = "application/json";
  return response;
}

HttpResponse ReadyResponse(const replica::ReplicaInfo& info, bool read_succeeded) {
  if (FailsProbes(info)) return HttpResponse::Text(503, "not ready: an alarm is raised");
  if (read_succeeded) return HttpResponse::Text(200, "ready");
  return HttpResponse::Text(
      503, info.leader == raft::kNoNode ? "not ready: no leader" : "not ready: reads time out");
}

}  // namespace metastore::net

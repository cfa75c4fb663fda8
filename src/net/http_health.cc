#include "net/http_health.h"

#include <algorithm>

#include "base/text/json.h"
#include "replica/catch_up.h"

namespace metastore::net {
namespace {

// Alarms may quote a peer, whose text need not be UTF-8, so only printable ASCII is left unescaped.
std::string AlarmJson(const replica::Alarm& alarm) {
  JsonObject json(JsonStyle::kAscii);
  json.AddText("name", alarm.name);
  json.AddText("message", alarm.message);
  return json.Finish();
}

}  // namespace

bool FailsProbes(const replica::ReplicaInfo& info) {
  return std::ranges::any_of(info.alarms, &replica::Alarm::fails_probes);
}

HttpResponse HealthResponse(const replica::ReplicaInfo& info, bool read_succeeded) {
  const bool healthy = read_succeeded && !FailsProbes(info);
  JsonObject json;
  json.AddText("status", healthy ? "ok" : "unavailable");
  json.AddNumber("id", info.id);
  json.AddText("role", raft::RoleName(info.role));
  json.AddNumber("leader", info.leader);
  json.AddNumber("term", info.term);
  json.AddNumber("applied", info.applied_index);
  if (!read_succeeded && replica::IsCatchingUp(info)) json.AddText("reason", "catching_up");
  if (!info.alarms.empty()) json.AddJson("alarms", JsonArray(info.alarms, AlarmJson));
  HttpResponse response = HttpResponse::Text(healthy ? 200 : 503, json.Finish());
  response.content_type = "application/json";
  return response;
}

HttpResponse ReadyResponse(const replica::ReplicaInfo& info, bool read_succeeded) {
  if (FailsProbes(info)) return HttpResponse::Text(503, "not ready: an alarm is raised");
  if (read_succeeded) return HttpResponse::Text(200, "ready");
  if (replica::IsCatchingUp(info)) return HttpResponse::Text(503, "not ready: catching up");
  return HttpResponse::Text(
      503, info.leader == raft::kNoNode ? "not ready: no leader" : "not ready: reads time out");
}

HttpResponse LeaderResponse(const replica::ReplicaInfo& info, bool read_succeeded) {
  if (info.role != raft::Role::kLeader) return HttpResponse::Text(503, "not the leader");
  const HttpResponse ready = ReadyResponse(info, read_succeeded);
  return ready.status == 200 ? HttpResponse::Text(200, "leader") : ready;
}

}  // namespace metastore::net

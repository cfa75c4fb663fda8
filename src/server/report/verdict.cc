#include "server/report/verdict.h"

#include <algorithm>

namespace metastore::server {
namespace {

struct Effect {
  std::string_view alarm;
  std::string_view text;
};
// The gravest comes first.
constexpr Effect kEffects[] = {
    {"no_leader", "No leader"},
    {"storage_unavailable", "Unavailable"},
    {"state_damaged", "Unavailable"},
    {"apply_stuck", "Unavailable"},
    {"catching_up", "Catching up"},
    {"not_a_shard", "Serves no slots"},
    {"shard_detached", "Serves no slots"},
    {"awaits_slots", "Serves no slots"},
    {"clients_paused", "Reads and writes paused"},
    {"read_only", "Writes refused"},
    {"importing", "Writes refused"},
    {"disk_nearly_full", "Writes refused"},
    {"maxmemory_reached", "Writes refused"},
    {"writes_paused", "Writes paused"},
    {"commit_stuck", "Writes held"},
    {"writes_stalled", "Writes held"},
    {"script_running", "Writes held"},
    {"maxclients_reached", "Connections refused"},
    {"shard_move_stuck", "Some keys unavailable"},
    {"database_full", "Some writes refused"},
    {"once_tokens_full", "Some writes refused"},
    {"locks_full", "Some writes refused"},
    {"user_at_connection_limit", "Some logins refused"},
    {"user_at_rate", "Some users slowed"},
};

}  // namespace

ServiceVerdict VerdictOf(std::span<const replica::Alarm> alarms) {
  for (const Effect& effect : kEffects) {
    if (std::ranges::count(alarms, effect.alarm, &replica::Alarm::name) > 0)
      return {std::string(effect.text), /*serves=*/false};
  }
  if (alarms.empty()) return {"Healthy"};
  return {alarms.size() == 1 ? "1 alarm" : std::to_string(alarms.size()) + " alarms"};
}

std::string_view EffectOfAlarm(std::string_view name) {
  const Effect* effect = std::ranges::find(kEffects, name, &Effect::alarm);
  return effect == std::end(kEffects) ? "" : effect->text;
}

}  // namespace metastore::server

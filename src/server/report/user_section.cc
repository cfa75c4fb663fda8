// Each user's work on this node since its start, in INFO, the metrics and the status page.
#include <algorithm>
#include <array>
#include <cctype>
#include <string>
#include <vector>

#include "server/report/sections.h"

namespace metastore::server {
namespace {

struct Counter {
  Published<uint64_t> UserWork::*member;
  std::string_view field;
  std::string_view metric;
  std::string_view title;
  std::string_view help;
};
constexpr std::array<Counter, 8> kCounters = {{
    {&UserWork::commands, "commands", "user_commands_total", "Commands", "Commands by user."},
    {&UserWork::errors, "errors", "user_errors_total", "Errors", "Error replies by user."},
    {&UserWork::delays, "delays", "user_delays_total", "Delays", "Waits for user-max-rate."},
    {&UserWork::apply_ns, "apply_usec", "user_apply_seconds_total", "Apply (s)",
     "Time of a user's commands in the log."},
    {&UserWork::io_ns, "io_usec", "user_io_seconds_total", "I/O (s)",
     "Time of a user's reads and local commands."},
    {&UserWork::bytes_in, "bytes_in", "user_received_bytes_total", "In", "Requests by user."},
    {&UserWork::bytes_out, "bytes_out", "user_sent_bytes_total", "Out", "Replies by user."},
    {&UserWork::logged_bytes, "logged_bytes", "user_logged_bytes_total", "Logged",
     "Bytes that a user has added to the log."},
}};

struct UserTotals {
  std::string name;
  int64_t connections = 0;
  std::array<uint64_t, kCounters.size()> counts = {};
};

// A name may hold any bytes, and must stay text in a field of INFO and in a label.
std::string Escaped(std::string_view name) {
  if (name == UserAccounts::kOthers) return "(others)";
  std::string text;
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    const bool is_plain = (byte < 0x80 && std::isalnum(byte) != 0) ||
                          std::string_view("-._@").find(c) != std::string_view::npos;
    text += is_plain ? std::string(1, c) : fmt::format("%{:02X}", byte);
  }
  return text;
}

std::vector<UserTotals> SumUp(const UserAccounts& accounts, NamedLimits connections) {
  std::vector<UserTotals> users;
  accounts.Visit([&](const std::string& name, const UserAccounts::WorkOfLoops& loops) {
    UserTotals& user = users.emplace_back(UserTotals{Escaped(name), LimitOf(connections, name)});
    connections.erase(name);
    for (const auto& [loop, work] : loops) {
      for (size_t i = 0; i < kCounters.size(); ++i) user.counts[i] += work.*kCounters[i].member;
    }
  });
  for (UserTotals& user : users) {
    if (user.name != Escaped(UserAccounts::kOthers)) continue;
    for (const auto& [name, count] : connections) user.connections += count;
  }
  return users;
}

bool IsTime(const Counter& counter) { return counter.field.ends_with("usec"); }

uint64_t BusyNs(const UserTotals& user) {
  uint64_t ns = 0;
  for (size_t i = 0; i < kCounters.size(); ++i) ns += IsTime(kCounters[i]) ? user.counts[i] : 0;
  return ns;
}

void AddMetricsAndTable(std::vector<UserTotals> users, Report* out) {
  std::ranges::stable_sort(users, std::greater(), BusyNs);
  Table table = {"users", "Busiest users", {"User", "Connections"}};
  out->metrics.Type("user_connections", "gauge", "Redis connections by user.");
  for (const UserTotals& user : users) {
    out->metrics.Sample("user_connections", Label("user", user.name), user.connections);
    table.rows.push_back({{user.name, "code"}, {std::to_string(user.connections)}});
  }
  for (size_t i = 0; i < kCounters.size(); ++i) {
    const Counter& counter = kCounters[i];
    out->metrics.Type(counter.metric, "counter", counter.help);
    table.columns.emplace_back(counter.title);
    for (size_t row = 0; row < users.size(); ++row) {
      const uint64_t count = users[row].counts[i];
      const std::string value = IsTime(counter)
                                    ? fmt::format("{:.3f}", static_cast<double>(count) / 1e9)
                                    : std::to_string(count);
      out->metrics.Sample(counter.metric, Label("user", users[row].name), value);
      const bool is_size = counter.metric.ends_with("bytes_total");
      table.rows[row].push_back({IsTime(counter) ? value : is_size ? Bytes(count) : Count(count)});
    }
  }
  if (users.size() > 1) out->tables.push_back(std::move(table));
}

void AddConnectionAlarms(const NamedLimits& connections, const NamedLimits& limits, Report* out) {
  constexpr char kRemedy[] = "Shrink its pools or raise user-max-connections.";
  std::string near, full;
  for (const auto& [name, limit] : limits) {
    const int64_t used = LimitOf(connections, name);
    if (limit == 0 || used < limit - limit / 10) continue;
    (used >= limit ? full : near) +=
        fmt::format("User {} has {} of {} connections. ", Escaped(name), used, limit);
  }
  if (!full.empty()) out->alarms.push_back({"user_at_connection_limit", full + kRemedy});
  if (!near.empty()) out->alarms.push_back({"user_near_connection_limit", near + kRemedy});
}

void AddRateAlarm(Server& server, const NamedLimits& rates, Report* out) {
  // Half of the allowance in user_limits.cc, around which a user at its rate hovers.
  constexpr int64_t kAheadNs = 50'000'000;
  std::string held;
  for (const auto& [name, rate] : rates) {
    if (rate != 0 && server.accounts.PaceOf(name)->next_ns > server.clock().BootNs() + kAheadNs)
      held += fmt::format("User {} is held to {} commands per second. ", Escaped(name), rate);
  }
  if (!held.empty())
    out->alarms.push_back({"user_at_rate", held + "Raise user-max-rate if that is too few."});
}

}  // namespace

void UserStatsSection(const Source& s, Report* out) {
  const NamedLimits connections = s.server.accounts.connections();
  const std::vector<UserTotals> users = SumUp(s.server.accounts, connections);
  if (out->is_whole()) {
    AddMetricsAndTable(users, out);
    AddRateAlarm(s.server, s.server.settings()->rates_of_users, out);
    return AddConnectionAlarms(connections, s.server.settings()->connections_of_users, out);
  }
  for (const UserTotals& user : users) {
    std::string line = fmt::format("userstat_{}:connections={}", user.name, user.connections);
    for (size_t i = 0; i < kCounters.size(); ++i) {
      line += fmt::format(",{}={}", kCounters[i].field,
                          user.counts[i] / (IsTime(kCounters[i]) ? 1000 : 1));
    }
    out->Line(line);
  }
}

}  // namespace metastore::server

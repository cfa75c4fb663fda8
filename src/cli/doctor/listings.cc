#include "cli/doctor/listings.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <thread>
#include <utility>

#include "base/text/encodings.h"
#include "base/text/operator_text.h"
#include "client/client.h"

namespace metastore::doctor {
namespace {

constexpr size_t kMaxListedRows = 20;
constexpr size_t kMaxShownBytes = 120;
constexpr size_t kMaxListingReplyBytes = 64 << 20;

// The weight and the text of each row.
using WeightedRows = std::vector<std::pair<int64_t, std::string>>;

std::string MemberName(const Node& node) {
  return (node.shard ? fmt::format("shard {} ", *node.shard) : "") + "node " + node.id;
}

Result<resp::Value> CallMember(const Node& node, client::Client::ArgList command) {
  if (!node.error.empty()) return Status::IoError(node.error);
  auto connection = client::Client::Connect(node.endpoint, nullptr, kMaxListingReplyBytes);
  RETURN_IF_ERROR(connection.status());
  return (*connection)->Call(command);
}

std::optional<resp::Value> AskOrOmit(const Node& node, client::Client::ArgList command,
                                     Listing* listing) {
  Result<resp::Value> reply = CallMember(node, command);
  if (reply.ok()) return std::move(*reply);
  listing->omissions.push_back(MemberName(node) +
                               " is left out: " + PrintableAscii(reply.status().message()));
  return std::nullopt;
}

void AddHeaviest(std::string_view unit, std::string_view heading, WeightedRows rows,
                 Listing* listing) {
  std::ranges::sort(rows, std::greater());
  rows.resize(std::min(rows.size(), kMaxListedRows));
  if (!listing->lines.empty()) listing->lines.emplace_back();
  listing->lines.push_back(fmt::format("{:>12}  {}", unit, heading));
  for (const auto& [weight, text] : rows) {
    listing->lines.push_back(fmt::format("{:12}  {}", weight, text));
  }
}

}  // namespace

Listing ListSlowCommands(const std::vector<Node>& members) {
  Listing listing;
  WeightedRows rows;
  for (const Node& node : members) {
    const auto reply = AskOrOmit(node, {"SLOWLOG", "GET", "1024"}, &listing);
    if (!reply) continue;
    for (const resp::Value& entry : reply->children) {
      // entry := id unix_s microseconds arguments address name
      const std::vector<resp::Value>& parts = entry.children;
      if (parts.size() < 5 || parts[1].integer >> 40 != 0) continue;
      std::string command;
      for (const resp::Value& argument : parts[3].children) command += " " + argument.text;
      rows.emplace_back(
          parts[2].integer,
          fmt::format("{:26}{:18}{:22}{}", FormatTime(parts[1].integer * 1000), MemberName(node),
                      PrintableAscii(parts[4].text), PrintableAscii(command, kMaxShownBytes)));
    }
  }
  AddHeaviest("Microseconds", fmt::format("{:26}{:18}{:22} Command", "Time", "Node", "Client"),
              std::move(rows), &listing);
  return listing;
}

Listing ListHotKeys(const std::vector<Node>& members, int64_t seconds) {
  Listing listing;
  std::vector<const Node*> measuring;
  // With a duration, the members stop by themselves even if this process is interrupted.
  const std::string duration = std::to_string(seconds);
  for (const Node& node : members) {
    if (AskOrOmit(
            node,
            {"HOTKEYS", "START", "METRICS", "2", "CPU", "NET", "COUNT", "64", "DURATION", duration},
            &listing)) {
      measuring.push_back(&node);
    }
  }
  if (!measuring.empty()) std::this_thread::sleep_for(std::chrono::seconds(seconds));
  // By the field of the reply, and then by shard and key.
  std::map<std::string, std::map<std::pair<int64_t, std::string>, int64_t>> sums;
  for (const Node* node : measuring) {
    const auto reply = AskOrOmit(*node, {"HOTKEYS", "GET"}, &listing);
    if (!reply || reply->children.empty()) continue;
    const std::vector<resp::Value>& fields = reply->children.front().children;
    for (size_t i = 0; i + 1 < fields.size(); i += 2) {
      const std::vector<resp::Value>& top = fields[i + 1].children;
      for (size_t j = 0; j + 1 < top.size(); j += 2) {
        sums[fields[i].text][{node->shard.value_or(0), top[j].text}] += top[j + 1].integer;
      }
    }
  }
  for (const auto& [field, unit] :
       {std::pair("by-cpu-time-us", "Microseconds"), std::pair("by-net-bytes", "Bytes")}) {
    WeightedRows rows;
    for (const auto& [key, sum] : sums[field]) {
      rows.emplace_back(
          sum, fmt::format("{:<7}{}", key.first, PrintableAscii(key.second, kMaxShownBytes)));
    }
    AddHeaviest(unit, "Shard  Key", std::move(rows), &listing);
  }
  return listing;
}

}  // namespace metastore::doctor

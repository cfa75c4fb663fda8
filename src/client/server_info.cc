#include "client/server_info.h"

#include <algorithm>
#include <sstream>

#include "base/parse.h"

namespace metastore::client {
namespace {

// range := slot | first '-' last
bool AddSlots(std::string_view range, std::string* slots) {
  const size_t dash = range.find('-');
  uint64_t first = 0;
  uint64_t last = 0;
  if (!ParseUint64(range.substr(0, dash), &first) ||
      !ParseUint64(dash == range.npos ? range : range.substr(dash + 1), &last) || last >= kSlots) {
    return false;
  }
  slots->resize(kSlotBitmapBytes);
  for (uint64_t slot = first; slot <= last; ++slot) {
    (*slots)[slot / 8] |= static_cast<char>(1 << (slot % 8));
  }
  return true;
}

// address := host ':' port '@' ...
bool SetAddress(std::string_view address, Master* master) {
  address = address.substr(0, address.find('@'));
  const size_t colon = address.rfind(':');
  uint64_t port = 0;
  if (colon == address.npos || !ParseUint64(address.substr(colon + 1), &port)) return false;
  if (colon > 0) master->host = address.substr(0, colon);
  master->port = static_cast<uint16_t>(port);
  return port <= UINT16_MAX;
}

}  // namespace

std::string_view InfoField(std::string_view info, std::string_view name) {
  const std::string label = std::string("\n").append(name).append(":");
  const size_t at = info.find(label);
  if (at == info.npos) return {};
  info.remove_prefix(at + label.size());
  return info.substr(0, info.find_first_of("\r\n"));
}

Result<ClusterNodes> ParseClusterNodes(const std::string& text, const std::string& asked_host) {
  constexpr size_t kFirstSlotWord = 8;
  const Status invalid = Status::IoError("cannot parse the reply to CLUSTER NODES");
  ClusterNodes nodes;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    std::vector<std::string> words;
    if (!SplitWords(line, &words) || words.size() < kFirstSlotWord) return invalid;
    Master master = {asked_host, 0, ""};
    for (size_t i = kFirstSlotWord; i < words.size(); ++i) {
      if (words[i].starts_with('[')) {
        nodes.is_resharding = true;
      } else if (!AddSlots(words[i], &master.slots)) {
        return invalid;
      }
    }
    if (master.slots.empty()) continue;
    if (!SetAddress(words[1], &master)) return invalid;
    nodes.masters.push_back(std::move(master));
  }
  if (nodes.masters.empty()) return Status::IoError("no node of the Redis Cluster has slots");
  std::sort(nodes.masters.begin(), nodes.masters.end(),
            [](const Master& a, const Master& b) { return a.slots > b.slots; });
  return nodes;
}

}  // namespace metastore::client

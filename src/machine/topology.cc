#include "machine/topology.h"

#include <algorithm>

#include "base/algorithms/crc16.h"
#include "base/check.h"
#include "base/coding.h"
#include "base/parse.h"
#include "machine/fields.h"
#include "machine/membership_change.h"
#include "raft/membership.h"

namespace metastore::replica {
namespace {

constexpr std::string_view kAnnounce = "announce";
constexpr std::string_view kLead = "lead";
constexpr size_t kAnnounceArgs = 5;
constexpr size_t kAnnounceTlsArgs = 6;
constexpr size_t kLeadArgs = 3;
// The longest name of the domain name system.
constexpr size_t kMaxHost = 253;

enum NodeFlag : uint8_t { kDown = 1, kHasTlsPort = 2 };

Status Bad(const std::string& what) { return Status::Corruption("topology: " + what); }

template <class Number>
bool ParseNumber(std::string_view text, int64_t max, Number* number, int64_t min = 1) {
  int64_t parsed;
  if (!ParseInt64(text, &parsed) || parsed < min || parsed > max) return false;
  *number = static_cast<Number>(parsed);
  return true;
}

bool ParseId(std::string_view text, raft::NodeId* id) { return ParseNumber(text, kMaxNodeId, id); }

bool IsName(std::string_view name) {
  return name.size() == kNodeNameSize && name.find_first_not_of("0123456789abcdef") == name.npos;
}

Status ParseAnnounce(commands::Args args, TopologyNode* node) {
  const bool has_tls_port = args.size() == kAnnounceTlsArgs;
  if (args.size() != kAnnounceArgs && !has_tls_port) {
    return Bad("an announcement that does not have five or six fields");
  }
  if (!ParseId(args[1], &node->id)) return Bad("an announcement with an invalid node id");
  if (!IsName(args[2])) return Bad("an announcement without a name");
  if (!IsClientHost(args[3])) return Bad("an announcement without a host");
  if (!ParseNumber(args[4], UINT16_MAX, &node->port, has_tls_port ? 0 : 1) ||
      (has_tls_port && !ParseNumber(args[5], UINT16_MAX, &node->tls_port))) {
    return Bad("an announcement without a port");
  }
  node->name = args[2];
  node->host = args[3];
  return Status::Ok();
}

Status ParseLead(commands::Args args, raft::Term* term, raft::NodeId* leader,
                 std::vector<raft::NodeId>* down) {
  if (args.size() < kLeadArgs) return Bad("a leader report without a leader");
  if (!ParseNumber(args[1], INT64_MAX, term)) return Bad("a leader report with an invalid term");
  if (!ParseId(args[2], leader)) return Bad("a leader report with an invalid leader id");
  for (std::string_view arg : args.subspan(kLeadArgs)) {
    if (!ParseId(arg, &down->emplace_back()))
      return Bad("an invalid id among the nodes that are down");
  }
  return Status::Ok();
}

// What the item says, and of which node.
struct Parsed {
  raft::NodeId speaker = raft::kNoNode;
  bool announces = false;
  TopologyNode node;
  raft::Term term = 0;
  std::vector<raft::NodeId> down;
};

Result<Parsed> Parse(commands::Args args) {
  Parsed parsed;
  if (!args.empty() && args[0] == kAnnounce) {
    parsed.announces = true;
    RETURN_IF_ERROR(ParseAnnounce(args, &parsed.node));
    parsed.speaker = parsed.node.id;
    return parsed;
  }
  if (args.empty() || args[0] != kLead) return Bad("an item of an unknown kind");
  RETURN_IF_ERROR(ParseLead(args, &parsed.term, &parsed.speaker, &parsed.down));
  return parsed;
}

// Without its count of changes.
bool SameContent(const Topology& a, const Topology& b) {
  return a.term == b.term && a.leader == b.leader && a.nodes == b.nodes;
}

}  // namespace

std::pair<int, int> EvenSlotsOf(const Topology& topology, const raft::Membership& membership,
                                raft::NodeId id) {
  int count = 0;
  int index = -1;
  for (const TopologyNode& node : topology.nodes) {
    if (node.down || !raft::IsVoter(membership, node.id)) continue;
    if (node.id == id) index = count;
    ++count;
  }
  if (index < 0) return {0, 0};
  return {kSlots * index / count, kSlots * (index + 1) / count};
}

bool IsClientHost(std::string_view host) {
  return !host.empty() && host.size() <= kMaxHost &&
         std::all_of(host.begin(), host.end(), [](char c) { return c > ' ' && c < 0x7f; }) &&
         host.find_first_of(",@") == host.npos;
}

const TopologyNode* FindNode(const Topology& topology, raft::NodeId id) {
  for (const TopologyNode& node : topology.nodes) {
    if (node.id == id) return &node;
  }
  return nullptr;
}

std::string EncodeTopology(const Topology& topology) {
  std::string bytes;
  PutFields(&bytes, topology.epoch, topology.term, topology.leader);
  for (const TopologyNode& node : topology.nodes) {
    PutVarint(&bytes, node.id);
    bytes.push_back(
        static_cast<char>((node.down ? kDown : 0) | (node.tls_port != 0 ? kHasTlsPort : 0)));
    PutVarint(&bytes, node.port);
    if (node.tls_port != 0) PutVarint(&bytes, node.tls_port);
    PutFields(&bytes, node.name, node.host);
  }
  return bytes;
}

std::optional<Topology> DecodeTopology(std::string_view bytes) {
  Topology topology;
  if (!TakeFields(&bytes, topology.epoch, topology.term, topology.leader)) return std::nullopt;
  while (!bytes.empty()) {
    TopologyNode node;
    uint8_t flags;
    if (!TakeField(&bytes, node.id) || !TakeByte(&bytes, &flags) || flags > (kDown | kHasTlsPort) ||
        !TakeField(&bytes, node.port)) {
      return std::nullopt;
    }
    const bool has_tls_port = (flags & kHasTlsPort) != 0;
    if (has_tls_port && (!TakeField(&bytes, node.tls_port) || node.tls_port == 0))
      return std::nullopt;
    if (node.port == 0 && !has_tls_port) return std::nullopt;
    if (!TakeFields(&bytes, node.name, node.host) || !IsName(node.name) ||
        !IsClientHost(node.host)) {
      return std::nullopt;
    }
    if (!topology.nodes.empty() && topology.nodes.back().id >= node.id) return std::nullopt;
    node.down = (flags & kDown) != 0;
    topology.nodes.push_back(std::move(node));
  }
  return topology;
}

std::vector<std::string> AnnounceItem(const TopologyNode& node) {
  std::vector<std::string> args = {std::string(kAnnounce), std::to_string(node.id), node.name,
                                   node.host, std::to_string(node.port)};
  if (node.tls_port != 0) args.push_back(std::to_string(node.tls_port));
  return args;
}

std::vector<std::string> LeadItem(raft::Term term, raft::NodeId leader,
                                  const std::vector<raft::NodeId>& down) {
  std::vector<std::string> args = {std::string(kLead), std::to_string(term),
                                   std::to_string(leader)};
  for (raft::NodeId id : down) args.push_back(std::to_string(id));
  return args;
}

Status CheckTopologyItem(commands::Args args) { return Parse(args).status(); }

Status CheckTopologySpeaker(commands::Args args, raft::NodeId from) {
  Result<Parsed> parsed = Parse(args);
  RETURN_IF_ERROR(parsed.status());
  return parsed->speaker == from ? Status::Ok()
                                 : Bad("node " + std::to_string(from) + " speaks for node " +
                                       std::to_string(parsed->speaker));
}

bool ApplyTopologyItem(commands::Args args, Topology* topology) {
  Result<Parsed> parsed = Parse(args);
  CHECK_OK(parsed.status());
  Topology changed = *topology;
  if (parsed->announces) {
    auto place = std::ranges::lower_bound(changed.nodes, parsed->speaker, {}, &TopologyNode::id);
    if (place == changed.nodes.end() || place->id != parsed->speaker) {
      changed.nodes.insert(place, parsed->node);
    } else {
      // Whether it is there is the leader's to say.
      parsed->node.down = place->down;
      *place = parsed->node;
    }
  } else {
    if (parsed->term < topology->term) return false;
    changed.term = parsed->term;
    changed.leader = parsed->speaker;
    for (TopologyNode& node : changed.nodes) {
      node.down = std::count(parsed->down.begin(), parsed->down.end(), node.id) > 0;
    }
  }
  if (SameContent(changed, *topology)) return false;
  ++changed.epoch;
  *topology = std::move(changed);
  return true;
}

void ApplyMembership(const raft::Membership& membership, Topology* topology) {
  std::erase_if(topology->nodes, [&membership](const TopologyNode& node) {
    return !raft::IsMember(membership, node.id);
  });
  // A learner that became a voter is another change of what clients see.
  ++topology->epoch;
}

std::optional<std::string> SwitchMasterMessage(const Topology& before, const Topology& after,
                                               bool by_tls) {
  const TopologyNode* from = FindNode(before, before.leader);
  const TopologyNode* to = FindNode(after, after.leader);
  if (from == nullptr || to == nullptr) return std::nullopt;
  const uint16_t from_port = from->PortFor(by_tls), to_port = to->PortFor(by_tls);
  if (from->host == to->host && from_port == to_port) return std::nullopt;
  return from->host + " " + std::to_string(from_port) + " " + to->host + " " +
         std::to_string(to_port);
}

std::vector<std::pair<std::string_view, std::string>> ReplicaEvents(const Topology& before,
                                                                    const Topology& after,
                                                                    bool by_tls) {
  const auto describe = [by_tls](const TopologyNode& node) {
    const std::string port = std::to_string(node.PortFor(by_tls));
    return "slave " + node.host + ":" + port + " " + node.host + " " + port;
  };
  std::vector<std::pair<std::string_view, std::string>> events;
  // Sentinel never forgets a replica, so to its clients one that has left is down.
  for (const TopologyNode& node : before.nodes) {
    const TopologyNode* now = FindNode(after, node.id);
    const bool has_left = now == nullptr || describe(*now) != describe(node);
    if (has_left && !node.down) events.emplace_back("+sdown", describe(node));
  }
  for (const TopologyNode& node : after.nodes) {
    if (node.id == after.leader) continue;
    const TopologyNode* known = FindNode(before, node.id);
    const bool is_new =
        known == nullptr || before.leader != after.leader || describe(*known) != describe(node);
    if (is_new) events.emplace_back("+slave", describe(node));
    if (node.down != (!is_new && known->down)) {
      events.emplace_back(node.down ? "+sdown" : "-sdown", describe(node));
    }
  }
  return events;
}

}  // namespace metastore::replica

#include "cli/own_address.h"

#include <netdb.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <chrono>
#include <functional>
#include <future>
#include <set>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/log.h"
#include "base/os/process.h"
#include "base/os/sockets.h"
#include "base/os/thread.h"
#include "base/parse.h"
#include "cli/first_member.h"
#include "disk/data_directory.h"
#include "disk/storage.h"
#include "machine/membership_change.h"
#include "net/peer/resolver.h"

namespace metastore {
namespace {

constexpr int64_t kRepeatReportNs = 30'000'000'000;
constexpr int kLookUpRetryMs = 500;
constexpr size_t kMaxHostNameBytes = 254;
// A warning is not worth a longer wait for a silent name server.
constexpr std::chrono::milliseconds kAdvisoryLookUpTimeout{500};

using Ips = std::set<std::string>;

std::string IpText(const sockaddr* address) {
  std::array<char, NI_MAXHOST> text{};
  getnameinfo(address, sizeof(sockaddr_in6), text.data(), text.size(), nullptr, 0, NI_NUMERICHOST);
  return text.data();
}

Ips Resolve(const std::string& host) {
  Ips ips;
  for (const net::Address& address : net::LookUp(host, 0)) {
    ips.insert(IpText(reinterpret_cast<const sockaddr*>(&address.bytes)));
  }
  return ips;
}

Ips ResolveBriefly(const std::string& host) {
  if (!net::ParseAddress(host, 0).empty()) return Resolve(host);
  std::packaged_task<Ips()> task([host] { return Resolve(host); });
  std::future<Ips> ips = task.get_future();
  os::Thread(std::move(task)).Detach();
  return ips.wait_for(kAdvisoryLookUpTimeout) == std::future_status::ready ? ips.get() : Ips();
}

bool IsLoopback(const std::string& ip) { return ip.starts_with("127.") || ip == "::1"; }

// Binding needs no netlink socket, which service sandboxes often deny.
bool IsLocal(const std::string& ip) {
  const std::vector<net::Address> parsed = net::ParseAddress(ip, 0);
  if (parsed.empty()) return false;
  const int fd = os::OpenSocket(parsed[0].bytes.ss_family, os::Io::kBlocking);
  if (fd < 0) return false;
  const int bound = bind(fd, reinterpret_cast<const sockaddr*>(&parsed[0].bytes), parsed[0].length);
  close(fd);
  return bound == 0;
}

// Whether waiting can make it resolve.
bool IsHostName(const std::string& host) {
  return !host.empty() && host.size() <= kMaxHostNameBytes && host[0] != '-' &&
         host.find_first_not_of("0123456789.") != std::string::npos &&
         std::all_of(host.begin(), host.end(), [](unsigned char c) {
           return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
         });
}

std::string HostOf(const std::string& url) {
  std::string host;
  uint16_t port = 0;
  return replica::SplitUrl(url, &host, &port) ? host : "";
}

// Equal, or one is the other with a domain appended.
bool IsSameHost(std::string_view a, std::string_view b) {
  if (a.size() > b.size()) std::swap(a, b);
  return EqualsIgnoreCase(a, b.substr(0, a.size())) && (a.size() == b.size() || b[a.size()] == '.');
}

// The ids of the members whose host matches.
std::vector<int64_t> Select(const std::vector<std::string>& cluster,
                            const std::function<bool(const std::string& host)>& matches) {
  std::vector<int64_t> ids;
  for (size_t i = 0; i < cluster.size(); ++i) {
    if (matches(HostOf(cluster[i]))) ids.push_back(static_cast<int64_t>(i) + 1);
  }
  return ids;
}

// `listen` has the form of the bind option. True also where the name server leaves it open.
bool ListensOn(const std::vector<std::string>& listen, const std::string& host) {
  Ips bound;
  for (std::string entry : listen) {
    if (entry.starts_with('-')) entry.erase(0, 1);
    if (entry == host) return true;
    bound.merge(ResolveBriefly(entry == "*" ? "0.0.0.0" : entry == "::*" ? "::" : entry));
  }
  if (bound.empty()) return true;
  const Ips announced = ResolveBriefly(host);
  if (announced.empty()) return !std::all_of(bound.begin(), bound.end(), IsLoopback);
  return std::any_of(announced.begin(), announced.end(), [&bound](const std::string& ip) {
    const char* wildcard = ip.find(':') == std::string::npos ? "0.0.0.0" : "::";
    return bound.contains(ip) || (bound.contains(wildcard) && IsLocal(ip));
  });
}

// Debian's installer maps the machine's name to 127.0.1.1, while other machines resolve it to an
// address that they can reach. A listener takes the first local address of a name.
bool IsMappedToLoopback(const std::string& host) {
  if (!IsHostName(host) || IsSameHost(host, "localhost") || host.ends_with(".localhost")) {
    return false;
  }
  for (const net::Address& address : net::LookUp(host, 0)) {
    const std::string ip = IpText(reinterpret_cast<const sockaddr*>(&address.bytes));
    if (IsLocal(ip)) return IsLoopback(ip);
  }
  return false;
}

bool HasRemoteMember(const server::Settings& settings, const raft::Membership& known) {
  std::vector<std::string> urls = settings.cluster;
  if (!settings.join_url().empty()) urls.push_back(settings.join_url());
  for (const raft::Peer& peer : known.peers) urls.push_back(peer.url);
  return std::any_of(urls.begin(), urls.end(), [](const std::string& url) {
    const Ips ips = ResolveBriefly(HostOf(url));
    return ips.empty() || std::none_of(ips.begin(), ips.end(), IsLoopback);
  });
}

// "::" if it also accepts IPv4.
std::string WildcardHost() {
  const int fd = os::OpenSocket(AF_INET6, os::Io::kBlocking);
  if (fd < 0) return "0.0.0.0";
  int only_v6 = 1;
  socklen_t size = sizeof only_v6;
  getsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only_v6, &size);
  close(fd);
  return only_v6 == 0 && IsLocal("::1") ? "::" : "0.0.0.0";
}

void WarnOfLoopback(const std::string& host, std::string_view option) {
  if (!IsMappedToLoopback(host)) return;
  log::warn(
      "{} is a loopback address on this machine, so other machines cannot connect to it; correct "
      "/etc/hosts, or give {} an address that they reach",
      host, option);
}

// Whether the node binds the very address of `url`, which no other node can hold at the same time.
bool ListensAtUrl(const server::Settings& settings, const std::string& url) {
  const Ips ips = ResolveBriefly(HostOf(url));
  if (std::none_of(ips.begin(), ips.end(), IsLocal)) return false;
  if (settings.peer_listen.empty()) return true;
  std::string host;
  uint16_t port = 0;
  return replica::SplitUrl("http://" + settings.peer_listen, &host, &port) &&
         url.ends_with(":" + std::to_string(port)) &&
         (host == "::" || ListensOn({host}, HostOf(url)));
}

// For an empty node that matches no single member. Under a wrong ID it would found a second cluster
// or evict the real member 1.
Result<int64_t> DefaultId(const server::Settings& settings, const net::JoinCredentials& credentials,
                          const std::string& host_name, StartupWait* wait) {
  if (ListensAtUrl(settings, settings.cluster.front())) return settings.id;
  if (settings.peer_listen.empty()) {
    return Status::InvalidArgument("cannot tell which entry of cluster is this host (" + host_name +
                                   "); add its URL to cluster, or set id or peer-url");
  }
  RETURN_IF_ERROR(ConfirmFirstMember(settings, credentials, wait));
  return settings.id;
}

void WarnOfAddress(const std::string& what, std::string_view options) {
  log::warn("this node announces {} but does not listen there; unless it is forwarded, correct {}",
            what, options);
}

}  // namespace

void StartupWait::Report(const std::string& reason) {
  const int64_t now_ns = SystemClock()->BootNs();
  if (reason == reason_ && now_ns < repeat_at_ns_) return;
  // Its advice may rest on files that cannot be read at the moment.
  if (engine::storage::IsAwaited()) return;
  reason_ = reason;
  repeat_at_ns_ = now_ns + kRepeatReportNs;
  log::warn("waiting: {}", reason);
}

bool StartupWait::Sleep(int ms) {
  interrupted_ = interrupted_ || os::AwaitSignal(signals_, ms);
  if (interrupted_) engine::storage::StopWaiting();
  return !interrupted_;
}

Result<int64_t> FindOwnId(const server::Settings& settings, const net::JoinCredentials& credentials,
                          StartupWait* wait) {
  const std::vector<std::string>& cluster = settings.cluster;
  if (settings.id_is_set || !settings.join_url().empty()) return settings.id;
  const bool is_alone = cluster.size() == 1;
  // A sole member has no list to be missing from, or fails to bind an address that is not its own.
  if (is_alone && (cluster[0] == server::kDefaultPeerUrl || settings.peer_listen.empty())) {
    return settings.id;
  }
  if (!settings.peer_url.empty()) {
    const auto own = std::find(cluster.begin(), cluster.end(), settings.peer_url);
    if (own != cluster.end()) return own - cluster.begin() + 1;
    if (!is_alone) {
      return Status::InvalidArgument("peer-url " + settings.peer_url +
                                     " is not in cluster; write it as it is listed, or set id");
    }
  }
  std::array<char, kMaxHostNameBytes + 1> name{};
  gethostname(name.data(), kMaxHostNameBytes);
  std::vector<int64_t> ids = Select(cluster, [&name](const std::string& host) {
    return IsHostName(host) && IsSameHost(host, name.data());
  });
  if (ids.size() == 1) return ids[0];
  for (;;) {
    std::string unresolved;
    ids = Select(cluster, [&unresolved](const std::string& host) {
      const Ips ips = Resolve(host);
      if (ips.empty() && IsHostName(host)) unresolved = host;
      return std::any_of(ips.begin(), ips.end(), IsLocal);
    });
    if (ids.size() == 1 && !is_alone) return ids[0];
    const Result<engine::Identity> known = engine::DataDirectory::Peek(settings.data_dir);
    if (known.ok() && known->node_id <= cluster.size()) return static_cast<int64_t>(known->node_id);
    // A guess could make the node replace another member.
    if (known.code() == Code::kCorruption && settings.replace_empty_member) return known.status();
    // Opening the directory reports what is wrong with it.
    if (known.code() != Code::kNotFound) return settings.id;
    if (!ids.empty() || unresolved.empty() || is_alone) break;
    wait->Report(
        fmt::format("no member matches the host name {}, and {} does not resolve yet; "
                    "set id or peer-url to start without it",
                    name.data(), unresolved));
    if (!wait->Sleep(kLookUpRetryMs)) return settings.id;
  }
  Result<int64_t> id = DefaultId(settings, credentials, name.data(), wait);
  if (id.ok() && !is_alone && !wait->interrupted()) {
    log::warn(
        "{} members of cluster match this host ({}); assuming id 1, whose URL leads to this node; "
        "otherwise set id or peer-url",
        ids.size(), name.data());
  }
  return id;
}

Status PeerListenAddress(const server::Settings& settings, const std::string& url,
                         std::string* host, uint16_t* port, const raft::Membership& known) {
  if (!replica::SplitUrl(url, host, port)) {
    return Status::InvalidArgument("this node has no peer address: name it in --cluster");
  }
  if (!settings.peer_listen.empty() &&
      !replica::SplitUrl("http://" + settings.peer_listen, host, port)) {
    return Status::InvalidArgument("--peer-listen must be host:port");
  }
  if (settings.peer_listen.empty() && IsMappedToLoopback(*host) &&
      HasRemoteMember(settings, known)) {
    *host = WildcardHost();
  }
  return Status::Ok();
}

bool AwaitOwnNames(const server::Settings& settings, const std::string& url, StartupWait* wait) {
  std::vector<std::string> hosts = settings.bind;
  hosts.push_back(HostOf(settings.peer_listen.empty() ? url : "http://" + settings.peer_listen));
  for (const std::string& host : hosts) {
    while (IsHostName(host) && Resolve(host).empty()) {
      wait->Report("cannot listen on " + host +
                   ": the name does not resolve yet; if this persists, check --cluster and --bind");
      if (!wait->Sleep(kLookUpRetryMs)) return false;
    }
  }
  return true;
}

void CheckAnnouncedAddresses(const server::Settings& settings, const std::string& url,
                             const std::string& peer_host) {
  for (const std::string& entry : settings.bind) WarnOfLoopback(entry, "bind");
  WarnOfLoopback(peer_host, "peer-listen");
  if (settings.peer_listen.empty() && peer_host != HostOf(url)) {
    log::warn(
        "{} is a loopback address on this machine, so the peer port listens on all addresses; "
        "set peer-listen to choose one",
        HostOf(url));
  }
  const std::string host =
      settings.cluster_announce_ip.empty() ? HostOf(url) : settings.cluster_announce_ip;
  if ((settings.redis_port != 0 || settings.tls_port != 0) && !ListensOn(settings.bind, host)) {
    WarnOfAddress(host + " to Sentinel and Cluster clients", "bind or cluster-announce-ip");
  }
  if (settings.cluster_announce_port != settings.redis_port) {
    WarnOfAddress(fmt::format("port {}", settings.cluster_announce_port), "cluster-announce-port");
  }
  if (settings.cluster_announce_tls_port != settings.tls_port) {
    WarnOfAddress(fmt::format("TLS port {}", settings.cluster_announce_tls_port),
                  "cluster-announce-tls-port");
  }
  std::vector<std::string> listen(1);
  uint16_t port = 0;
  if (settings.peer_listen.empty() ||
      !PeerListenAddress(settings, url, listen.data(), &port).ok()) {
    return;
  }
  // Unlike the client ports, the peer port is dual-stack.
  if (listen[0] == "::") listen.emplace_back("*");
  if (!url.ends_with(":" + std::to_string(port)) || !ListensOn(listen, HostOf(url))) {
    WarnOfAddress(url + " to its peers", "peer-listen");
  }
}

}  // namespace metastore

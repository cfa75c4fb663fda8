#include "server/pubsub/tracking.h"

#include <algorithm>
#include <utility>

#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "config/settings.h"
#include "resp/writer.h"
#include "server/node/server.h"

namespace metastore::server {
namespace {

using commands::errors::Custom;
using engine::Event;
using engine::EventKind;

constexpr std::string_view kChannel = "__redis__:invalidate";
// The memory of a remembered key beyond its name, and of each client that has read it.
constexpr int64_t kKeyBytes = 160;
constexpr int64_t kReaderBytes = 16;

// An invalidation; RESP2 is for a subscriber of the channel. No keys: all of them.
Push Encode(const std::vector<std::string_view>& keys) {
  const auto with_head = [&keys](int protocol, std::initializer_list<std::string_view> head) {
    auto bytes = std::make_shared<std::string>();
    resp::Writer writer(bytes.get(), protocol);
    writer.Push(head.size() + 1);
    for (std::string_view word : head) writer.Bulk(word);
    if (keys.empty()) {
      writer.Null();
    } else {
      writer.Array(keys.size());
      for (std::string_view key : keys) writer.Bulk(key);
    }
    return bytes;
  };
  return {with_head(3, {"invalidate"}), with_head(2, {"message", kChannel})};
}

// What they take, about, with the table of the keys that have them.
uint64_t BytesOf(const std::vector<std::string>& prefixes) {
  constexpr uint64_t kOverheadBytes = 256;
  uint64_t bytes = 0;
  for (const std::string& prefix : prefixes) bytes += 2 * prefix.size() + kOverheadBytes;
  return bytes;
}

bool Overlap(std::string_view a, std::string_view b) {
  return a.starts_with(b) || b.starts_with(a);
}

Status CheckPrefixes(const std::vector<std::string>& old, const std::vector<std::string>& added) {
  const auto collision = [](std::string_view prefix, std::string_view kind,
                            std::string_view other) {
    return Custom("ERR Prefix '" + std::string(prefix) + "' overlaps with " + std::string(kind) +
                  " prefix '" + std::string(other) +
                  "'. Prefixes for a single client must not overlap.");
  };
  for (size_t i = 0; i < added.size(); ++i) {
    for (const std::string& prefix : old) {
      if (Overlap(prefix, added[i])) return collision(added[i], "an existing", prefix);
    }
    for (size_t j = i + 1; j < added.size(); ++j) {
      if (Overlap(added[i], added[j])) return collision(added[i], "another provided", added[j]);
    }
  }
  return Status::Ok();
}

// False: it is there already.
bool Insert(std::vector<uint64_t>* ids, uint64_t id) {
  const auto at = std::lower_bound(ids->begin(), ids->end(), id);
  if (at != ids->end() && *at == id) return false;
  ids->insert(at, id);
  return true;
}

}  // namespace

Tracking::Tracking(Loop* loop, Server* server, engine::Interest* interest, const Settings* settings)
    : loop_(loop), server_(server), interest_(interest), settings_(settings) {}

Tracking::~Tracking() {
  TrackingTotals& totals = server_->tracking_totals;
  interest_->AddKeys(-listening_);
  interest_->AddTrackers(-static_cast<int>(clients_.size()));
  totals.clients -= static_cast<int64_t>(clients_.size());
  totals.keys -= static_cast<int64_t>(keys_.size());
  totals.items -= static_cast<int64_t>(items_);
  totals.bytes -= static_cast<int64_t>(bytes_);
  totals.prefixes -= static_cast<int64_t>(prefixes_.size());
}

Tracking::Client* Tracking::Find(const Session* session) {
  const auto it = clients_.find(session->id());
  return it == clients_.end() ? nullptr : &it->second;
}
const Tracking::Client* Tracking::Find(const Session* session) const {
  return const_cast<Tracking*>(this)->Find(session);
}

// --- CLIENT TRACKING ---------------------------------------------------------------------------

Status Tracking::Enable(Session* session, TrackingOptions options) {
  Client* old = Find(session);
  if (!options.bcast && !options.prefixes.empty()) {
    return Custom("ERR PREFIX option requires BCAST mode to be enabled");
  }
  if (old != nullptr && old->options.bcast != options.bcast) {
    return Custom(
        "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and "
        "then re-enabling it with a different mode.");
  }
  if (options.bcast && (options.optin || options.optout)) {
    return Custom("ERR OPTIN and OPTOUT are not compatible with BCAST");
  }
  if (options.optin && options.optout) {
    return Custom("ERR You can't specify both OPTIN mode and OPTOUT mode");
  }
  if (old != nullptr &&
      ((options.optin && old->options.optout) || (options.optout && old->options.optin))) {
    return Custom(
        "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and "
        "then re-enabling it with a different mode.");
  }
  static const std::vector<std::string> kNone;
  if (options.bcast) {
    RETURN_IF_ERROR(
        CheckPrefixes(old != nullptr ? old->options.prefixes : kNone, options.prefixes));
    // The empty one is taken beside others, too: it comes first in their order.
    const bool has_empty =
        old != nullptr && !old->options.prefixes.empty() && old->options.prefixes.front().empty();
    if (options.prefixes.empty() && !has_empty) options.prefixes.emplace_back();
  }
  TrackingTotals& totals = server_->tracking_totals;
  if (old == nullptr) {
    old = &clients_.emplace(session->id(), Client{session, {}}).first->second;
    Listen();
    totals.clients += 1;
    interest_->AddTrackers(1);
  }
  session->usage.standing_bytes.Add(BytesOf(options.prefixes));
  for (const std::string& prefix : options.prefixes) {
    const auto [it, is_new] = prefixes_.try_emplace(prefix);
    if (is_new) totals.prefixes += 1;
    Insert(&it->second.clients, session->id());
  }
  options.prefixes.insert(options.prefixes.end(), old->options.prefixes.begin(),
                          old->options.prefixes.end());
  std::sort(options.prefixes.begin(), options.prefixes.end());
  old->options = std::move(options);
  session->listening.tracking = true;
  session->listening.tracking_bcast = old->options.bcast;
  session->listening.tracking_broken = false;
  session->listening.redirect = static_cast<int64_t>(old->options.redirect);
  return Status::Ok();
}

void Tracking::LeavePrefixes(const Client& client) {
  for (const std::string& prefix : client.options.prefixes) {
    const auto it = prefixes_.find(prefix);
    std::erase(it->second.clients, client.session->id());
    if (!it->second.clients.empty()) continue;
    prefixes_.erase(it);
    server_->tracking_totals.prefixes -= 1;
  }
}

// A client that switches tracking off and on again is told of what it has read before; what changes
// meanwhile must be heard, too, or it would be told of that late.
void Tracking::Listen() {
  const int wanted = static_cast<int>(clients_.size()) + (keys_.empty() ? 0 : 1);
  if (wanted == listening_) return;
  // Or all keys are invalid as soon as it is seen what was answered before.
  if (wanted > 0 && !interest_->keys()) server_->replica().AwaitShown();
  interest_->AddKeys(wanted - listening_);
  listening_ = wanted;
}

void Tracking::Close(Session* session) {
  Disable(session);
  if (!clients_.empty()) return;
  while (!keys_.empty()) Forget(keys_.begin());
  Listen();
}

// What it has read stays until it is changed: nobody is told of it then.
void Tracking::Disable(Session* session) {
  const auto it = clients_.find(session->id());
  if (it == clients_.end()) return;
  LeavePrefixes(it->second);
  session->usage.standing_bytes.Add(-BytesOf(it->second.options.prefixes));
  clients_.erase(it);
  Listen();
  server_->tracking_totals.clients -= 1;
  interest_->AddTrackers(-1);
  session->listening.tracking = false;
  session->listening.tracking_bcast = false;
  session->listening.tracking_broken = false;
  session->listening.redirect = -1;
}

const TrackingOptions* Tracking::OptionsOf(const Session* session) const {
  const Client* client = Find(session);
  return client == nullptr ? nullptr : &client->options;
}

// --- remembering what was read -----------------------------------------------------------------

bool Tracking::Takes(Session* session, const commands::CommandSpec& spec) {
  Client* client = Find(session);
  if (client == nullptr) return false;
  // EXEC and scripts stand for the reads that they contain.
  constexpr uint32_t kReads = commands::kReadonly | commands::kExecutes | commands::kRunsScript;
  const bool takes = (spec.flags & kReads) != 0 && WouldTake(*session);
  client->caching = false;
  return takes;
}

bool Tracking::WouldTake(const Session& session) const {
  const Client& client = *Find(&session);
  if (client.options.bcast) return false;
  return client.options.optin ? client.caching : !client.options.optout || !client.caching;
}

bool Tracking::IsOverLimit(uint64_t own, int64_t total, uint64_t limit) const {
  return limit != 0 && static_cast<uint64_t>(total) > limit &&
         own > std::max<uint64_t>(1, limit / static_cast<uint64_t>(std::max(1, server_->loops())));
}

void Tracking::AddBytes(int64_t bytes) {
  bytes_ += static_cast<uint64_t>(bytes);
  server_->tracking_totals.bytes += bytes;
}

void Tracking::OnReadLeaves(Session* session) {
  if (Client* client = Find(session)) client->changes_before_job = changes_;
}

void Tracking::OnReadEnded(Session* session) {
  const Client* client = Find(session);
  if (client != nullptr && client->changes_before_job != changes_)
    stale_clients_.push_back(session->id());
}

void Tracking::Remember(uint64_t id, std::string_view name) {
  TrackingTotals& totals = server_->tracking_totals;
  auto it = by_name_.find(name);
  if (it == by_name_.end()) {
    keys_.push_back({std::string(name), {}});
    it = by_name_.emplace(keys_.back().name, std::prev(keys_.end())).first;
    totals.keys += 1;
    AddBytes(kKeyBytes + std::ssize(name));
  }
  if (!Insert(&it->second->clients, id)) return;
  ++items_;
  totals.items += 1;
  AddBytes(kReaderBytes);
}

void Tracking::EndOfTurn() {
  for (const uint64_t id : std::exchange(stale_clients_, {})) {
    const auto client = clients_.find(id);
    if (client != clients_.end()) Send(client->second, Encode({}), engine::Origin());
  }
  Listen();
  const TrackingTotals& totals = server_->tracking_totals;
  while (!keys_.empty() &&
         (IsOverLimit(keys_.size(), totals.keys, settings_->tracking_table_max_keys) ||
          IsOverLimit(bytes_, totals.bytes, settings_->client_memory_bytes / 4))) {
    Invalidate(std::string(keys_.front().name), engine::Origin());
  }
  SendDeferred();
}

void Tracking::SendDeferred() {
  for (const auto& [id, bytes] : after_commit_) {
    const auto client = clients_.find(id);
    if (client != clients_.end()) loop_->PushTo(client->second.session, bytes);
  }
  after_commit_.clear();
}

void Tracking::Remember(Session* session, const commands::CommandSpec& spec, commands::Args args) {
  if (Find(session) == nullptr || (spec.categories & commands::kAclScripting) != 0) return;
  for (const commands::KeyUse& use : commands::FindKeys(spec, args)) {
    Remember(session->id(), args[static_cast<size_t>(use.position)]);
  }
}

void Tracking::Remember(Session* session, const Event& event) {
  if (Find(session) == nullptr) return;
  if (event.kind == EventKind::kRead) Remember(session->id(), event.key);
  if (event.kind == EventKind::kEverything) stale_clients_.push_back(session->id());
}

void Tracking::RememberLoggedRead(const Event& event) {
  if (!loop_->IsTracked(event.origin)) return;
  Client* client = Find(loop_->OriginOf(event.origin));
  if (client == nullptr) return;
  loop_->PushesFollow(event.origin);
  told_all_ = false;
  Remember(client->session->id(), event.key);
}

void Tracking::Forget(Keys::iterator key) {
  TrackingTotals& totals = server_->tracking_totals;
  totals.keys -= 1;
  totals.items -= static_cast<int64_t>(key->clients.size());
  items_ -= key->clients.size();
  AddBytes(-kKeyBytes - std::ssize(key->name) - kReaderBytes * std::ssize(key->clients));
  by_name_.erase(key->name);
  keys_.erase(key);
}

// --- telling changes ---------------------------------------------------------------------------

size_t Tracking::Send(Client& client, const Push& push, const engine::Origin& origin) {
  Session* session = client.session;
  std::shared_ptr<const std::string> bytes = push.resp3;
  if (client.options.redirect != 0) {
    if (loop_->SendTo(client.options.redirect, push)) return bytes->size();
    session->listening.tracking_broken = true;
    auto broken = std::make_shared<std::string>();
    resp::Writer writer(broken.get(), 3);
    writer.Push(2);
    writer.Bulk("tracking-redir-broken");
    writer.Integer(static_cast<int64_t>(client.options.redirect));
    bytes = std::move(broken);
  }
  if (session->protocol != 3) return 0;
  const bool is_own = loop_->OriginOf(origin) == session;
  if (is_own) loop_->PushesFollow(origin);
  if (!is_own && session->signals.queued_wait_id != 0) {
    // This may be the effect of its own blocked command, whose reply is a later event.
    after_commit_.emplace_back(session->id(), bytes);
  } else {
    loop_->PushTo(session, bytes);
  }
  return bytes->size();
}

size_t Tracking::Invalidate(std::string_view key, const engine::Origin& origin) {
  const auto it = by_name_.find(key);
  if (it == by_name_.end()) return 0;
  const std::vector<uint64_t> ids = it->second->clients;
  Forget(it->second);
  const Push invalidation = Encode({key});
  size_t bytes = 0;
  for (uint64_t id : ids) {
    const auto client = clients_.find(id);
    if (client == clients_.end() || client->second.options.bcast) continue;
    if (client->second.options.noloop && loop_->OriginOf(origin) == client->second.session)
      continue;
    bytes += Send(client->second, invalidation, origin);
  }
  return bytes;
}

size_t Tracking::InvalidateAll(const engine::Origin& origin) {
  if (told_all_) return 0;
  told_all_ = true;
  while (!keys_.empty()) Forget(keys_.begin());
  const Push invalidation = Encode({});
  size_t bytes = 0;
  for (auto& [id, client] : clients_) bytes += Send(client, invalidation, origin);
  return bytes;
}

size_t Tracking::Handle(const Event& event) {
  if (clients_.empty() && keys_.empty()) return 0;
  switch (event.kind) {
    case EventKind::kKey: {
      ++changes_;
      for (auto& [prefix, state] : prefixes_) {
        if (event.key.starts_with(prefix)) {
          state.changed.insert_or_assign(std::string(event.key), event.origin);
        }
      }
      return Invalidate(event.key, event.origin);
    }
    case EventKind::kRead:
      RememberLoggedRead(event);
      return 0;
    case EventKind::kDatabase:
    case EventKind::kEverything:
      ++changes_;
      return InvalidateAll(event.origin);
    default:
      return 0;
  }
  return 0;
}

void Tracking::EndOfCommit(uint64_t) {
  told_all_ = false;
  for (auto& [prefix, state] : prefixes_) {
    if (state.changed.empty()) continue;
    const std::map<std::string, engine::Origin, std::less<>> changed =
        std::exchange(state.changed, {});
    std::optional<Push> of_all;
    for (uint64_t id : state.clients) {
      Client& client = clients_.at(id);
      engine::Origin own;
      std::vector<std::string_view> keys;
      for (const auto& [key, origin] : changed) {
        const bool is_own = loop_->OriginOf(origin) == client.session;
        if (is_own && (own.elsewhere() || own.ticket < origin.ticket ||
                       (own.ticket == origin.ticket && own.item < origin.item))) {
          own = origin;
        }
        if (!is_own || !client.options.noloop) keys.push_back(key);
      }
      if (keys.empty()) continue;
      const bool all = keys.size() == changed.size();
      if (all && !of_all) of_all = Encode(keys);
      Send(client, all ? *of_all : Encode(keys), own);
    }
  }
  SendDeferred();
}

}  // namespace metastore::server

#include "net/keys/watchers.h"

#include <fmt/core.h>

#include <optional>
#include <utility>

#include "config/config.h"
#include "net/keys/json.h"
#include "net/keys/listing.h"

namespace metastore::net {
namespace {

using changes::Change;
using changes::ReadChanges;
using changes::ReadEnd;
using types::StreamId;

bool Concerns(const Change& change, const WatchRequest& request, const commands::User& user) {
  if (change.is_of_database()) return change.db == 0 || change.other_db == 0;
  return change.db == 0 &&
         (request.is_prefix ? change.key.starts_with(request.key) : change.key == request.key) &&
         MaySee(user, change.key);
}

std::string FormatEvent(StreamId id, const Change& change) {
  JsonObject json;
  json.AddText("event", change.event);
  if (!change.is_of_database()) json.AddBytes("key", change.key);
  json.AddNumber("revision", change.revision);
  if (!change.type.empty()) json.AddText("type", change.type);
  if (change.expires_at_ms) json.AddNumber("expires_at_ms", *change.expires_at_ms);
  if (change.value) json.AddBytes("value", *change.value);
  return fmt::format("id: {}\nevent: {}\ndata: {}\n\n", id.ToString(), change.event, json.Finish());
}

// Without data it is no event, but clients take over the ID.
std::string FormatPosition(StreamId id) { return fmt::format("id: {}\n\n", id.ToString()); }

}  // namespace

void Watchers::Add(uint64_t id, WatchConnection* connection, WatchRequest request,
                   std::unique_ptr<server::Session> client) {
  if (watchers_.empty()) server_->replica().interest().AddKeys(1);
  server_->clients().Add(client.get(), nullptr);
  Watcher& watcher = watchers_[id];
  watcher.id = id;
  watcher.connection = connection;
  watcher.output = "retry: 1000\n";
  watcher.output += FormatPosition(request.after);
  watcher.request = std::move(request);
  watcher.client = std::move(client);
  behind_.push_back(id);
}

void Watchers::Remove(uint64_t id) {
  const auto found = watchers_.find(id);
  if (found == watchers_.end()) return;
  SetState(&found->second, State::kBackedUp);
  server_->clients().Remove(found->second.client.get());
  watchers_.erase(found);
  if (watchers_.empty()) server_->replica().interest().AddKeys(-1);
}

void Watchers::OnDrained(uint64_t id) {
  Watcher& watcher = watchers_.at(id);
  if (watcher.state == State::kBackedUp) SetState(&watcher, State::kBehind);
}

void Watchers::EndAll(std::string_view why) {
  ForEach([&](Watcher* watcher) { End(watcher, "service_unavailable", why); });
}

size_t Watchers::Handle(const engine::Event& event) {
  using enum engine::EventKind;
  if (watchers_.empty()) return 0;
  stream_changed_ |= event.kind == kKey ? event.key == stream_key_
                                        : event.kind == kDatabase || event.kind == kEverything;
  return 0;
}

// A View without read permission suffices: it shows only committed changes, and Handle reports the
// later ones.
void Watchers::Run() {
  if (!HasRunnable()) return;
  stream_changed_ = false;
  const std::unique_ptr<engine::View> view = server_->replica().NewView();
  // After taking the View, so that no change is sent under rules that were revoked before it.
  CheckAccess();
  if (const std::optional<types::Stream> stream = changes::FindStream(*view, &stream_key_)) {
    ServeCaughtUp(*stream);
    return ServeBehind(*stream);
  }
  ForEach([this](Watcher* watcher) { End(watcher, "gone", kMissedChangesError); });
  behind_.clear();
}

void Watchers::ServeCaughtUp(const types::Stream& stream) {
  if (by_key_.empty() && by_prefix_.empty()) position_ = stream.info().last_id;
  std::vector<Watcher*> receivers, served;
  size_t count = 0, bytes = 0;
  const ReadEnd end = ReadChanges(stream, &position_, [&](StreamId id, const Change& change) {
    bool has_room = ++count < kMaxWatchedChanges;
    FindReceivers(change, &receivers);
    const std::string event = receivers.empty() ? "" : FormatEvent(id, change);
    for (Watcher* watcher : receivers) {
      if (bytes >= kMaxWatchOutputBytes) {
        SetState(watcher, State::kBehind);
        continue;
      }
      if (watcher->output.empty()) served.push_back(watcher);
      watcher->output += event;
      bytes += event.size();
      has_room = has_room && watcher->output.size() < kWatchChunkBytes;
    }
    return has_room && bytes < kMaxWatchOutputBytes / 2;
  });
  for (Watcher* watcher : served) Send(watcher);
  stream_changed_ = end == ReadEnd::kStopped;
  if (end != ReadEnd::kGap) return;
  ForEach([this](Watcher* watcher) {
    if (watcher->state == State::kCaughtUp) End(watcher, "gone", kMissedChangesError);
  });
  position_ = stream.info().last_id;
}

void Watchers::ServeBehind(const types::Stream& stream) {
  size_t count = 0, bytes = 0;
  const auto has_room = [&] { return count < kMaxWatchedChanges && bytes < kMaxWatchOutputBytes; };
  for (size_t left = behind_.size(); left > 0 && has_room(); --left) {
    const uint64_t id = behind_.front();
    behind_.pop_front();
    if (!watchers_.contains(id)) continue;
    Watcher* watcher = &watchers_.at(id);
    if (watcher->user == nullptr && !Authorize(watcher)) continue;
    if (watcher->connection->IsBackedUp()) {
      SetState(watcher, State::kBackedUp);
      continue;
    }
    WatchRequest& request = watcher->request;
    const ReadEnd end = ReadChanges(stream, &request.after, [&](StreamId at, const Change& change) {
      ++count;
      bytes += change.key.size() + change.value.value_or("").size();
      if (Concerns(change, request, *watcher->user)) watcher->output += FormatEvent(at, change);
      return has_room() && watcher->output.size() < kWatchChunkBytes && at != position_;
    });
    if (end == ReadEnd::kGap) {
      End(watcher, "gone", kMissedChangesError);
      continue;
    }
    SetState(watcher, request.after == position_ ? State::kCaughtUp : State::kBehind);
    Send(watcher);
  }
}

void Watchers::FindReceivers(const Change& change, std::vector<Watcher*>* receivers) const {
  receivers->clear();
  const auto search = [&](const Index& index, std::string_view name) {
    auto [it, end] =
        change.is_of_database() ? std::pair(index.begin(), index.end()) : index.equal_range(name);
    for (; it != end; ++it) {
      for (Watcher* watcher : it->second) {
        if (Concerns(change, watcher->request, *watcher->user)) receivers->push_back(watcher);
      }
    }
  };
  search(by_key_, change.key);
  for (const auto& [length, index] : by_prefix_) {
    if (length > change.key.size() && !change.is_of_database()) break;
    search(index, change.key.substr(0, length));
  }
}

void Watchers::SetState(Watcher* watcher, State state) {
  const State before = std::exchange(watcher->state, state);
  if (state == State::kBehind) behind_.push_back(watcher->id);
  if (before != State::kCaughtUp && state != State::kCaughtUp) return;
  WatchRequest& request = watcher->request;
  Index& index = request.is_prefix ? by_prefix_[request.key.size()] : by_key_;
  std::set<Watcher*>& same = index[request.key];
  if (state == State::kCaughtUp) {
    same.insert(watcher);
    return;
  }
  request.after = position_;
  same.erase(watcher);
  if (same.empty()) index.erase(request.key);
  if (index.empty() && request.is_prefix) by_prefix_.erase(request.key.size());
}

void Watchers::Send(Watcher* watcher) {
  if (watcher->output.empty()) return;
  watcher->sent_ms = now_ms_;
  // A connection outlives its watcher, and is not backed up once it is closed.
  WatchConnection* connection = watcher->connection;
  connection->SendEvents(std::exchange(watcher->output, {}));
  if (connection->IsBackedUp() && watcher->state == State::kCaughtUp) {
    SetState(watcher, State::kBackedUp);
  }
}

void Watchers::End(Watcher* watcher, std::string_view error, std::string_view why) {
  JsonObject json;
  json.AddText("error", error);
  json.AddText("message", why);
  const std::string events =
      fmt::format("{}event: error\ndata: {}\n\n", watcher->output, json.Finish());
  WatchConnection* connection = watcher->connection;
  Remove(watcher->id);
  connection->EndEvents(events);
}

bool Watchers::Authorize(Watcher* watcher) {
  watcher->user = watcher->connection->Authorize(watcher->request);
  if (watcher->user == nullptr) {
    End(watcher, "forbidden", "the credentials or permissions of this watch were revoked");
    return false;
  }
  server_->clients().SetUser(watcher->client.get(), watcher->user->name());
  return true;
}

void Watchers::CheckAccess() {
  const uint64_t users = server_->replica().interest().users_version();
  const uint64_t limits = server_->limits_version();
  if (users == users_version_ && limits == limits_version_) return;
  users_version_ = users;
  limits_version_ = limits;
  ForEach([this](Watcher* watcher) { Authorize(watcher); });
}

void Watchers::Tick(int64_t now_ms) {
  now_ms_ = now_ms;
  if (watchers_.empty() || server_->replica().Info().leader != 0) leader_seen_ms_ = now_ms;
  if (watchers_.empty()) return;
  if (now_ms - leader_seen_ms_ >= server_->config().settings()->request_timeout_ms) {
    return EndAll("this node has no leader and may miss changes; resume on another node");
  }
  CheckAccess();
  ForEach([this](Watcher* watcher) {
    if (watcher->client->kill_requested) {
      return End(watcher, "service_unavailable", "closed by CLIENT KILL");
    }
    if (now_ms_ - watcher->sent_ms < kWatchHeartbeatMs || watcher->connection->IsBackedUp()) return;
    watcher->output +=
        FormatPosition(watcher->state == State::kCaughtUp ? position_ : watcher->request.after);
    Send(watcher);
  });
}

void Watchers::ForEach(const std::function<void(Watcher*)>& visit) {
  for (auto it = watchers_.begin(); it != watchers_.end();) visit(&(it++)->second);
}

}  // namespace metastore::net

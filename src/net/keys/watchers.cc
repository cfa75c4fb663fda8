#include "net/keys/watchers.h"

#include <fmt/core.h>

#include <algorithm>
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

// What a permission check counts towards kMaxWatchOutputBytes.
constexpr size_t kCheckBytes = 64;
// Of changes, per load from the disk.
constexpr size_t kLoadedBytes = 128 << 10;

void LoadChanges(StreamId after, const engine::View& view) {
  const std::optional<types::Stream> stream = changes::FindStream(view);
  if (!stream) return;
  size_t bytes = 0;
  ReadChanges(*stream, &after, [&bytes](StreamId, const Change& change) {
    bytes += kCheckBytes + change.key.size() + change.value.value_or("").size();
    return bytes < kLoadedBytes;
  });
}

}  // namespace

std::string FormatEvent(std::string_view id, const Change& change,
                        std::optional<shards::ShardId> shard) {
  JsonObject json;
  json.AddText("event", change.event);
  if (!change.is_of_database()) AddKey(change.key, &json);
  if (change.is_of_database() && shard) json.AddNumber("shard", *shard);
  json.AddNumber("revision", change.revision);
  if (!change.type.empty()) json.AddText("type", change.type);
  if (change.expires_at_ms) json.AddNumber("expires_at_ms", *change.expires_at_ms);
  if (change.value) json.AddBytes("value", *change.value);
  return fmt::format("id: {}\nevent: {}\ndata: {}\n\n", id, change.event, json.Finish());
}

std::string FormatPosition(std::string_view id) { return fmt::format("id: {}\n\n", id); }

std::string FormatError(std::string_view error, std::string_view why) {
  JsonObject json;
  json.AddText("error", error);
  json.AddText("message", why);
  return fmt::format("event: error\ndata: {}\n\n", json.Finish());
}

void Watchers::Add(uint64_t id, WatchConnection* connection, WatchRequest request,
                   std::unique_ptr<server::Session> client) {
  if (watchers_.empty()) server_->replica().interest().AddKeys(1);
  server_->clients().Add(client.get(), nullptr);
  Watcher& watcher = watchers_[id];
  watcher.id = id;
  watcher.connection = connection;
  watcher.output = "retry: 1000\n";
  watcher.output += FormatPosition(request.after.ToString());
  watcher.request = std::move(request);
  watcher.client = std::move(client);
  if (!Authorize(&watcher)) return;
  Wait(&watcher);
  Send(&watcher);
}

void Watchers::Remove(uint64_t id) {
  const auto found = watchers_.find(id);
  if (found == watchers_.end()) return;
  Detach(&found->second);
  server_->clients().Remove(found->second.client.get());
  watchers_.erase(found);
  if (watchers_.empty()) server_->replica().interest().AddKeys(-1);
}

void Watchers::OnDrained(uint64_t id) {
  const auto found = watchers_.find(id);
  if (found != watchers_.end() && found->second.group == nullptr) Wait(&found->second);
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

// A sweep that waits for the disk does not hold up the live group.
bool Watchers::HasRunnable() const {
  if (stream_loader_.loading() || live_.loader.loading()) return false;
  return stream_changed_ || (!sweep_.loader.loading() && (!waiting_.empty() || !sweep_.empty()));
}

// A View without read permission suffices: it shows only committed changes, and Handle reports the
// later ones.
void Watchers::Run() {
  if (!HasRunnable()) return;
  stream_changed_ = false;
  const std::unique_ptr<engine::View> view = server_->replica().NewView();
  if (is_sharded_()) return EndAll("the cluster has several shards now; resume from the last ID");
  // After taking the View, so that no change is sent under rules that were revoked before it.
  CheckAccess();
  std::optional<types::Stream> stream;
  if (!stream_loader_.Try([&] {
        if (auto found = changes::FindStream(*view, &stream_key_))
          stream.emplace(std::move(*found));
      })) {
    stream_changed_ = true;
    return stream_loader_.Start(disk_,
                                [](const engine::View& later) { changes::FindStream(later); });
  }
  if (!stream)
    return ForEach([this](Watcher* watcher) { End(watcher, "gone", kMissedChangesError); });
  if (!live_.empty()) stream_changed_ = Serve(*stream, &live_) == ReadEnd::kStopped;
  if (live_.empty()) live_.position = stream->info().last_id;
  // Twice the pace of the live group, which it could otherwise never reach under load.
  Sweep(*stream);
  Sweep(*stream);
  PickUp(&live_);
}

ReadEnd Watchers::Read(const types::Stream& stream, Group* group,
                       const std::function<bool(StreamId, const Change&)>& visit) {
  const StreamId from = group->position;
  ReadEnd end = ReadEnd::kStopped;
  if (group->loader.Try([&] { end = ReadChanges(stream, &group->position, visit); })) return end;
  if (group->position != from) group->loader.OnProgress();
  group->loader.Start(disk_, std::bind_front(LoadChanges, group->position));
  return ReadEnd::kStopped;
}

ReadEnd Watchers::Serve(const types::Stream& stream, Group* group) {
  std::vector<Watcher*> served;
  size_t count = 0, bytes = 0;
  const ReadEnd end = Read(stream, group, [&](StreamId id, const Change& change) {
    PickUp(group);
    bool go_on = ++count < kMaxWatchedChanges && id.seq != live_.position.seq;
    bytes += change.key.size() + change.value.value_or("").size();
    if (change.db != 0 && change.other_db != 0) return go_on && bytes < kMaxWatchOutputBytes;
    std::string event;
    for (Watcher* watcher : change.is_of_database() ? group->Find() : group->Find(change.key)) {
      bytes += kCheckBytes;
      if (!change.is_of_database() && !MaySee(*watcher->user, change.key)) continue;
      if (bytes >= 2 * kMaxWatchOutputBytes && !event.empty()) {
        Wait(watcher);
        continue;
      }
      if (event.empty()) event = FormatEvent(id.ToString(), change);
      if (watcher->output.empty()) served.push_back(watcher);
      watcher->output += event;
      bytes += event.size();
      go_on = go_on && watcher->output.size() < kWatchChunkBytes;
    }
    return go_on && bytes < kMaxWatchOutputBytes;
  });
  for (Watcher* watcher : served) Send(watcher);
  if (end != ReadEnd::kGap) return end;
  for (Watcher* watcher : group->Find()) End(watcher, "gone", kMissedChangesError);
  return end;
}

// An empty sweep moves on to the next waiting watcher before it starts over, so none starves.
void Watchers::Sweep(const types::Stream& stream) {
  if (sweep_.loader.loading()) return;
  if (sweep_.empty()) {
    const auto is_behind = [this](auto it) {
      return it != waiting_.end() && it->first < live_.position.seq;
    };
    auto next = waiting_.lower_bound({sweep_.position.seq + 1, 0});
    if (!is_behind(next)) next = waiting_.begin();
    if (!is_behind(next)) return;
    sweep_.position = watchers_.at(next->second).request.after;
    PickUp(&sweep_);
  }
  Serve(stream, &sweep_);
  if (sweep_.position.seq != live_.position.seq) return;
  for (Watcher* watcher : sweep_.Find()) Wait(watcher);
}

std::vector<Watchers::Watcher*> Watchers::Group::Find(std::optional<std::string_view> key) const {
  std::vector<Watcher*> found;
  const auto search = [&](const Index& index, size_t length) {
    auto [it, end] =
        key ? index.equal_range(key->substr(0, length)) : std::pair(index.begin(), index.end());
    for (; it != end; ++it) found.insert(found.end(), it->second.begin(), it->second.end());
  };
  search(by_key, std::string_view::npos);
  for (const auto& [length, index] : by_prefix) {
    if (key && length > key->size()) break;
    search(index, length);
  }
  return found;
}

void Watchers::PickUp(Group* group) {
  const uint64_t seq = group->position.seq;
  for (auto it = waiting_.lower_bound({seq, 0}); it != waiting_.end() && it->first == seq;
       it = waiting_.erase(it)) {
    Watcher* watcher = &watchers_.at(it->second);
    const std::string& key = watcher->request.key;
    Index& index = watcher->request.is_prefix ? group->by_prefix[key.size()] : group->by_key;
    index[key].insert(watcher);
    watcher->group = group;
  }
}

void Watchers::Wait(Watcher* watcher) {
  Detach(watcher);
  waiting_.emplace(watcher->request.after.seq, watcher->id);
}

void Watchers::Detach(Watcher* watcher) {
  WatchRequest& request = watcher->request;
  waiting_.erase({request.after.seq, watcher->id});
  Group* group = std::exchange(watcher->group, nullptr);
  if (group == nullptr) return;
  request.after = group->position;
  Index& index = request.is_prefix ? group->by_prefix[request.key.size()] : group->by_key;
  const auto same = index.find(request.key);
  same->second.erase(watcher);
  if (same->second.empty()) index.erase(same);
  if (index.empty() && request.is_prefix) group->by_prefix.erase(request.key.size());
}

void Watchers::Send(Watcher* watcher) {
  if (watcher->output.empty()) return;
  watcher->sent_ms = now_ms_;
  // A connection outlives its watcher, and is not backed up once it is closed.
  WatchConnection* connection = watcher->connection;
  connection->SendEvents(std::exchange(watcher->output, {}));
  if (connection->IsBackedUp()) Detach(watcher);
}

void Watchers::End(Watcher* watcher, std::string_view error, std::string_view why) {
  const std::string events = watcher->output + FormatError(error, why);
  WatchConnection* connection = watcher->connection;
  Remove(watcher->id);
  connection->EndEvents(events);
}

bool Watchers::Authorize(Watcher* watcher) {
  watcher->user = watcher->connection->Authorize(watcher->request);
  if (watcher->user == nullptr) {
    End(watcher, "forbidden", kWatchRevokedError);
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

// A node whose disk is full or hangs still hears from the leader, but falls behind the majority.
bool Watchers::NodeIsCurrent() {
  const replica::ReplicaInfo info = server_->replica().Info();
  const bool has_advanced = std::exchange(applied_index_, info.applied_index) != info.applied_index;
  const bool is_behind =
      info.commit_index > info.applied_index ||
      std::ranges::any_of(info.copies, [&](uint64_t index) { return index > info.applied_index; });
  return info.leader != 0 && (has_advanced || !is_behind);
}

void Watchers::Tick(int64_t now_ms) {
  now_ms_ = now_ms;
  if (watchers_.empty() || NodeIsCurrent()) current_at_ms_ = now_ms;
  if (watchers_.empty()) return;
  if (now_ms - current_at_ms_ >= server_->PatienceMs()) {
    return EndAll("this node has no leader or cannot apply the log; resume on another node");
  }
  CheckAccess();
  ForEach([this](Watcher* watcher) {
    if (watcher->client->kill_requested) {
      return End(watcher, "service_unavailable", "closed by CLIENT KILL");
    }
    if (now_ms_ - watcher->sent_ms < kWatchHeartbeatMs || watcher->connection->IsBackedUp()) return;
    const StreamId position =
        watcher->group != nullptr ? watcher->group->position : watcher->request.after;
    watcher->output += FormatPosition(position.ToString());
    Send(watcher);
  });
}

void Watchers::ForEach(const std::function<void(Watcher*)>& visit) {
  for (auto it = watchers_.begin(); it != watchers_.end();) visit(&(it++)->second);
}

}  // namespace metastore::net

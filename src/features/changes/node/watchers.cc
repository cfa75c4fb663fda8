#include "features/changes/node/watchers.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "net/http_server.h"
#include "net/io_loop.h"
#include "net/keys/listing.h"

namespace metastore::changes {
namespace {

using types::StreamId;

// What a permission check counts towards kMaxWatchOutputBytes.
constexpr size_t kCheckBytes = 64;
// Of changes, per load from the disk.
constexpr size_t kLoadedBytes = 128 << 10;

void LoadChanges(StreamId after, const engine::View& view) {
  const std::optional<types::Stream> stream = FindStream(view);
  if (!stream) return;
  size_t bytes = 0;
  ReadChanges(*stream, &after, [&bytes](StreamId, const Change& change) {
    bytes += kCheckBytes + change.key.size() + change.value.value_or("").size();
    return bytes < kLoadedBytes;
  });
}

}  // namespace

Watchers::Watchers(net::IoLoop* loop, net::HttpServer* http)
    : WatcherSet(&loop->server()), http_(http), disk_(loop->dispatcher().disk_threads()) {
  loop->dispatcher().AddListener(this);
}

void Watchers::OnAdded(Watcher* watcher) {
  if (watchers_.size() == 1) server_->replica().interest().AddKeys(1);
  Wait(watcher);
}

void Watchers::OnRemoving(Watcher* watcher) {
  Detach(watcher);
  if (watchers_.size() == 1) server_->replica().interest().AddKeys(-1);
}

void Watchers::OnWatcherDrained(uint64_t id) {
  const auto found = watchers_.find(id);
  if (found != watchers_.end() && found->second.group == LocalPlace::kNone) Wait(&found->second);
}

std::string Watchers::EventIdOf(const Watcher& watcher) const {
  if (watcher.group == LocalPlace::kNone) return watcher.request.after.ToString();
  return (watcher.group == LocalPlace::kLive ? live_ : sweep_).position.ToString();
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
  if (stream_loader_.running() || live_.loader.running()) return false;
  return stream_changed_ || (!sweep_.loader.running() && (!waiting_.empty() || !sweep_.empty()));
}

// A View without read permission suffices: it shows only committed changes, and Handle reports the
// later ones.
void Watchers::Run() {
  if (!HasRunnable()) return;
  stream_changed_ = false;
  const std::unique_ptr<engine::View> view = server_->replica().NewView();
  // This comes before a watch can pass the marker of a move.
  if (http_->IsSplit())
    return EndWatchers("the cluster has several shards now; resume from the last ID");
  CheckAccess();
  std::optional<types::Stream> stream;
  if (!stream_loader_.Try([&] {
        if (auto found = FindStream(*view, &stream_key_)) stream.emplace(std::move(*found));
      })) {
    stream_changed_ = true;
    return stream_loader_.Load(disk_, [](const engine::View& later) { FindStream(later); });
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
  group->loader.Load(disk_, std::bind_front(LoadChanges, group->position));
  return ReadEnd::kStopped;
}

// Every member of a group has been offered exactly the changes up to the group's position, which
// advances after each visit. A watcher joins only when that position equals its own, and takes the
// position with it when it leaves, so it neither misses nor repeats a change. The sweep stops at
// the live group's position, where its members can change over.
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
      if (!change.is_of_database() && !net::MaySee(*watcher->user, change.key)) continue;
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
  if (sweep_.loader.running()) return;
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
    watcher->group = group->name;
  }
}

void Watchers::Wait(Watcher* watcher) {
  Detach(watcher);
  waiting_.emplace(watcher->request.after.seq, watcher->id);
}

void Watchers::Detach(Watcher* watcher) {
  net::WatchRequest& request = watcher->request;
  waiting_.erase({request.after.seq, watcher->id});
  if (watcher->group == LocalPlace::kNone) return;
  Group* const group = watcher->group == LocalPlace::kLive ? &live_ : &sweep_;
  watcher->group = LocalPlace::kNone;
  request.after = group->position;
  Index& index = request.is_prefix ? group->by_prefix[request.key.size()] : group->by_key;
  const auto same = index.find(request.key);
  same->second.erase(watcher);
  if (same->second.empty()) index.erase(same);
  if (index.empty() && request.is_prefix) group->by_prefix.erase(request.key.size());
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

void Watchers::Tick() {
  const int64_t now_ms = NowMs();
  if (watchers_.empty() || NodeIsCurrent()) current_at_ms_ = now_ms;
  if (watchers_.empty()) return;
  if (now_ms - current_at_ms_ >= server_->PatienceMs()) {
    return EndWatchers("this node has no leader or cannot apply the log; resume on another node");
  }
  Maintain();
}

}  // namespace metastore::changes

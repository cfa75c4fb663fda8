#include "tests/shard_simulator/incidents.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "features/sharding/node/shared/copier.h"
#include "features/sharding/state/directory_requests.h"
#include "machine/shards/copy.h"
#include "machine/shards/published.h"
#include "tests/shard_simulator/ledger.h"
#include "tests/shard_simulator/operator.h"
#include "tests/shard_simulator/repairs.h"
#include "tests/shard_simulator/shard_node.h"

namespace metastore::sharding {
namespace {

using engine::SlotState;

constexpr int64_t kPollMs = 50;
constexpr int64_t kDeadlineMs = 120'000;
// No message of a shard's lost past arrives later than this.
constexpr int64_t kEchoMs = 5000;
constexpr int kWriters = 3;

// What decides which writes a shard may take with it when it loses its state.
struct Damage {
  // The victim's own writes are at risk from its image until the repair. Earlier ones, and those of
  // other shards, are at risk only if the victim had their last copy, and its image lacks them.
  bool Excuses(const Ledger::Write& write) const {
    if (write.shard == victim && write.acknowledged_ms >= struck_ms) return true;
    if (write.sent_ms > struck_ms || !only_there.Contains(write.slot)) return false;
    if (kept.contains(write.shard) && kept.at(write.shard).Contains(write.slot)) return false;
    return write.acknowledged_ms >= image_ms || !in_image.Contains(write.slot);
  }

  ShardId victim = 0;
  int64_t image_ms = 0;
  SlotSet in_image;
  int64_t struck_ms = 0;
  SlotSet only_there;
  std::map<ShardId, SlotSet> kept;  // by their sources, at the repair
};

class IncidentRun {
 public:
  IncidentRun(uint64_t seed, IncidentCounts* counts)
      : world_({.seed = seed,
                .move_batch_bytes = seed % 3 == 0 ? 1000U : 1U << 30,
                .clock_skew_ms = seed % 5 == 0 ? 100 : 0}),
        counts_(*counts) {}
  ~IncidentRun() { world_.tasks().Stop(); }

  std::string Run() {
    if (!JoinShards(&world_)) return "the shards did not form a cluster";
    const bool has_faults = random_.OneIn(2);
    world_.set_lossy(has_faults);
    if (has_faults) Repeat(4000, [this] { InjectFault(&world_); });
    for (int i = 0; i < kWriters; ++i) Repeat(60, [this] { ledger_.Append(); });
    Repeat(800, [this] { OrderOrCancel(); });
    Repeat(1500, [this] { ChangeUsersAndOptions(); });
    Repeat(kPollMs, [this] { WatchHealthyShards(); });
    if (!world_.Complete(10 * kDeadlineMs, [this] { Operate(); })) world_.Fail("the run is stuck");
    if (world_.failure().empty()) {
      CheckShards(&world_);
      counts_.surviving_writes += ledger_.Judge();
    }
    return world_.failure().empty() ? "" : world_.failure() + "\n" + story_ + DescribeShards();
  }

 private:
  // What a shard has had at the highest index that was seen.
  struct Shared {
    raft::Index index = 0;
    std::set<std::string> users;
    std::set<std::string> options;
  };

  bool stopped() { return world_.tasks().stopped(); }
  void Idle(uint64_t most_ms) {
    world_.tasks().Wait(1 + static_cast<int64_t>(random_.Uniform(most_ms)));
  }
  void Tell(const std::string& event) {
    story_ += fmt::format("{} ms: {}\n", world_.now_ms(), event);
  }

  void Repeat(uint64_t most_pause_ms, const std::function<void()>& action) {
    world_.tasks().Spawn([this, most_pause_ms, action] {
      ++busy_;
      for (; going_ && !stopped(); Idle(most_pause_ms)) action();
      --busy_;
    });
  }

  void Insist(const std::string& what, const std::function<bool()>& attempt) {
    const int64_t end_ms = world_.now_ms() + kDeadlineMs;
    while (!stopped() && !attempt()) {
      if (world_.now_ms() > end_ms) world_.Fail("it took too long until " + what);
      world_.tasks().Wait(kPollMs - world_.now_ms() % kPollMs);
    }
  }

  void Operate() {
    Idle(2000);
    // A second incident meets what the first repair has left. A loss can only be the last.
    const ShardId victim = AnyShard();
    if (random_.OneIn(2)) {
      const bool silently = random_.OneIn(2);
      GoBack(random_.OneIn(2) ? victim : AnyShard(), silently);
    }
    const uint64_t kind = world_.options().seed % 4;
    if (world_.options().seed % 8 == 4) {
      // Only the users and options can show a rollback that spans no move.
      slots_stay_ = true;
      world_.tasks().Wait(kEchoMs);
      Insist("the moves ended", [this] { return IsSettled(&world_); });
      for (const ShardId shard : {0, 1}) GoBack(shard, /*silently=*/true);
    } else if (kind < 2) {
      GoBack(victim, /*silently=*/kind == 0);
    }
    if (kind == 2) Outage(victim);
    if (kind == 3) Lose();
    Idle(1000);
    going_ = false;
    world_.set_lossy(false);
    Insist("the moves ended", [this] { return busy_ == 0 && IsSettled(&world_); });
    // Every shard can still give slots away.
    const std::vector<ShardId> running = world_.RunningShards();
    const ShardId heir = running[random_.Uniform(running.size())];
    Insist("one shard had all slots", [this, heir] {
      if (!IsSettled(&world_)) return false;
      if (world_.StatesOf(heir)->Readable() == SlotSet::All()) return true;
      Order(&world_, SlotSet::All(), heir);
      return false;
    });
    Insist("all shards had the same users and options", [this] { return SharesUsers(); });
  }

  void OrderOrCancel() {
    if (slots_stay_) return;
    OrderSomeMove(&world_);
    if (!random_.OneIn(6)) return;
    AwaitStep(&world_);
    const std::string request = shards::EncodeFields(DirectoryRequest::kCancel, kAllOrders);
    counts_.cancels += Request(&world_, shards::kFirstShard, request).ok() ? 1 : 0;
  }

  // Users and options are only added, so that an older copy is easy to tell.
  void ChangeUsersAndOptions() {
    if (users_are_left_alone_) return;
    const std::string number = std::to_string(world_.now_ms());
    static constexpr const char* kOptions[] = {"once-retention",       "maxmemory-samples",
                                               "lfu-log-factor",       "lfu-decay-time",
                                               "stream-idmp-duration", "stream-idmp-maxsize"};
    const char* const option =
        random_.OneIn(3) ? kOptions[random_.Uniform(std::size(kOptions))] : nullptr;
    const auto work = [number, option](Port& port) -> Result<std::string> {
      if (option != nullptr) return ChangeOptionsEverywhere(port, {{option, "42"}}, 1000);
      replica::BatchBuilder batch;
      const std::string_view args[] = {"ACL", "SETUSER", number};
      batch.Add(replica::ItemKind::kWrite, 2, 0, args);
      return ChangeUsersEverywhere(port, batch.Take(), 1000);
    };
    const Result<std::string> reply = RunOn(&world_, AnyShard(), work);
    counts_.user_changes += reply.ok() && reply->starts_with('+') ? 1 : 0;
  }

  ShardId AnyShard() { return static_cast<ShardId>(random_.Uniform(world_.options().shards)); }

  void WatchHealthyShards() {
    for (const ShardId shard : world_.RunningShards()) {
      ShardNode* const node = world_.Freshest(shard);
      Shared& last = shared_[shard];
      if (shard == victim_ || node == nullptr || node->applied() <= last.index) continue;
      if (node->detached()) world_.Fail(fmt::format("healthy shard {} has detached", shard));
      const shards::SharedCopy copy = shards::SharedCopy::Of(*node->Peek());
      Shared now = {node->applied(), {}, {}};
      for (const auto& [name, value] : copy.options) now.options.insert(name + "=" + value);
      for (const auto& [name, user] : copy.users) now.users.insert(name);
      if (!std::ranges::includes(now.users, last.users) ||
          !std::ranges::includes(now.options, last.options)) {
        world_.Fail(fmt::format("the users or options of healthy shard {} went back", shard));
      }
      last = std::move(now);
    }
  }

  bool SharesUsers() {
    std::set<std::string> digests;
    for (const ShardId shard : world_.RunningShards()) {
      ShardNode* const node = world_.Freshest(shard);
      digests.insert(node == nullptr ? "" : shards::SharedCopy::Of(*node->Peek()).Digest());
    }
    return digests.size() == 1;
  }

  SlotSet SlotsIn(ShardId shard, SlotState state) {
    const ShardNode* const node = world_.Freshest(shard);
    const auto states = node ? shards::PublishedOf(node->interest()).states() : nullptr;
    return states != nullptr && states->Any(state) ? states->In(state) : SlotSet();
  }

  // Waits for a step of a move, in which the shard takes part if possible.
  void AwaitStepOf(ShardId shard) {
    static constexpr SlotState kSteps[] = {SlotState::kCopying,  SlotState::kImporting,
                                           SlotState::kFrozen,   SlotState::kPrepared,
                                           SlotState::kPrepared, SlotState::kDropping};
    // The short time between Release and the target's acknowledgement.
    if (random_.OneIn(3)) {
      world_.tasks().Wait(3000, [this, shard] {
        return std::ranges::any_of(world_.RunningShards(), [&](ShardId other) {
          return SlotsIn(other, SlotState::kDropping)
              .Overlaps(SlotsIn(shard, SlotState::kPrepared));
        });
      });
      return;
    }
    const SlotState step = kSteps[random_.Uniform(std::size(kSteps))];
    world_.tasks().Wait(2000, [&] { return !SlotsIn(shard, step).empty(); });
    Idle(15);
  }

  // A target keeps what it has prepared, unless a source that runs denies the release.
  void Strike(Damage* damage, bool silently) {
    const engine::SlotStates::Pointer states = world_.StatesOf(damage->victim);
    damage->struck_ms = world_.now_ms();
    damage->only_there = states->Readable();
    if (silently) damage->only_there |= states->In(SlotState::kDropping);
    for (const ShardId shard : world_.RunningShards()) {
      if (shard != damage->victim) damage->only_there -= world_.StatesOf(shard)->Readable();
    }
    victim_ = damage->victim;
    world_.Stop(damage->victim);
    world_.TolerateSecondOwner(damage->victim, true);
  }

  bool TryRepair(Damage* damage, std::optional<ShardId> lost) {
    const Status status = Repair(&world_, lost, [&](const backup::Surveys& surveys) {
      Tell("surveyed\n" + DescribeShards());
      for (const auto& [id, survey] : surveys) {
        for (const shards::Outgoing& move : survey.unacknowledged) {
          if (move.to != damage->victim) continue;
          ++counts_.kept_batches;
          // Until then, the source may yet receive the acknowledgement of the lost state.
          if (world_.now_ms() > damage->struck_ms + kEchoMs) damage->kept[id] |= move.slots;
        }
      }
    });
    Tell(status.ok() ? "repaired" : "the repair failed: " + status.message());
    return status.ok();
  }

  void GoBack(ShardId victim, bool silently) {
    Damage damage;
    damage.victim = victim;
    AwaitStepOf(victim);
    damage.image_ms = world_.now_ms();
    damage.in_image = world_.StatesOf(victim)->Readable();
    const ShardImage image = world_.TakeImage(victim);
    Tell(fmt::format("an image of shard {} is taken\n{}", victim, DescribeShards()));
    if (slots_stay_) {
      const uint64_t before = counts_.user_changes;
      Insist("the users changed", [&] { return counts_.user_changes > before + 2; });
      users_are_left_alone_ = true;
      world_.tasks().Wait(1000);
    } else if (!random_.OneIn(4)) {
      Idle(2500);
      AwaitStepOf(victim);
    } else {
      Idle(30);
    }
    if (stopped()) return;
    Tell(fmt::format("it is {}\n{}", silently ? "rolled back" : "restored", DescribeShards()));
    ++(silently ? counts_.rollbacks : counts_.restores);
    Strike(&damage, silently);
    // Shard 0 cannot know that its users are old before it has heard from another shard. For
    // the others, the next change would hide an old copy.
    users_are_left_alone_ = silently && (victim == shards::kFirstShard || slots_stay_);
    if (silently) {
      world_.PutBack(victim, image);
    } else {
      Restore(&world_, victim, image, ShardNode::WallMsAt(damage.image_ms));
    }
    Idle(random_.OneIn(3) ? 2 * kEchoMs : 500);
    world_.Resume(victim);
    Insist("the shard was repaired", [&] {
      const ShardNode* const node = world_.Freshest(victim);
      if (node == nullptr || !node->detached()) {
        return (!silently || world_.now_ms() > damage.struck_ms + kEchoMs) && HasRejoined(victim);
      }
      // A restored shard's earlier entries have been applied by now.
      if (!silently) world_.TolerateSecondOwner(victim, false);
      Idle(1000);
      counts_.attached += TryRepair(&damage, std::nullopt) ? 1 : 0;
      return false;
    });
    world_.TolerateSecondOwner(victim, false);
    EndIncident(damage);
  }

  // The shard is attached, has the users and the map of the others, and has no move of its past.
  bool HasRejoined(ShardId victim) {
    const int64_t began_ms = ShardNode::WallMsAt(world_.now_ms()) - 1000;
    const Result<std::string> answer = RunOn(&world_, victim, [](Port& port) {
      const Status status = port.Read().status();
      return status.ok() ? Result<std::string>(std::string()) : status;
    });
    ShardNode* const own = world_.Freshest(victim);
    if (!answer.ok() || own == nullptr || own->detached() || !SharesUsers()) return false;
    const std::optional<shards::Incoming> move = shards::ReadIncoming(*own->Peek());
    if (move && move->touched_ms < began_ms) return false;
    return std::ranges::all_of(world_.RunningShards(), [&](ShardId shard) {
      const ShardNode* const node = world_.Freshest(shard);
      return node != nullptr && (shard == victim || node->applied() >= shared_[shard].index) &&
             shards::PublishedOf(node->interest()).map()->owners ==
                 shards::PublishedOf(own->interest()).map()->owners;
    });
  }

  void EndIncident(const Damage& damage) {
    Tell("the incident is over");
    ledger_.Excuse([&damage](const Ledger::Write& write) { return damage.Excuses(write); });
    // A member that restarts replays the time in which it was detached.
    const ShardNode* const node = world_.Freshest(damage.victim);
    shared_[damage.victim] = {node == nullptr ? 0 : node->applied(), {}, {}};
    victim_.reset();
    users_are_left_alone_ = false;
  }

  void Outage(ShardId victim) {
    AwaitStepOf(victim);
    Tell(fmt::format("shard {} is down", victim));
    ++counts_.outages;
    world_.Stop(victim);
    world_.tasks().Wait(kEchoMs);
    Insist("the sources were free for other moves", [this, victim] {
      return std::ranges::all_of(world_.RunningShards(), [&](ShardId shard) {
        ShardNode* const node = world_.Freshest(shard);
        const auto move = node ? shards::ReadOutgoing(*node->Peek()) : std::nullopt;
        return node != nullptr && (!move || move->to != victim);
      });
    });
    Idle(2000);
    world_.Resume(victim);
  }

  void Lose() {
    Damage damage;
    damage.victim = static_cast<ShardId>(1 + random_.Uniform(world_.options().shards - 1));
    Idle(2000);
    AwaitStepOf(damage.victim);
    if (stopped()) return;
    Tell(fmt::format("shard {} is lost\n{}", damage.victim, DescribeShards()));
    ++counts_.losses;
    Strike(&damage, /*silently=*/false);
    Idle(random_.OneIn(3) ? 2 * kEchoMs : 500);
    Insist("the shard was given up", [&] { return TryRepair(&damage, damage.victim); });
    EndIncident(damage);
  }

  std::string DescribeShards() {
    std::string text;
    for (const ShardId shard : world_.RunningShards()) {
      ShardNode* const node = world_.Freshest(shard);
      if (node == nullptr) continue;
      const std::unique_ptr<engine::View> view = node->Peek();
      const std::optional<backup::Survey> survey = backup::Survey::Of(*view);
      if (!survey) continue;
      text += fmt::format("  shard {}{} holds {}; map", shard,
                          node->detached() ? " (detached)" : "", survey->held.ToString());
      for (const shards::OwnedRange& range : survey->map.owners) {
        text += fmt::format(" {}:{}@{}", range.first, range.owner.shard, range.owner.epoch);
      }
      if (const auto& in = survey->incoming) {
        text += fmt::format("; move {} of {} from {}{}", in->id, in->slots.ToString(), in->from,
                            in->prepared ? " is prepared" : "");
      }
      std::vector<shards::Outgoing> moves = shards::ReadParked(*view);
      if (const auto out = shards::ReadOutgoing(*view)) moves.push_back(*out);
      for (const shards::Outgoing& out : moves) {
        text += fmt::format("; move {} of {} to {} in phase {}", out.id, out.slots.ToString(),
                            out.to, static_cast<int>(out.phase));
      }
      text += fmt::format("; {} orders; {}\n", survey->map.orders.size(),
                          shards::ReadMoveHistory(*view).last_error);
    }
    return text;
  }

  World world_;
  Random& random_ = world_.random();
  IncidentCounts& counts_;
  Ledger ledger_{&world_};
  std::optional<ShardId> victim_;
  std::map<ShardId, Shared> shared_;
  bool going_ = true;
  int busy_ = 0;  // tasks of Repeat
  bool users_are_left_alone_ = false;
  bool slots_stay_ = false;
  std::string story_;  // for the report of a failure
};

}  // namespace

std::string SimulateIncidents(uint64_t seed, IncidentCounts* counts) {
  return IncidentRun(seed, counts).Run();
}

}  // namespace metastore::sharding

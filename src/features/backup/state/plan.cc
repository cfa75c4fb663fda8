#include "features/backup/state/plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace metastore::backup {
namespace {

using shards::Attachment;
using shards::ShardId;
using shards::ShardMap;
using shards::ShardStatus;

// The first shard's lost state may have had changes of the directory that no other shard has seen.
constexpr uint64_t kDirectoryVersionGap = 1 << 20;

class AttachPlanner {
 public:
  AttachPlanner(const Surveys& surveys, uint64_t raised_revision, std::optional<ShardId> lost,
                const LeftOut& left_out)
      : surveys_(surveys),
        raised_revision_(raised_revision),
        lost_(lost),
        left_out_(left_out),
        known_(MergedMap(surveys)) {
    for (const auto& [id, survey] : surveys) {
      if (survey.map.detached) returning_.push_back(id);
    }
  }

  // Give hands out only slots that have no owner yet, so no slot gets two, and the order of the
  // steps is the order of precedence. Running shards come first, then those that are left out,
  // sources that have kept the data of a released move, and the claims of restored shards. Nobody
  // has the data of the slots that remain, so they are reported as losses.
  Result<AttachPlan> Run() {
    RETURN_IF_ERROR(CheckShards());
    for (const auto& [id, survey] : surveys_) Claim(survey);
    for (const auto& [id, survey] : surveys_) {
      if (!survey.map.detached) Give(claims_[id], id);
    }
    for (const ShardId id : left_out_) Give(known_.SlotsOf(id), id);
    for (const auto& [id, survey] : surveys_) {
      for (const shards::Outgoing& move : survey.unacknowledged) SettleKept(id, move);
    }
    SettleRestoredClaims();
    SettleUnclaimed();
    for (auto& [id, attachment] : plan_.attachments) {
      attachment.map = FinalMap(id);
      attachment.map.own = id;
      attachment.raised_revision = raised_revision_;
      attachment.returning = lost_ ? std::vector{*lost_} : returning_;
    }
    return std::move(plan_);
  }

 private:
  bool founds_cluster() const { return returning_.size() == surveys_.size(); }

  Status CheckShards() const {
    if (!surveys_.contains(shards::kFirstShard)) {
      return Status::InvalidArgument(
          "shard 0 is missing; give one address of every restored shard, or the running cluster "
          "as --url");
    }
    for (const auto& [id, survey] : surveys_) {
      if (survey.map.cluster != known_.cluster) {
        return Status::InvalidArgument(fmt::format(
            "shards 0 and {} are from different clusters; restore backups of one cluster", id));
      }
      if (!founds_cluster() && known_.Find(id)->status == ShardStatus::kRemoved) {
        return Status::InvalidArgument(
            fmt::format("shard {} has been removed from the cluster since its backup", id));
      }
    }
    return Status::Ok();
  }

  // Whether a running shard has, or is about to get, a later copy of some slot of the move.
  bool IsSuperseded(const shards::Incoming& move) const {
    return std::ranges::any_of(surveys_, [&move](const auto& shard) {
      const Survey& other = shard.second;
      const auto& later = other.incoming;
      const auto has_slots = [&move](const auto& kept) { return kept.slots.Overlaps(move.slots); };
      return !other.map.detached &&
             (other.held.Overlaps(move.slots) ||
              std::ranges::any_of(other.unacknowledged, has_slots) ||
              (later && later->prepared && later->id > move.id && has_slots(*later)));
    });
  }

  bool IsReleased(const Survey& target, const shards::Incoming& move) const {
    if (move.prepared && move.from == lost_) return !IsSuperseded(move);
    if (move.prepared && left_out_.contains(move.from)) {
      return known_.SlotsOf(target.id()).ContainsAll(move.slots) && !IsSuperseded(move);
    }
    const auto source = surveys_.find(move.from);
    if (!move.prepared || source == surveys_.end()) return false;
    const auto found = source->second.decisions.find(target.id());
    const Decisions last = found == source->second.decisions.end() ? Decisions() : found->second;
    if (last.released == move.id) return true;
    // Only the part of the source's log that was lost could tell. Either outcome is safe, since the
    // source gives way, and the running target has the newer data.
    return !target.map.detached && source->second.map.detached && last.aborted < move.id &&
           !IsSuperseded(move);
  }

  void Claim(const Survey& survey) {
    SlotSet& claim = claims_[survey.id()] = survey.held;
    Attachment& attachment = plan_.attachments[survey.id()];
    if (!survey.incoming) return;
    const shards::Incoming& move = *survey.incoming;
    const bool released = IsReleased(survey, move);
    if (released) {
      claim |= move.slots;
      attachment.activates = move.id;
      const uint64_t revision = surveys_.contains(move.from) ? surveys_.at(move.from).revision : 0;
      attachment.source_revision = std::max(revision, raised_revision_);
    }
    if (!survey.map.detached && !IsAbsent(move.from)) return;
    plan_.notes.push_back(fmt::format("The move of slots {} from shard {} to shard {} is {}.",
                                      move.slots.ToString(), move.from, survey.id(),
                                      released ? "completed" : "aborted"));
  }

  bool IsAbsent(ShardId id) const { return id == lost_ || std::ranges::count(returning_, id) > 0; }

  // A restored shard's copy is the newer one only if it came by this move or a later one.
  void SettleKept(ShardId source, const shards::Outgoing& move) {
    if (!IsAbsent(move.to)) return;
    SlotSet slots = move.slots;
    for (const ShardId id : returning_) {
      const Survey& restored = surveys_.at(id);
      for (const int slot : claims_[id].Slots()) {
        const bool is_arriving = !restored.held.Contains(slot) && restored.incoming->id >= move.id;
        if (is_arriving || restored.map.OwnerOf(slot).epoch >= move.epoch)
          slots -= SlotSet(slot, slot);
      }
    }
    slots = Give(slots, source);
    if (slots.empty()) return;
    plan_.notes.push_back(fmt::format("Shard {} takes back slots {}, whose data it has kept.",
                                      source, slots.ToString()));
  }

  // Returns the slots that had no owner yet.
  SlotSet Give(SlotSet slots, ShardId id) {
    slots &= open_;
    open_ -= slots;
    owned_[id] |= slots;
    return slots;
  }

  // Of several claims, the one that the highest epoch supports wins.
  void SettleRestoredClaims() {
    for (const ShardId id : returning_) {
      SlotSet supported = claims_[id];
      supported &= known_.SlotsOf(id);
      Give(supported, id);
    }
    for (const ShardId id : returning_) Give(claims_[id], id);
    for (const ShardId id : returning_) {
      for (const auto& [winner, slots] : owned_) {
        SlotSet gone = claims_[id];
        gone &= slots;
        if (winner == id || gone.empty()) continue;
        if (founds_cluster()) {
          plan_.losses.push_back(
              fmt::format("Shards {} and {} both have slots {}; the copy of shard {} is older.", id,
                          winner, gone.ToString(), id));
        } else {
          plan_.notes.push_back(
              fmt::format("Shard {} drops slots {}, which have moved to shard {}.", id,
                          gone.ToString(), winner));
        }
      }
    }
  }

  void SettleUnclaimed() {
    for (const ShardId id : returning_) {
      const SlotSet slots = Give(known_.SlotsOf(id), id);
      if (slots.empty()) continue;
      plan_.losses.push_back(fmt::format(
          "Shard {} gained slots {} after the state that was restored, and has no data of them.",
          id, slots.ToString()));
    }
    for (const shards::Shard& shard : known_.shards) {
      const SlotSet slots = Give(known_.SlotsOf(shard.id), lost_ ? Heir() : returning_.front());
      if (slots.empty()) continue;
      plan_.losses.push_back(
          fmt::format("Slots {} belong to shard {}, which {}.", slots.ToString(), shard.id,
                      surveys_.contains(shard.id) ? "has no data of them" : "is missing"));
    }
  }

  // The active shard with the fewest slots.
  ShardId Heir() {
    const auto rank = [this](const Surveys::value_type& shard) {
      return std::pair(known_.Find(shard.first)->status != ShardStatus::kActive,
                       owned_[shard.first].size());
    };
    return std::ranges::min_element(surveys_, {}, rank)->first;
  }

  // A running shard learns only of its own new slots. If it passed on those of another one before
  // that had taken them, the other would think that it had been rolled back.
  ShardMap FinalMap(ShardId receiver) const {
    ShardMap map = known_;
    map.detached = false;
    for (auto [id, slots] : owned_) {
      if (id != receiver && !IsAbsent(id) && !IsAbsent(receiver)) continue;
      slots -= known_.SlotsOf(id);
      map.Assign(slots, {id, known_.HighestEpoch() + 1});
    }
    for (shards::Shard& shard : map.shards) {
      if (std::ranges::count(returning_, shard.id) > 0) {
        ++shard.incarnation;
        shard.topology = surveys_.at(shard.id).map.Find(shard.id)->topology;
        if (shard.status == ShardStatus::kRemoved && !map.SlotsOf(shard.id).empty()) {
          shard.status = ShardStatus::kLeaving;
        }
      } else if (founds_cluster()) {
        // No address of the old cluster may remain.
        shard.status = ShardStatus::kRemoved;
        shard.topology = {};
      }
    }
    if (founds_cluster()) map.orders.clear();
    if (IsAbsent(shards::kFirstShard)) map.directory_version += kDirectoryVersionGap;
    return map;
  }

  const Surveys& surveys_;
  const uint64_t raised_revision_;
  const std::optional<ShardId> lost_;
  const LeftOut& left_out_;
  const ShardMap known_;
  std::vector<ShardId> returning_;
  std::map<ShardId, SlotSet> claims_;
  std::map<ShardId, SlotSet> owned_;
  SlotSet open_ = SlotSet::All();
  AttachPlan plan_;
};

}  // namespace

ShardMap MergedMap(const Surveys& surveys) {
  ShardMap map = surveys.begin()->second.map;
  for (const auto& [id, survey] : surveys) map.Merge(survey.map);
  return map;
}

std::vector<ShardId> ShardsWithData(const ShardMap& map) {
  std::vector<ShardId> ids;
  for (const shards::Shard& shard : map.shards) {
    const bool serves =
        shard.status == ShardStatus::kActive || shard.status == ShardStatus::kLeaving;
    if (serves || !map.SlotsOf(shard.id).empty()) ids.push_back(shard.id);
  }
  return ids;
}

Result<AttachPlan> PlanAttach(const Surveys& surveys, uint64_t raised_revision,
                              const LeftOut& left_out) {
  return AttachPlanner(surveys, raised_revision, std::nullopt, left_out).Run();
}

Result<AttachPlan> PlanGiveUp(const Surveys& surveys, ShardId lost, uint64_t raised_revision,
                              const LeftOut& left_out) {
  return AttachPlanner(surveys, raised_revision, lost, left_out).Run();
}

Status CheckOneOwner(Surveys surveys) {
  for (auto& [id, survey] : surveys) survey.map.detached = true;
  const Result<AttachPlan> plan = PlanAttach(surveys, 0);
  if (!plan.ok() || plan->losses.empty()) return plan.status();
  return Status::InvalidArgument(
      fmt::format("the states of the shards do not fit. {}", fmt::join(plan->losses, " ")));
}

}  // namespace metastore::backup

#include "machine/routing/gate.h"

#include <utility>

#include "base/coding.h"
#include "commands/core/errors.h"
#include "commands/slots/script_slots.h"
#include "engine/core/cluster_settings.h"
#include "machine/presence/presence.h"
#include "machine/routing/stream_key.h"
#include "machine/shards/items.h"
#include "machine/state_machine.h"
#include "resp/refusal.h"
#include "types/core/watch.h"

namespace metastore::routing {

using replica::Item;
using replica::ItemKind;
using replica::Routed;

bool Gate::TurnsAway(const Item& item, replica::BatchReply* reply) {
  if (!IsCommandKind(item.kind) && item.kind != ItemKind::kWait) return false;
  const engine::SlotStates* const states = engine::SlotStatesOf(txn());
  const bool is_read = item.kind == ItemKind::kRead;
  if (states == nullptr || (is_read && reply == nullptr)) return false;
  const Demand demand = DemandOf(item);
  Verdict verdict = fenced_ ? Verdict::kHold : demand.Judge(*states);
  if (verdict == Verdict::kRun) return false;
  if (verdict == Verdict::kHold && !fenced_) {
    if (is_read) {
      // Only this replica runs it, so it cannot raise a fence. The slot is prepared here, and its
      // old owner either still serves the read or sends the client back.
      verdict = Verdict::kMoved;
    } else {
      RaiseFence();
    }
  }
  if (reply != nullptr) Answer(item, demand, verdict, reply);
  return true;
}

Demand Gate::DemandOf(const Item& item) const {
  Demand demand(host().find_command, engine::SettingsOf(txn()).change_stream);
  if (item.kind == ItemKind::kWait) {
    demand.Add(host().features.Get<replica::Presence>().CommandOf(item));
  } else {
    demand.Add(item);
  }
  return demand;
}

void Gate::RaiseFence() {
  if (batch_.round == 0) return;
  const replica::AppliedMembership& applied = host().membership;
  fences_.Raise(txn(), batch_, applied.index == 0 ? nullptr : &applied.membership);
  fenced_ = true;
}

void Gate::Answer(const Item& item, const Demand& demand, Verdict verdict,
                  replica::BatchReply* reply) const {
  resp::Writer writer(&reply->bytes, item.protocol);
  replica::BatchReply::End end;
  if (fenced_) {
    replica::BatchBuilder again;
    again.Add(item.kind, item.protocol, item.db, item.args, item.user, item.is_over_http);
    reply->bytes += again.Take();
    end.routed = Routed::kHeld;
  } else if (verdict == Verdict::kMoved) {
    writer.Error(resp::kSlotNotServed.Line());  // only the client's loop knows which port to name
    end.routed = Routed::kMoved;
    end.slot = static_cast<uint16_t>(demand.slot());
  } else if (verdict == Verdict::kHold) {
    writer.Error(resp::kMoveUndecided.Line());
  } else {
    commands::WriteError(demand.Refusal(), writer);
  }
  end.at = reply->bytes.size();
  reply->ends.push_back(end);
}

std::vector<replica::ItemType> Gate::ItemTypes() const {
  return {{shards::kResumeItem, replica::Touches::kNoKeys, shards::CheckOneArgument,
           /*has_reply=*/false}};
}

void Gate::Apply(const Item& item, bool /*own*/, std::string* /*reply*/) {
  std::string_view number = item.args[0];
  uint64_t round = 0;
  if (txn().machine_version() < engine::kSharding || !TakeVarint(&number, &round)) return;
  batch_.round = round;
  fenced_ = fences_.Enter(txn(), batch_);
}

void Gate::BeginBatch(const replica::BatchHeader& header) {
  batch_ = {header.node, header.lane, header.incarnation};
  fenced_ = false;
}

void Gate::ShareWith(const engine::Interest& interest) {
  interest.Shared<commands::StrictViolations>();
  interest.Shared<StreamKey>().Set(engine::SettingsOf(txn()).change_stream);
}

void Gate::Load() {
  fences_.Load(txn());
  OnSettingsChanged();
}

void Gate::OnSettingsChanged() {
  if (const engine::Interest* interest = txn().events().listeners()) ShareWith(*interest);
}

std::vector<replica::RecordType> Gate::RecordTypes() const {
  return {Fences::Records(),
          {types::kDeparturesPrefix,
           [](replica::SystemRecord record) {
             return types::IsDeparturesRecord(record.name, record.value);
           },
           "a count of the moves of some slots does not decode"}};
}

void Gate::OnDecided(const shards::Outgoing& move) {
  if (move.phase != shards::Outgoing::Phase::kReleased) return;
  types::NoteDeparture(txn(), move.slots);
  // Client-side caches are emptied and blocked readers try again. No key has changed, so the
  // observers are not told.
  engine::KeyObservers observers = std::exchange(txn().observers(), {});
  txn().events().TouchDatabase(0);
  txn().observers() = std::move(observers);
}

}  // namespace metastore::routing

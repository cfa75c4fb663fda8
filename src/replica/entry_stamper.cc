#include "replica/entry_stamper.h"

#include <algorithm>

#include "engine/core/released_versions.h"
#include "machine/proposal.h"

namespace metastore::replica {

EntryStamper::EntryStamper(raft::NodeId self, uint64_t command_memory_bytes)
    : self_(self), clock_(self), offers_{{self, {command_memory_bytes}}} {}

void EntryStamper::OnTime(int64_t boot_ms, int64_t wall_ms) {
  boot_ms_ = boot_ms;
  clock_.OnSample(self_, wall_ms, boot_ms);
}

void EntryStamper::OnReport(raft::NodeId peer, int64_t wall_ms, uint64_t command_memory_bytes,
                            uint64_t lasting_bytes) {
  clock_.OnSample(peer, wall_ms, boot_ms_);
  offers_[peer] = {command_memory_bytes, lasting_bytes};
}

void EntryStamper::OnSilence(raft::NodeId peer) {
  Offer& offer = offers_[peer];
  offer.bytes = std::max(offer.bytes, offer.lasting_bytes);
}

void EntryStamper::Update(const raft::Membership& membership) {
  clock_.Update(membership, boot_ms_, committed_.time.now_ms - committed_.time.expiry_offset_ms);
}

void EntryStamper::OnState(const engine::View& state) {
  if (state.now_ms() == 0) return;
  engine::EntrySettings settings = engine::ReadEntrySettings(state);
  settings.machine_version = std::max(settings.machine_version, engine::kOldestMachineVersion);
  OnLogged(state.now_ms(), settings);
}

void EntryStamper::OnCommitted(const raft::Entry& entry) {
  committed_term_ = entry.term;
  if (entry.type != raft::EntryType::kNormal || entry.Data().empty()) return;
  EntryReader reader(entry.Data());
  reader.ReadHeaderOrEnd();
  OnLogged(reader.now_ms(), reader.SettingsAfter(logged_));
}

void EntryStamper::OnLogged(int64_t now_ms, const engine::EntrySettings& settings) {
  if (settings.machine_version >= logged_.machine_version) logged_ = settings;
  committed_ = {{std::max(now_ms, committed_.time.now_ms), logged_.expiry_offset_ms}, boot_ms_};
  // A member that has not reported may be the one that the logged budget came from, unless another
  // member's temporary reduction explains that budget.
  const uint64_t bytes = logged_.command_memory_bytes;
  const bool is_temporary = std::ranges::any_of(offers_, [bytes](const auto& member) {
    return member.second.bytes <= bytes && bytes < member.second.lasting_bytes;
  });
  if (!is_temporary || unreported_bytes_ == 0) unreported_bytes_ = bytes;
}

engine::LogTime EntryStamper::Now() const {
  const Reading& last = proposed_ ? *proposed_ : committed_;
  if (!clock_.known()) return last.time;
  const int64_t wall_ms = clock_.WallMs(boot_ms_);
  const auto with_offset = [&](int64_t offset_ms) {
    return engine::LogTime{std::max(last.time.now_ms, wall_ms + offset_ms), offset_ms};
  };
  if (last.time.now_ms == 0) return with_offset(0);
  // The offset with which the expiry clock has run steadily since the last entry.
  const int64_t steady_ms = last.time.now_ms + (boot_ms_ - last.boot_ms) - wall_ms;
  if (steady_ms <= kMaxExpiryPauseMs) return with_offset(0);
  const int64_t change_ms = steady_ms - last.time.expiry_offset_ms;
  // Only for an entry of its own does this node know the age, and can tell a step forward from
  // downtime.
  const bool stepped =
      change_ms > kMaxExpiryPauseMs || (proposed_ && change_ms < -kMaxExpiryPauseMs);
  return with_offset(stepped ? steady_ms : last.time.expiry_offset_ms);
}

uint64_t EntryStamper::CommandMemoryBytes(const raft::Membership& membership) const {
  uint64_t least = 0;
  for (const auto* ids : {&membership.voters, &membership.voters_outgoing, &membership.learners}) {
    for (const raft::NodeId id : *ids) {
      const auto offer = offers_.find(id);
      const uint64_t bytes = offer == offers_.end() ? unreported_bytes_ : offer->second.bytes;
      if (bytes != 0 && (least == 0 || bytes < least)) least = bytes;
    }
  }
  return least;
}

}  // namespace metastore::replica

#include "features/search/node/idle_watch.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "features/search/search.h"
#include "features/search/temporary.h"

namespace metastore::search {
namespace {

// A longer gap between two checks means that the process was stopped or its disk hung.
constexpr int64_t kMaxGapMs = 5000;
// Votes are repeated, because one may be lost, or a member that has not voted may be removed.
constexpr int64_t kVoteIntervalMs = 10'000;
constexpr uint64_t kReportsPerIdleTime = 4;

}  // namespace

void IdleWatch::Check(int64_t now_ms) {
  const std::set<std::string> queried = TakeQueriedIndexes();
  const bool was_away = now_ms - std::exchange(checked_ms_, now_ms) > kMaxGapMs;
  const std::unique_ptr<engine::View> view = log_.replica().NewView();
  std::map<std::string, Watched> before = std::exchange(watched_, {});
  std::vector<Index> indexes = AllIndexes(*view);
  std::erase_if(indexes, [](const Index& index) { return index.definition.idle_s == 0; });
  if (indexes.empty()) return;
  const replica::ReplicaInfo node = log_.replica().Info();
  // Clients may have tried in vain to use an index, or may be using it on the source of an import.
  const bool may_be_wanted =
      was_away || node.leader == 0 || node.loading ||
      std::ranges::any_of(replica::Features(), [&](const replica::Feature* each) {
        return each->SuspendsExpiry(*view);
      });
  for (const Index& index : indexes) {
    Watched& watched = watched_[index.name] = std::move(before[index.name]);
    watched.is_used |= may_be_wanted || queried.contains(index.name);
    const uint64_t entry = FindLastUse(*view, index.name).value_or(LastUse()).entry;
    if (entry != watched.entry) watched = {entry, now_ms, false, 0, std::move(watched.pending)};
    const auto age_s = static_cast<uint64_t>(now_ms - watched.since_ms) / 1000;
    if (watched.is_used) {
      if (age_s >= index.definition.idle_s / kReportsPerIdleTime) Propose({index.name}, &watched);
    } else if (age_s >= index.definition.idle_s && now_ms >= watched.next_vote_ms) {
      watched.next_vote_ms = now_ms + kVoteIntervalMs;
      std::vector<std::string> vote = {index.name, std::to_string(entry), std::to_string(node.id)};
      for (const replica::PeerInfo& peer : node.peers) vote.push_back(std::to_string(peer.id));
      Propose(vote, &watched);
    }
  }
}

void IdleWatch::Propose(const std::vector<std::string>& args, Watched* watched) {
  if (watched->pending.valid() &&
      watched->pending.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
    return;
  }
  replica::BatchBuilder batch;
  batch.Add(kDeleteDocuments, 2, 0, std::vector<std::string_view>(args.begin(), args.end()));
  watched->pending = log_.Submit(std::move(batch));
}

}  // namespace metastore::search

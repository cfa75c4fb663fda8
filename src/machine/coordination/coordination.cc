#include "machine/coordination/coordination.h"

#include "engine/core/cluster_settings.h"
#include "machine/cleanup_job.h"
#include "machine/coordination/lock.h"

namespace metastore::coordination {
namespace {

// What one item removes, roughly.
constexpr uint64_t kClaimsPerItem = 2000;
constexpr uint64_t kTokensPerItem = 1024;

std::unique_ptr<replica::jobs::Job> MakeSweepJob(std::string_view name, uint64_t unit,
                                                 uint64_t (*count)(const engine::View&)) {
  return std::make_unique<replica::jobs::CleanupJob>(
      replica::jobs::JobTraits{.name = name, .unit = unit}, replica::ItemKind::kSweep,
      [count](const replica::jobs::Round& round) { return Steady(round, count(round.view)); });
}

}  // namespace

void Coordination::Apply(const replica::Item& /*item*/, bool /*own*/, std::string* /*reply*/) {
  tokens_->Sweep(txn(), TokenLimits::Of(engine::SettingsOf(txn())));
  SweepLocks(txn());
}

void Coordination::Load() {
  tokens_ = std::make_unique<TokenStore>();
  tokens_->Load(txn());
}

void Coordination::AddJobs(std::vector<std::unique_ptr<replica::jobs::Job>>* jobs) const {
  jobs->push_back(MakeSweepJob("locks", kClaimsPerItem, CountExpiredClaims));
  jobs->push_back(MakeSweepJob("tokens", kTokensPerItem, CountTokensToSweep));
}

std::vector<replica::Statistic> Coordination::Statistics(const engine::View& view) const {
  const TokenQueue queue = TokenQueue::Read(view);
  return {{"once_tokens", "Stored ONCE tokens.", queue.tokens},
          {"once_bytes", "Space that ONCE tokens take.", queue.bytes},
          {"lock_claims", "Holders and waiters of all locks.", CountClaims(view)}};
}

std::vector<uint64_t> Coordination::CollectionIds(const engine::View& /*view*/) const {
  return {kLockTreesId};
}

std::vector<std::string> Coordination::Check(const engine::View& view) const {
  std::vector<std::string> problems;
  if (const Status locks = CheckLocks(view); !locks.ok()) {
    problems.push_back("the locks have " + locks.message());
  }
  if (const Status tokens = CheckTokens(view); !tokens.ok()) problems.push_back(tokens.message());
  return problems;
}

}  // namespace metastore::coordination

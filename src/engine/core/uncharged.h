// The two reasons for not charging work to the running command. In the scope of either guard,
// reads and writes count no steps and no weight, and nothing polls.
// docs/internals/extending.md has examples.
#pragma once

#include "base/memory_budget.h"
#include "base/running.h"
#include "base/work_watch.h"
#include "engine/core/view.h"

namespace metastore::engine {

class Uncharged {
 public:
  static bool active() { return this_run.exemption != Exemption::kNone; }
  static bool is_node_local() { return this_run.exemption == Exemption::kNodeLocal; }

 protected:
  Uncharged(Exemption reason, bool charges_memory)
      : reason_(is_node_local() ? Exemption::kNodeLocal : reason),
        budget_(charges_memory ? this_run.budget : nullptr) {}
  ~Uncharged() = default;

 private:
  const RunningScope<&Running::exemption> reason_;
  const MemoryBudget::Scope budget_;
  const WorkWatch::Scope unwatched_{nullptr};
};

// Work that only some replicas do, such as filling a cache or serving their own clients. It must
// not write. It takes no memory from the budget, and its reads do not count as uses of keys.
struct NodeLocalWork : Uncharged {
  NodeLocalWork() : Uncharged(Exemption::kNodeLocal, /*charges_memory=*/false) {}
  // For reads outside a script's commands that released versions count in Txn::work(). No result
  // depends on that, but their golden logs record it.
  explicit NodeLocalWork(const View& view)
      : Uncharged(view.machine_version() < kEqualRoutes ? Exemption::kNone : Exemption::kNodeLocal,
                  /*charges_memory=*/false) {}
};

// Bounded bookkeeping that all replicas do and no command pays for. It may write. Before state
// machine 12 its memory was charged.
struct UnpaidWork : Uncharged {
  explicit UnpaidWork(const View& view)
      : Uncharged(Exemption::kUnpaid, view.machine_version() < kEqualRoutes) {}
};

}  // namespace metastore::engine

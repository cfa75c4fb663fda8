// The two reasons for not charging work to the running command. In the scope of either guard,
// reads and writes count no steps and no weight, and nothing polls.
// docs/internals/extending.md has examples.
#pragma once

#include <cstdint>
#include <utility>

#include "base/memory_budget.h"
#include "base/work_watch.h"
#include "engine/core/view.h"

namespace metastore::engine {

class Uncharged {
 public:
  static bool active() { return reason_ != Reason::kNone; }
  static bool is_node_local() { return reason_ == Reason::kNodeLocal; }

  Uncharged(const Uncharged&) = delete;
  Uncharged& operator=(const Uncharged&) = delete;

 protected:
  enum class Reason : uint8_t { kNone, kUnpaid, kNodeLocal };

  Uncharged(Reason reason, bool charges_memory)
      : outer_(std::exchange(reason_, is_node_local() ? reason_ : reason)),
        budget_(MemoryBudget::Exchange(nullptr)) {
    if (charges_memory) MemoryBudget::Exchange(budget_);
  }
  ~Uncharged() {
    reason_ = outer_;
    MemoryBudget::Exchange(budget_);
  }

 private:
  static constinit inline thread_local Reason reason_ = Reason::kNone;

  const Reason outer_;
  MemoryBudget* const budget_;
  const WorkWatch::Scope unwatched_{nullptr};
};

// Work that only some replicas do, such as filling a cache or serving their own clients. It must
// not write. It takes no memory from the budget, and its reads do not count as uses of keys.
struct NodeLocalWork : Uncharged {
  NodeLocalWork() : Uncharged(Reason::kNodeLocal, /*charges_memory=*/false) {}
  // For reads outside a script's commands that released versions count in Txn::work(). No result
  // depends on that, but their golden logs record it.
  explicit NodeLocalWork(const View& view)
      : Uncharged(view.machine_version() < kEqualRoutes ? Reason::kNone : Reason::kNodeLocal,
                  /*charges_memory=*/false) {}
};

// Bounded bookkeeping that all replicas do and no command pays for. It may write. Before state
// machine 12 its memory was charged.
struct UnpaidWork : Uncharged {
  explicit UnpaidWork(const View& view)
      : Uncharged(Reason::kUnpaid, view.machine_version() < kEqualRoutes) {}
};

}  // namespace metastore::engine

// HiddenWork: the scope in which apply changes the keys of hidden slots. Neither clients, key
// observers nor the statistics of expiry learn of it.
#pragma once

#include "engine/core/txn.h"
#include "types/core/expiry_counts.h"
#include "types/core/keyspace_rows.h"

namespace metastore::sharding {

class HiddenWork {
 public:
  explicit HiddenWork(engine::Txn* txn)
      : txn_(*txn),
        hide_(&txn->events()),
        counts_(Counts()),
        expired_(txn->Attached<types::ExpiryCounts>()) {}
  ~HiddenWork() { txn_.Attached<types::ExpiryCounts>() = expired_; }
  HiddenWork(const HiddenWork&) = delete;
  HiddenWork& operator=(const HiddenWork&) = delete;

  // What has been added to the counts of database 0 in this scope.
  engine::KeyCounts added() const {
    const engine::KeyCounts now = Counts();
    return {now.keys - counts_.keys, now.expiring - counts_.expiring, now.spread - counts_.spread,
            now.bytes - counts_.bytes};
  }

 private:
  engine::KeyCounts Counts() const { return txn_.Counts(types::PrefixOf(txn_, 0)); }

  engine::Txn& txn_;
  const engine::Events::Hide hide_;
  const engine::KeyCounts counts_;
  const types::ExpiryCounts expired_;
};

}  // namespace metastore::sharding

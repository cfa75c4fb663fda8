// WriteRules: the conditions that the state machine sets for the commands that run on a Txn.
#pragma once

#include "engine/core/txn.h"

namespace metastore::commands {

struct WriteRules {
  // REPLICAOF is in force, so only the source's commands may change or expire keys.
  bool follows_source = false;
  // The data exceeded maxmemory, with nothing to evict, when the current item began.
  bool out_of_memory = false;
};

inline WriteRules& RulesOf(const engine::Txn& txn) { return txn.Attached<WriteRules>(); }

}  // namespace metastore::commands

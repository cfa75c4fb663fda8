// Tells a command in apply whether it is a part of a transaction.
#pragma once

#include "engine/core/txn.h"

namespace metastore::commands {

// While one lives, the commands of its Txn are.
class InTransaction {
 public:
  explicit InTransaction(const engine::Txn& txn) : state_(txn.Attached<State>()) {
    state_.holds = true;
  }
  ~InTransaction() { state_.holds = false; }
  InTransaction(const InTransaction&) = delete;
  InTransaction& operator=(const InTransaction&) = delete;

  static bool Holds(const engine::Txn& txn) { return txn.Attached<State>().holds; }

 private:
  struct State {
    bool holds = false;
  };
  State& state_;
};

}  // namespace metastore::commands

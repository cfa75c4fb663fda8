// FreshnessProbe: issues the periodic reads by which a node measures its Freshness. Raft role.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "replica/callbacks.h"
#include "replica/freshness.h"
#include "replica/read_gate.h"
#include "replica/roles/apply_role.h"

namespace metastore::replica {

class FreshnessProbe {
 public:
  // Requests a linearizable read, and calls its argument once with the answer.
  using RequestRead = std::function<void(Callbacks<ReadPermission>::Callback)>;

  // The pointers outlive the object.
  FreshnessProbe(Freshness* freshness, const ReadGate* gate, const ApplyRole* state,
                 RequestRead request_read)
      : freshness_(freshness), gate_(gate), state_(state), request_read_(std::move(request_read)) {}

  // Before the first turn, with the commit index that the node found in its log.
  void Start(raft::Index commit_index) { recovered_at_ = std::max(state_->shown(), commit_index); }

  void OnTurn(int64_t now_ns) {
    if (recovered_at_ != 0 && state_->shown() >= recovered_at_) {
      recovered_at_ = 0;
      freshness_->set_recovered();
    }
    if (!freshness_->Ask(now_ns)) return;
    const std::optional<raft::Index> index = gate_->ReadIndex();
    if (index && state_->readable() >= *index) return freshness_->OnAnswer(now_ns, true);
    request_read_([freshness = freshness_, now_ns](const ReadPermission& answer) {
      freshness->OnAnswer(now_ns, answer.granted);
    });
  }

 private:
  Freshness* const freshness_;
  const ReadGate* const gate_;
  const ApplyRole* const state_;
  const RequestRead request_read_;
  raft::Index recovered_at_ = 0;  // see Freshness::recovered; 0: never, or already
};

}  // namespace metastore::replica

#include "server/dispatch/held_replies.h"

namespace metastore::server {

HeldReplies::Held& HeldReplies::Begin(Session* session, int64_t at_most_ns) {
  Held& hold = holds_[session];
  if (session->pipeline.hold() == Hold::kNone) {
    session->pipeline.HoldOutput();
    hold.deadline_ns = turn_->boot_ns() + replica::PatienceNs(*replica_, at_most_ns);
  }
  return hold;
}

void HeldReplies::AwaitRounds(Session* session, uint64_t index) {
  if (index == 0 || session->closed() || session->kind() != SessionKind::kResp) return;
  Begin(session, kMaxRoundHoldNs).round = index;
  session->pipeline.HoldAll();
}

void HeldReplies::AwaitReport(Session* session, uint64_t report) {
  Begin(session, kMaxReportHoldNs).report = report;
}

void HeldReplies::AwaitReport(Session* session, ReplySlot slot, uint64_t report, bool follows_log) {
  const int64_t deadline_ns = turn_->boot_ns() + replica::PatienceNs(*replica_, kMaxReportHoldNs);
  gates_.push_back({session, std::move(slot), report, follows_log ? INT64_MAX : deadline_ns});
}

void HeldReplies::Open(Gate& gate) {
  gate.session->replies.PushesFollow(gate.slot.number() + 1);
  std::move(gate.slot).Skip();
  sessions_->MarkDirty(gate.session);
}

void HeldReplies::OnReached(uint64_t report) {
  for (; !gates_.empty() && gates_.front().report <= report; gates_.pop_front()) {
    Open(gates_.front());
  }
}

void HeldReplies::Close(Session* session) {
  holds_.erase(session);
  std::erase_if(gates_, [session](const Gate& gate) { return gate.session == session; });
}

void HeldReplies::EndOfTurn(uint64_t oldest_round, uint64_t answered_report) {
  for (auto it = gates_.begin(); it != gates_.end();) {
    const bool is_overdue = it->deadline_ns <= turn_->boot_ns();
    if (is_overdue) Open(*it);
    it = is_overdue ? gates_.erase(it) : it + 1;
  }
  for (auto it = holds_.begin(); it != holds_.end();) {
    const auto& [session, hold] = *it;
    const bool waits =
        (oldest_round != 0 && oldest_round <= hold.round) || answered_report < hold.report;
    if (waits && turn_->boot_ns() < hold.deadline_ns) {
      session->pipeline.HoldAll();
      ++it;
    } else {
      session->pipeline.Release();
      sessions_->MarkDirty(session);
      it = holds_.erase(it);
    }
  }
}

}  // namespace metastore::server

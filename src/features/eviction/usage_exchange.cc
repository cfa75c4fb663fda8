#include "features/eviction/usage_exchange.h"

#include "base/coding.h"
#include "engine/core/released_versions.h"

namespace metastore::eviction {
namespace {

constexpr char kCount = 'n';
constexpr char kRequest = 'q';
constexpr char kPage = 'p';

std::string Message(char letter, uint64_t number) {
  std::string message;
  PutBig64(&message, number);
  return message + letter;
}

}  // namespace

void UsageExchange::OnTick(const raft::Membership& membership, int64_t now_ms) {
  const std::string report = table_->TakeReport();
  if (!report.empty()) ++reports_sent_;
  const bool sends_count = now_ms >= next_count_ms_ && table_->is_needed();
  if (sends_count) next_count_ms_ = now_ms + kReportCountIntervalMs;
  std::erase_if(peers_, [&](const auto& peer) { return !raft::IsMember(membership, peer.first); });
  for (const raft::Peer& member : membership.peers) {
    if (member.id == self_) continue;
    if (!report.empty()) send_(member.id, report);
    if (sends_count) send_(member.id, Message(kCount, reports_sent_));
    Peer& peer = peers_[member.id];
    if (std::exchange(peer.must_request, false) && peer.cursor) {
      send_(member.id, Message(kRequest, *peer.cursor));
    }
  }
}

bool UsageExchange::OnFrame(raft::NodeId from, std::string_view body, int64_t now_ms) {
  Peer& peer = peers_[from];
  if (body.empty()) return false;
  const char letter = body.back();
  if (letter != kCount && letter != kRequest && letter != kPage) {
    ++peer.reports_received;
    return table_->MergeReport(body, now_ms);
  }
  body.remove_suffix(1);
  uint64_t number = 0;
  if (!TakeBig64(&body, &number)) return false;
  if (letter == kCount) OnCount(peer, number);
  if (letter == kRequest) SendPage(from, number, now_ms);
  if (letter != kPage || peer.cursor != number) return true;
  uint64_t next = 0;
  if (!TakeBig64(&body, &next) || !table_->MergePage(body, /*age_ms=*/0, now_ms)) return false;
  peer.cursor = next == 0 ? std::nullopt : std::optional(next);
  peer.must_request = true;
  return true;
}

void UsageExchange::OnCount(Peer& peer, uint64_t reports_sent) {
  if (std::exchange(peer.reports_received, reports_sent) != reports_sent) {
    peer.copied_at_gap.reset();
  }
  if (const uint64_t gaps = table_->gaps(); !peer.cursor && peer.copied_at_gap != gaps) {
    peer.copied_at_gap = gaps;
    peer.cursor = 0;
  }
  // This also repeats a request that was lost, or whose page was.
  peer.must_request = true;
}

void UsageExchange::SendPage(raft::NodeId to, uint64_t cursor, int64_t now_ms) {
  std::string page;
  std::string message;
  PutBig64(&message, cursor);
  PutBig64(&message, table_->AppendPage(cursor, now_ms, &page));
  send_(to, message + page + kPage);
}

}  // namespace metastore::eviction

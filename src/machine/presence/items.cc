#include "machine/presence/items.h"

#include <utility>

#include "base/coding.h"
#include "machine/fields.h"

namespace metastore::replica {
namespace {

bool TakeCount(std::string_view* in, engine::ChannelCount* count) {
  uint8_t kind;
  if (!TakeByte(in, &kind) || kind >= engine::kChannelKinds) return false;
  count->kind = static_cast<engine::ChannelKind>(kind);
  return TakeFields(in, count->clients, count->name);
}

bool TakeRenewal(std::string_view* in, std::vector<Renewal>* renewals) {
  Renewal renewal;
  if (!TakeFields(in, renewal.id, renewal.order, renewal.rank, renewal.variation)) return false;
  if (!renewals->empty()) {
    renewal.order += renewals->back().order;
    renewal.rank += renewals->back().rank;
  }
  renewals->push_back(std::move(renewal));
  return true;
}

bool TakeElement(std::string_view* in, PresenceReport* report) {
  if (report->op == PresenceOp::kSubscribers) return TakeCount(in, &report->counts.emplace_back());
  if (report->op == PresenceOp::kRenew) return TakeRenewal(in, &report->renewals);
  return TakeVarint(in, &report->numbers.emplace_back());
}

}  // namespace

std::string EncodeReport(PresenceOp op, const std::vector<uint64_t>& numbers) {
  std::string report(1, static_cast<char>(op));
  for (const uint64_t number : numbers) PutVarint(&report, number);
  return report;
}

void AppendCount(const engine::ChannelCount& count, std::string* report) {
  report->push_back(static_cast<char>(count.kind));
  PutFields(report, count.clients, count.name);
}

std::string EncodeRenewals(const std::vector<Renewal>& renewals) {
  std::string report = EncodeReport(PresenceOp::kRenew);
  uint64_t order = 0;
  uint64_t rank = 0;
  for (const Renewal& renewal : renewals) {
    PutFields(&report, renewal.id, renewal.order - order, renewal.rank - rank, renewal.variation);
    order = renewal.order;
    rank = renewal.rank;
  }
  return report;
}

std::optional<PresenceReport> DecodeReport(commands::Args args) {
  if (args.size() != 1) return std::nullopt;
  std::string_view in = args[0];
  uint8_t op;
  if (!TakeByte(&in, &op) || op > static_cast<uint8_t>(PresenceOp::kRenew)) return std::nullopt;
  PresenceReport report;
  report.op = static_cast<PresenceOp>(op);
  while (!in.empty()) {
    if (!TakeElement(&in, &report)) return std::nullopt;
  }
  const bool needs_index = report.op == PresenceOp::kConfirm || report.op == PresenceOp::kGiveUp;
  if (needs_index && report.numbers.size() != 1) return std::nullopt;
  return report;
}

std::vector<std::string_view> EncodeWaitRequest(const WaitRequest& request, std::string* head) {
  PutVarint(head, request.id);
  if (request.shape != 0) PutVarint(head, request.id - request.shape);
  head->append(request.variation);
  if (request.command.empty()) return {*head};
  std::vector<std::string_view> args = {*head, request.user};
  args.insert(args.end(), request.command.begin(), request.command.end());
  return args;
}

std::optional<WaitRequest> DecodeWaitRequest(commands::Args args) {
  if (args.empty() || args.size() == 2) return std::nullopt;
  std::string_view head = args[0];
  WaitRequest request;
  if (!TakeVarint(&head, &request.id)) return std::nullopt;
  const bool has_shape = !head.empty();
  uint64_t distance = 0;
  if (has_shape && !TakeVarint(&head, &distance)) return std::nullopt;
  if (has_shape) request.shape = request.id - distance;
  if (args.size() == 1) {
    request.variation = head;
    return distance != 0 ? std::optional(request) : std::nullopt;
  }
  request.user = args[1];
  request.command = args.subspan(2);
  return distance == 0 && head.empty() ? std::optional(request) : std::nullopt;
}

}  // namespace metastore::replica

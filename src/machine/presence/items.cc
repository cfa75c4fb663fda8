#include "machine/presence/items.h"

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

std::optional<PresenceReport> DecodeReport(commands::Args args) {
  if (args.size() != 1) return std::nullopt;
  std::string_view in = args[0];
  uint8_t op;
  if (!TakeByte(&in, &op) || op > static_cast<uint8_t>(PresenceOp::kPause)) return std::nullopt;
  PresenceReport report;
  report.op = static_cast<PresenceOp>(op);
  while (!in.empty()) {
    const bool taken = report.op == PresenceOp::kSubscribers
                           ? TakeCount(&in, &report.counts.emplace_back())
                           : TakeVarint(&in, &report.numbers.emplace_back());
    if (!taken) return std::nullopt;
  }
  const bool needs_index = report.op == PresenceOp::kConfirm || report.op == PresenceOp::kGiveUp;
  if (needs_index && report.numbers.size() != 1) return std::nullopt;
  return report;
}

std::optional<WaitRequest> DecodeWaitRequest(commands::Args args) {
  if (args.size() < 3) return std::nullopt;
  std::string_view id = args[0];
  WaitRequest request{0, args[1], args.subspan(2)};
  if (!TakeVarint(&id, &request.id) || !id.empty()) return std::nullopt;
  return request;
}

}  // namespace metastore::replica

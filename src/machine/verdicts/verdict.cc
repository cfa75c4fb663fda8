#include "machine/verdicts/verdict.h"

#include "base/coding.h"
#include "machine/fields.h"

namespace metastore::replica {
namespace {

std::optional<Verdict> TakeVerdict(std::string_view in, bool aborts) {
  Verdict verdict;
  if (!TakeFields(&in, verdict.run.entry, verdict.run.number)) return {};
  if (in.empty() == aborts || in.size() > kMaxVerdictErrorBytes) return {};
  if (in.find_first_of("\r\n") != std::string_view::npos) return {};
  verdict.error = in;
  return verdict;
}

std::optional<DropRequest> TakeDropRequest(std::string_view in) {
  DropRequest request;
  if (!TakeVarint(&in, &request.lane)) return {};
  while (!in.empty()) {
    CommandRange& range = request.commands.emplace_back();
    if (!TakeFields(&in, range.ticket, range.first, range.count) || range.first > UINT32_MAX ||
        range.count > UINT32_MAX) {
      return {};
    }
  }
  return request;
}

}  // namespace

std::string EncodeVerdict(const Verdict& verdict) {
  std::string record(1, verdict.aborts() ? 'a' : 'c');
  PutFields(&record, verdict.run.entry, verdict.run.number);
  return record + verdict.error;
}

std::string EncodeDropRequest(const DropRequest& request) {
  std::string record(1, 'd');
  PutVarint(&record, request.lane);
  for (const CommandRange& range : request.commands) {
    PutFields(&record, range.ticket, range.first, range.count);
  }
  return record;
}

std::optional<std::variant<Verdict, DropRequest>> DecodeVerdictRecord(std::string_view record) {
  uint8_t tag = 0;
  if (!TakeByte(&record, &tag)) return {};
  if (tag == 'd') return TakeDropRequest(record);
  if (tag == 'a' || tag == 'c') return TakeVerdict(record, /*aborts=*/tag == 'a');
  return {};
}

}  // namespace metastore::replica

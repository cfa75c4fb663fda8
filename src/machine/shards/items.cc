#include "machine/shards/items.h"

#include "resp/writer.h"

namespace metastore::shards {
namespace {

constexpr std::string_view kNotYetPrefix = "BUSY ";
constexpr std::string_view kRefusalPrefix = "ERR ";

}  // namespace

Status CheckOneArgument(const replica::ItemToCheck& item) {
  return item.args.size() == 1 ? Status::Ok()
                               : Status::Corruption("an item of sharding without its request");
}

void WriteItemReply(const Result<std::string>& result, std::string* out) {
  resp::Writer reply(out, 2);
  if (result.ok()) return reply.Bulk(*result);
  reply.Error(std::string(result.code() == Code::kBusy ? kNotYetPrefix : kRefusalPrefix)
                  .append(result.status().message()));
}

Result<std::string> ParseItemReply(std::string_view reply) {
  const size_t line_end = reply.find("\r\n");
  if (line_end == std::string_view::npos || line_end == 0) return Malformed();
  if (reply.front() == '$' && reply.size() >= line_end + 4) {
    return std::string(reply.substr(line_end + 2, reply.size() - line_end - 4));
  }
  if (reply.front() != '-') return Malformed();
  std::string_view line = reply.substr(1, line_end - 1);
  if (line.starts_with(kNotYetPrefix))
    return NotYet(std::string(line.substr(kNotYetPrefix.size())));
  if (line.starts_with(kRefusalPrefix)) line.remove_prefix(kRefusalPrefix.size());
  return Refusal(std::string(line));
}

}  // namespace metastore::shards

#include "features/sharding/cli/requests.h"

#include <fmt/format.h>

#include <chrono>
#include <string_view>
#include <thread>

#include "base/parse.h"
#include "cli/subcommands/progress.h"
#include "features/json/parser.h"
#include "features/json/value.h"
#include "resp/refusal.h"

namespace metastore::sharding {
namespace {

constexpr std::chrono::milliseconds kAttemptPause(50);
constexpr std::chrono::seconds kQuietWait(2);

std::string CauseOf(const Status& status) {
  const std::string& line = status.message();
  const bool has_prefix =
      status.code() == Code::kReply && (line.starts_with("ERR ") || MayPass(status));
  return has_prefix ? line.substr(line.find(' ') + 1) : line;
}

// Null if the object has no such member.
json::Value MemberOf(const json::Value& object, std::string_view name) {
  json::Children members(object);
  const bool is_found = object.kind() == json::Kind::kObject && members.Find(name);
  return is_found ? members.value() : json::Value("null", object.work());
}

uint64_t NumberIn(const json::Value& object, std::string_view name) {
  uint64_t number = 0;
  return ParseUint64(MemberOf(object, name).text(), &number) ? number : 0;
}

std::string TextIn(const json::Value& object, std::string_view name) {
  const json::Value member = MemberOf(object, name);
  return member.kind() == json::Kind::kString ? member.String() : "";
}

std::optional<ShardState::Move> MoveIn(const json::Value& move, std::string_view other_shard) {
  if (move.kind() != json::Kind::kObject) return std::nullopt;
  return ShardState::Move{TextIn(move, "slots"), NumberIn(move, other_shard),
                          NumberIn(move, "bytes")};
}

Status AddSlotBytes(ClusterLinks* links, shards::ShardId shard, std::vector<uint64_t>* bytes) {
  const Status invalid = Status::Corruption(fmt::format("shard {} sent invalid sizes", shard));
  int64_t cursor = 0;
  do {
    const Result<resp::Value> reply = Ask(links, shard, {"SHARD", "SIZES", std::to_string(cursor)});
    RETURN_IF_ERROR(reply.status());
    if (reply->children.size() != 2) return invalid;
    cursor = reply->children[0].integer;
    const std::vector<resp::Value>& numbers = reply->children[1].children;
    for (size_t i = 0; i + 2 < numbers.size(); i += 3) {
      const auto slot = static_cast<size_t>(numbers[i].integer);
      if (slot >= bytes->size()) return invalid;
      (*bytes)[slot] = static_cast<uint64_t>(numbers[i + 2].integer);
    }
  } while (cursor != 0);
  return Status::Ok();
}

}  // namespace

bool MayPass(const Status& status) {
  if (status.code() != Code::kReply) return status.code() == Code::kIoError;
  return resp::Refusal::OfRemote(status).is_transient();
}

Result<resp::Value> Persist(int64_t patience_ms, const Attempt& attempt) {
  const auto start = std::chrono::steady_clock::now();
  for (std::string shown;; std::this_thread::sleep_for(kAttemptPause)) {
    Result<resp::Value> reply = attempt();
    if (reply.ok()) return reply;
    const std::string cause = CauseOf(reply.status());
    const auto waited = std::chrono::steady_clock::now() - start;
    const bool is_over = patience_ms != 0 && waited >= std::chrono::milliseconds(patience_ms);
    if (!MayPass(reply.status()) || is_over) return Status(reply.code(), cause);
    if (waited >= kQuietWait && cause != shown) PrintNotice("Waiting: " + (shown = cause));
  }
}

Result<resp::Value> Ask(ClusterLinks* links, shards::ShardId shard,
                        const std::vector<std::string>& command) {
  const std::vector<std::string_view> args(command.begin(), command.end());
  return Persist(links->endpoint().timeout_ms, [&] { return links->Call(shard, args); });
}

Status RefreshDirectory(ClusterLinks* links) {
  const auto refresh = [links]() -> Result<resp::Value> {
    RETURN_IF_ERROR(links->Refresh(shards::kFirstShard));
    return resp::Value::Null();
  };
  return Persist(links->endpoint().timeout_ms, refresh).status();
}

Status Introduce(const std::vector<client::Endpoint>& shards) {
  // A node announces a new address only once it has a quorum, so each attempt fetches the map.
  const auto meet = [](const client::Endpoint& host, const client::Endpoint& guest) {
    const auto attempt = [&]() -> Result<resp::Value> {
      const Result<resp::Value> map = CallOnce(guest, {"SHARD", "MAP"});
      return map.ok() ? CallOnce(host, {"SHARD", "MEET", map->text}) : map;
    };
    return Persist(host.timeout_ms, attempt).status();
  };
  for (size_t i = 1; i < shards.size(); ++i) RETURN_IF_ERROR(meet(shards[0], shards[i]));
  for (size_t i = 1; i < shards.size(); ++i) RETURN_IF_ERROR(meet(shards[i], shards[0]));
  return Status::Ok();
}

Result<resp::Value> CallOnce(const client::Endpoint& server, client::Client::ArgList command) {
  const Result<std::unique_ptr<client::Client>> node = client::Client::Connect(server);
  RETURN_IF_ERROR(node.status());
  return (*node)->Call(command);
}

std::string FetchCapacity(const ClusterLinks& links, shards::ShardId shard) {
  constexpr int64_t kPatienceMs = 3000;
  for (client::Endpoint member : links.EndpointsOf(shard)) {
    member.timeout_ms = kPatienceMs;
    const Result<resp::Value> info = CallOnce(member, {"INFO", "memory", "shards", "diagnosis"});
    if (info.ok()) return info->text;
  }
  return "";
}

Result<ShardState> FetchState(ClusterLinks* links, shards::ShardId shard) {
  const Result<resp::Value> reply = links->Call(shard, {"SHARD", "STATUS"});
  RETURN_IF_ERROR(reply.status());
  const Result<json::Text> text = json::ParseText(reply->text);
  if (!text.ok()) return Status::Corruption(fmt::format("shard {} sent an invalid status", shard));
  json::Work work(nullptr);
  const json::Value status(text->canonical, &work);
  const json::Value moves = MemberOf(status, "moves");
  return ShardState{.keys = NumberIn(status, "keys"),
                    .bytes = NumberIn(status, "bytes"),
                    .outgoing = MoveIn(MemberOf(status, "outgoing"), "to"),
                    .incoming = MoveIn(MemberOf(status, "incoming"), "from"),
                    .aborted = NumberIn(moves, "aborted"),
                    .last_error = TextIn(moves, "last_error")};
}

Result<std::vector<uint64_t>> FetchSlotBytes(ClusterLinks* links, const SlotSet& slots) {
  std::vector<uint64_t> bytes(kSlots);
  for (const shards::ShardId shard : links->Shards()) {
    if (!links->map().SlotsOf(shard).Overlaps(slots)) continue;
    RETURN_IF_ERROR(AddSlotBytes(links, shard, &bytes));
  }
  return bytes;
}

}  // namespace metastore::sharding

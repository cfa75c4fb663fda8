#include "features/sharding/node/shared/copier.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/algorithms/crc16.h"
#include "base/log.h"
#include "commands/core/command_table.h"
#include "engine/core/released_versions.h"
#include "features/sharding/node/messages.h"
#include "features/sharding/state/shared_state/code.h"
#include "features/sharding/state/shared_state/shared_state.h"
#include "machine/fields.h"
#include "machine/shards/copy.h"
#include "machine/shards/items.h"
#include "machine/shards/published.h"
#include "machine/shards/recovery_requests.h"
#include "machine/shards/removed_shard.h"
#include "resp/refusal.h"
#include "resp/writer.h"

namespace metastore::sharding {
namespace {

using shards::Holdings;

// How often the duty looks for a change that no client's node has copied, and how long it waits
// for a shard.
constexpr int64_t kCopierPollMs = 250;
constexpr int64_t kCopierTimeoutMs = 2000;
constexpr int64_t kRepeatPauseMs = 50;
constexpr size_t kMaxCodeInFlight = 32;

std::string SharedMessage(SharedRequest request, std::string_view body = {}) {
  return MessageFor(shards::kSharedStateItem, EncodeRequest(request, body));
}

using resp::Cause;

std::string RefusalReply(Cause cause, std::string_view text) {
  return resp::Refusal{cause, text}.Reply();
}

std::string ErrorReply(std::string_view line) {
  std::string reply;
  resp::Writer(&reply, 2).Error(line);
  return reply;
}

std::vector<ShardId> CopyHolders(const shards::ShardMap& map) {
  std::vector<ShardId> ids;
  for (const shards::Shard& shard : map.shards) {
    if (shard.id != shards::kFirstShard && shard.status != shards::ShardStatus::kRemoved) {
      ids.push_back(shard.id);
    }
  }
  return ids;
}

// The shards share one deadline, so that one that hangs takes no time from the others.
std::map<ShardId, Result<std::string>> CallAll(Port& port, const std::vector<ShardId>& ids,
                                               const std::string& message, int64_t timeout_ms) {
  std::vector<Port::CallId> calls;
  for (const ShardId id : ids) calls.push_back(port.Send(id, message));
  const int64_t deadline_ms = port.now_ns() / 1'000'000 + timeout_ms;
  std::map<ShardId, Result<std::string>> replies;
  for (size_t i = 0; i < ids.size(); ++i) {
    const int64_t left_ms = std::max<int64_t>(1, deadline_ms - port.now_ns() / 1'000'000);
    replies.emplace(ids[i], port.Await(calls[i], left_ms));
  }
  return replies;
}

// For a message that may be repeated, so that a shard's failover is only a pause.
std::map<ShardId, Status> CallUntilAnswered(Port& port, std::vector<ShardId> ids,
                                            const std::string& message, int64_t timeout_ms) {
  const int64_t deadline_ms = port.now_ns() / 1'000'000 + timeout_ms;
  std::map<ShardId, Status> statuses;
  for (;;) {
    for (const auto& [id, reply] : CallAll(port, ids, message, timeout_ms)) {
      statuses[id] = reply.status();
      if (IsAnswer(reply.status())) std::erase(ids, id);
    }
    timeout_ms = deadline_ms - port.now_ns() / 1'000'000 - kRepeatPauseMs;
    if (ids.empty() || timeout_ms <= 0 || !port.Sleep(kRepeatPauseMs)) return statuses;
  }
}

bool IsTooNewForShard(const Status& status) {
  return status.code() == Code::kReply && status.message().ends_with(kUnreadableCopy);
}

// For a shard whose upgrade is not finished. It has the version before the copy's, so that shard 0
// keeps offering the whole.
std::string OlderCopy(std::string_view encoded) {
  std::optional<shards::SharedCopy> copy =
      shards::SharedCopy::Decode(encoded, server::FindCommandSpec);
  if (!copy) return std::string(encoded);
  copy->options = engine::KnownAtVersion(copy->options, kOldestCopyVersion);
  --copy->version.changes;
  return copy->Encode();
}

// Runs before a change, whose failure would leave its outcome unknown. Empty: it may proceed.
std::string Probe(Port& port, ShardId id, const std::string& message, int64_t timeout_ms) {
  const Status status = CallUntilAnswered(port, {id}, message, timeout_ms).at(id);
  if (status.ok()) return {};
  if (status.code() == Code::kReply) return ErrorReply("ERR " + status.message());
  return RefusalReply(
      Cause::kClusterDown,
      fmt::format("this change needs shard {}, which does not answer; it was not applied", id));
}

std::string ChangeEverywhere(Port& port, const std::string& message, int64_t timeout_ms) {
  const shards::Published& published = shards::PublishedOf(port.interest());
  std::shared_ptr<const shards::ShardMap> map = published.map();
  if (map == nullptr)
    return RefusalReply(Cause::kTryAgain, "the last other shard has just been removed");
  // A node that is cut off from its shard may have let in a client whose rights were revoked.
  if (map->own != shards::kFirstShard && !port.Read().ok()) {
    return RefusalReply(Cause::kClusterDown,
                        "this node's shard has no quorum; the change was not applied");
  }
  std::string refusal =
      Probe(port, shards::kFirstShard, SharedMessage(SharedRequest::kReport), timeout_ms);
  if (!refusal.empty()) return refusal;
  const Result<std::string> changed = port.Call(shards::kFirstShard, message, timeout_ms);
  if (changed.code() == Code::kReply) return ErrorReply("ERR " + changed.status().message());
  std::string_view copy = changed.ok() ? std::string_view(*changed) : std::string_view();
  std::string reply;
  if (!TakeFields(&copy, reply)) {
    return RefusalReply(Cause::kUnknownOutcome,
                        "shard 0 did not answer; the change may have been applied or may still be");
  }
  if (reply.starts_with('-')) return reply;
  if (auto newer = published.map()) map = std::move(newer);
  const std::vector<ShardId> ids = CopyHolders(*map);
  for (auto [id, stored] :
       CallUntilAnswered(port, ids, SharedMessage(SharedRequest::kStoreCopy, copy), timeout_ms)) {
    if (IsTooNewForShard(stored)) {
      const std::string older = SharedMessage(SharedRequest::kStoreCopy, OlderCopy(copy));
      stored = CallUntilAnswered(port, {id}, older, timeout_ms).at(id);
    }
    if (stored.ok()) continue;
    return RefusalReply(
        Cause::kUnknownOutcome,
        fmt::format("shard 0 has applied the change and keeps sending it to shard {}, which has "
                    "not confirmed it: {}",
                    id, stored.message()));
  }
  // The client's next command must meet the change, on whichever node.
  std::vector<ShardId> all = ids;
  all.push_back(shards::kFirstShard);
  CallAll(port, all, MessageFor(Method::kCatchUp, ""), kCopierTimeoutMs);
  if (port.Read().ok()) return reply;
  return RefusalReply(Cause::kUnknownOutcome,
                      "all shards have applied the change, but this node has not");
}

class Copier {
 public:
  explicit Copier(Port* port) : port_(*port), published_(shards::PublishedOf(port->interest())) {}

  void Run() {
    for (uint64_t seen = 0; port_.AwaitChange(seen, kCopierPollMs);) {
      seen = published_.version();
      const std::shared_ptr<const shards::ShardMap> map = published_.map();
      if (map == nullptr || shards::IsRemoved(*map, map->own)) continue;
      if (map->own != shards::kFirstShard) {
        has_fetched_ = has_fetched_ || IsAnswer(Fetch());
        continue;
      }
      const shards::CopyVersion version = shards::ReadHoldings(*port_.Peek()).version;
      const auto is_outdated = [&](const Holdings& has) { return has.version < version; };
      // The node that took the change has usually sent its copy already.
      Send(Lacking(*map, is_outdated), SharedMessage(SharedRequest::kReport));
      DetachIfBehind();
      std::vector<ShardId> outdated = Lacking(*map, is_outdated);
      std::erase_if(outdated, [this](ShardId id) { return !known_[id].answers; });
      if (!outdated.empty()) {
        const std::string copy = shards::SharedCopy::Of(*port_.Peek()).Encode();
        const std::vector<ShardId> older =
            Send(outdated, SharedMessage(SharedRequest::kStoreCopy, copy));
        if (!older.empty()) Send(older, SharedMessage(SharedRequest::kStoreCopy, OlderCopy(copy)));
      }
      for (const ShardId id : Lacking(*map, [](const Holdings& has) { return !has.has_code; })) {
        if (known_[id].answers && SendCode(id).ok())
          Send({id}, SharedMessage(SharedRequest::kEndCode));
      }
    }
  }

 private:
  struct Known {
    uint64_t incarnation = 0;
    Holdings holdings;
    bool answers = true;
    std::string last_refusal;
  };

  // Shard 0 does not send a copy again that this shard has confirmed and then lost in a rollback.
  Status Fetch() {
    const Result<std::string> copy =
        port_.Call(shards::kFirstShard, MessageFor(Method::kReadCopy, ""), kCopierTimeoutMs);
    RETURN_IF_ERROR(copy.status());
    std::string_view fields = *copy;
    shards::CopyVersion version;
    if (!TakeFields(&fields, version.incarnation, version.changes)) return shards::Malformed();
    if (version <= shards::ReadHoldings(*port_.Peek()).version) return Status::Ok();
    return port_.Propose(shards::kSharedStateItem, EncodeRequest(SharedRequest::kStoreCopy, *copy))
        .status();
  }

  // A copy is newer than the original only after a rollback of shard 0. The others would ignore its
  // next changes, and then take its old users and options.
  void DetachIfBehind() {
    const auto is_behind = [this](const engine::View& view) {
      const shards::CopyVersion own = shards::ReadHoldings(view).version;
      return std::ranges::any_of(
          known_, [&own](const auto& shard) { return own < shard.second.holdings.version; });
    };
    if (!is_behind(*port_.Peek())) return;
    const Result<std::unique_ptr<engine::View>> view = port_.Read();
    if (!view.ok() || !is_behind(**view)) return;
    std::ignore =
        port_.Propose(shards::kRecoveryItem,
                      shards::EncodeFields(shards::RecoveryRequest::kDetach, raft::Term{0}));
  }

  template <class Lacks>
  std::vector<ShardId> Lacking(const shards::ShardMap& map, const Lacks& lacks) {
    std::vector<ShardId> ids = CopyHolders(map);
    std::erase_if(ids, [&](ShardId id) {
      Known& known = known_[id];
      // A restored shard may have an older copy.
      const uint64_t incarnation = map.Find(id)->incarnation;
      if (std::exchange(known.incarnation, incarnation) != incarnation) known.holdings = {};
      return !lacks(known.holdings);
    });
    return ids;
  }

  // Returns the shards for which the message is too new.
  std::vector<ShardId> Send(const std::vector<ShardId>& ids, const std::string& message) {
    std::vector<ShardId> older;
    for (const auto& [id, reply] : CallAll(port_, ids, message, kCopierTimeoutMs)) {
      Known& known = known_[id];
      if (IsTooNewForShard(reply.status())) {
        older.push_back(id);
        continue;
      }
      known.answers = reply.ok();
      if (reply.ok()) known.holdings = Holdings::Decode(*reply).value_or(Holdings());
      // A shard without a copy may not have learned yet that it was added.
      if (reply.code() != Code::kReply || known.holdings.version.changes == 0) continue;
      const std::string& why = reply.status().message();
      if (std::exchange(known.last_refusal, why) == why) continue;
      log::warn("shard {} does not take the users and options: {}", id, why);
    }
    return older;
  }

  Status SendCode(ShardId to) {
    const Result<std::unique_ptr<engine::View>> view = port_.Read();
    RETURN_IF_ERROR(view.status());
    std::deque<Port::CallId> calls;
    Status status;
    const auto await_all_but = [&](size_t most) {
      for (; calls.size() > most; calls.pop_front()) {
        Status added = port_.Await(calls.front(), status.ok() ? kCallTimeoutMs : 0).status();
        // Only slot moves depend on a library, and they report one that cannot be loaded.
        if (status.ok() && added.code() != Code::kReply) status = std::move(added);
      }
      return status;
    };
    const auto emit = [&](std::string_view record) {
      calls.push_back(port_.Send(to, SharedMessage(SharedRequest::kAddCode, record)));
      return await_all_but(kMaxCodeInFlight);
    };
    if (ExportLibraries(**view, emit).ok()) {
      status = ExportScripts(**view, emit);
    }
    return await_all_but(0);
  }

  Port& port_;
  const shards::Published& published_;
  std::map<ShardId, Known> known_;
  bool has_fetched_ = false;
};

}  // namespace

std::string ChangeUsersEverywhere(Port& port, std::string_view items, int64_t timeout_ms) {
  return ChangeEverywhere(port, SharedMessage(SharedRequest::kChangeUsers, items), timeout_ms);
}

std::string ChangeOptionsEverywhere(Port& port, const engine::SettingValues& values,
                                    int64_t timeout_ms) {
  const std::string encoded = engine::EncodeSettingValues(values);
  // Every shard keeps a stream under this key, and one of them may have other data there.
  if (const auto key = values.find("change-stream"); key != values.end() && !key->second.empty()) {
    const auto map = shards::PublishedOf(port.interest()).map();
    const ShardId owner = map ? map->OwnerOf(KeySlot(key->second)).shard : shards::kFirstShard;
    std::string refusal =
        Probe(port, owner, SharedMessage(SharedRequest::kCheckOptions, encoded), timeout_ms);
    if (!refusal.empty()) return refusal;
  }
  return ChangeEverywhere(port, SharedMessage(SharedRequest::kChangeOptions, encoded), timeout_ms);
}

void RunCopier(Port& port) { Copier(&port).Run(); }

Result<std::string> AnswerCatchUp(Port& port, std::string_view /*request*/) {
  RETURN_IF_ERROR(port.Read().status());
  port.AwaitMembers();
  return std::string();
}

Result<std::string> AnswerCopy(Port& port, std::string_view /*request*/) {
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  RETURN_IF_ERROR(view.status());
  return shards::SharedCopy::Of(**view).Encode();
}

}  // namespace metastore::sharding

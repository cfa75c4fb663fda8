#include "features/migration/cli/cutover/target.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "client/server_info.h"
#include "features/migration/node/standby/source.h"
#include "resp/refusal.h"

namespace metastore::migration {
namespace {

using client::InfoField;

Status AddState(Remote* shard, TargetState* state) {
  // A linearizable read first, because INFO on a follower may be behind.
  RETURN_IF_ERROR(shard->Call({"DBSIZE"}).status());
  const Result<resp::Value> reply = shard->Call({"INFO", "replication", "raft"});
  RETURN_IF_ERROR(reply.status());
  const std::string& info = reply->text;
  if (state->imports.empty()) {
    const std::string_view cluster = InfoField(info, "raft_cluster_id");
    state->identity = fmt::format("{}{}", cluster, InfoField(info, "history_id"));
    state->id = cluster;
    state->stream_prefix = StreamPrefix(cluster, InfoField(info, "history_id"));
    state->tag = TagOf(state->identity);
    state->released_tag = TagOf(cluster);
  }
  const uint64_t sources = NumberIn(InfoField(info, "import_sources"));
  state->imports.push_back(sources > 0);
  state->skips_unsupported |= InfoField(info, "import_skips_unsupported") == "1";
  const std::string_view id = InfoField(info, "master_replid");
  if (sources > 0 && id.find_first_not_of('0') != id.npos) state->replication_ids.emplace_back(id);
  for (size_t i = 0; i < sources; ++i) {
    const std::string_view fields = InfoField(info, fmt::format("import_source{}", i));
    client::Endpoint source;
    source.host = ListField(fields, "host");
    source.port = static_cast<uint16_t>(NumberIn(ListField(fields, "port")));
    state->links.push_back(
        {source.Name(), ListField(fields, "state"),
         std::string(InfoField(info, fmt::format("import_error{}", i))),
         NumberIn(ListField(fields, "offset")), NumberIn(ListField(fields, "snapshots")),
         NumberIn(ListField(fields, "snapshot_keys")),
         NumberIn(ListField(fields, "index_refusals")),
         std::string(InfoField(info, fmt::format("import_index_refusal{}", i)))});
  }
  return Status::Ok();
}

Status HoldsOwnData(const Remote& shard, bool is_sharded) {
  return Status::InvalidArgument(fmt::format(
      "{} holds keys or functions and is not importing, so they may be writes made after a "
      "cutover, which even --flush does not delete; to discard them, run FLUSHALL and FUNCTION "
      "FLUSH on {}, and then this command again",
      is_sharded ? "the shard of " + shard.name() : "the target",
      is_sharded ? "each such shard" : "the target"));
}

}  // namespace

bool TargetState::Follows(const Deployment& source) const {
  std::set<std::string> masters;
  std::set<std::string> followed;
  for (const Server* master : source.Masters()) masters.insert(master->endpoint.Name());
  for (const ImportLink& link : links) followed.insert(link.source);
  return followed == masters && !IsPartial();
}

bool TargetState::Imports(const Deployment& source) const {
  const auto is_read = [this](const Server& server) {
    const auto has_history = [&server](const std::string& id) {
      return InfoField(server.info, "master_replid") == id ||
             InfoField(server.info, "master_replid2") == id;
    };
    return std::ranges::count(links, server.endpoint.Name(), &ImportLink::source) > 0 ||
           std::ranges::any_of(replication_ids, has_history);
  };
  return std::ranges::any_of(source.servers, is_read);
}

bool TargetState::ImportsAnyNode(const Deployment& source) const {
  const auto is_read = [this](const client::Endpoint& node) {
    return std::ranges::count(links, node.Name(), &ImportLink::source) > 0;
  };
  const auto is_its_stream = [&source](const std::string& id) {
    return source.is_metastore && id.starts_with(source.members.stream_prefix);
  };
  return Imports(source) || std::ranges::any_of(source.members.nodes, is_read) ||
         std::ranges::any_of(replication_ids, is_its_stream);
}

bool TargetState::HasReached(const Deployment& source) const {
  std::map<std::string, uint64_t> offsets;
  const char* const field = source.is_metastore ? "standby_offset" : "master_repl_offset";
  for (const Server* master : source.Masters()) {
    offsets[master->endpoint.Name()] = NumberIn(InfoField(master->info, field));
  }
  return Follows(source) && std::ranges::all_of(links, [&offsets](const ImportLink& link) {
           return link.state == "streaming" && link.offset >= offsets[link.source];
         });
}

bool TargetState::IsPartial() const {
  return !links.empty() && std::find(imports.begin(), imports.end(), false) != imports.end();
}

Target::Target(const ShardLayout& layout) {
  for (const auto& group : layout.groups()) shards_.emplace_back(group.members);
}

Target::Target(const ShardLayout& layout, std::chrono::milliseconds timeout) {
  for (const auto& group : layout.groups()) {
    shards_.emplace_back(group.members).set_timeout_ms(timeout.count());
  }
}

Result<TargetState> Target::Read() {
  TargetState state;
  for (Remote& shard : shards_) RETURN_IF_ERROR(AddState(&shard, &state));
  return state;
}

Result<uint64_t> Target::CountKeys() {
  uint64_t keys = 0;
  for (Remote& shard : shards_) {
    const Result<std::string> info = shard.Info();
    RETURN_IF_ERROR(info.status());
    keys += KeysInInfo(*info);
  }
  return keys;
}

// Each shard checks this itself, but by then the shards before it would have become read-only.
Status Target::CheckEmpty(const TargetState& state) {
  for (size_t i = 0; i < shards_.size(); ++i) {
    if (state.imports[i]) continue;
    const Result<resp::Value> keys = shards_[i].Call({"DBSIZE"});
    RETURN_IF_ERROR(keys.status());
    const Result<std::string> stream = shards_[i].Option("change-stream");
    const int64_t allowed = stream.ok() && stream->empty() ? 0 : 1;
    if (keys->integer > allowed) return HoldsOwnData(shards_[i], /*is_sharded=*/true);
  }
  return Status::Ok();
}

// Only the data of a running import is ever flushed, because the shard takes no other writes
// meanwhile. Any other data may date from after a cutover, and the source cannot rule that out: a
// restart can remove its fence.
Status Target::StartImport(const Deployment& source, const TargetState& state, bool flush,
                           bool sends_password, bool skips_unsupported) {
  const bool is_sharded = shards_.size() > 1;
  if (is_sharded) RETURN_IF_ERROR(CheckEmpty(state));
  for (size_t i = 0; i < shards_.size(); ++i) {
    const Status status = Follow(&shards_[i], source.Masters()[0]->endpoint, source.is_cluster,
                                 flush && state.imports[i], sends_password, skips_unsupported);
    if (status.ok()) continue;
    if (status.message().find("add FLUSH") == std::string::npos) return status;
    if (!state.imports[i]) return HoldsOwnData(shards_[i], is_sharded);
    return {Code::kAlreadyExists,
            "the target holds data that this import cannot continue; --flush deletes it and copies "
            "the source"};
  }
  return Status::Ok();
}

Status Target::CallAll(client::Client::ArgList args) {
  Status first;
  for (Remote& shard : shards_) {
    const Status status = shard.Call(args).status();
    if (first.ok()) first = status;
  }
  return first;
}

bool MayPass(const Status& status) {
  if (status.code() != Code::kReply) {
    return status.code() == Code::kIoError || status.code() == Code::kBusy;
  }
  const std::string& text = status.message();
  const auto is_transient = [&](const resp::RefusalRow& row) {
    return row.retry != resp::Retry::kNever && resp::Refusal::IsMentioned(row.cause, text);
  };
  return std::ranges::any_of(resp::RefusalTable(), is_transient) ||
         text.find("MOVED") != std::string::npos || text.find("cannot follow") != std::string::npos;
}

Status Follow(Remote* shard, const client::Endpoint& master, bool is_cluster, bool flush,
              bool sends_password, bool skips_unsupported) {
  const std::string port = std::to_string(master.port);
  std::vector<std::string_view> command = {"REPLICAOF", master.host, port};
  if (flush) command.push_back("FLUSH");
  if (is_cluster) command.push_back("CLUSTER");
  if (skips_unsupported) command.push_back("SKIPUNSUPPORTED");
  if (master.uses_tls) {
    command.insert(command.end(),
                   {"SNI", master.tls.server_name.empty() ? master.host : master.tls.server_name});
  } else {
    command.push_back("NOTLS");
  }
  if (sends_password && !master.user.empty()) {
    command.insert(command.end(), {"AUTH2", master.user, master.password});
  } else if (sends_password && !master.password.empty()) {
    command.insert(command.end(), {"AUTH", master.password});
  }
  return shard->Call(command).status();
}

Result<ShardLayout> FindShards(const client::Endpoint& node, bool confirmed) {
  const auto connected = client::Client::Connect(node);
  RETURN_IF_ERROR(connected.status());
  return confirmed ? ShardLayout::AskConfirmed(connected->get())
                   : ShardLayout::Ask(connected->get());
}

}  // namespace metastore::migration

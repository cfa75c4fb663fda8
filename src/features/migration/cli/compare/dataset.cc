#include "features/migration/cli/compare/dataset.h"

#include <fmt/format.h>

#include <sstream>

#include "base/clock.h"
#include "base/parse.h"
#include "base/window.h"
#include "client/master_slots.h"
#include "client/server_info.h"

namespace metastore::migration {
namespace {

constexpr size_t kKeysPerScan = 256;  // from a nearby server

}  // namespace

Status Dataset::AddShard(client::Remote remote, const SlotSet& slots) {
  shards_.push_back({std::move(remote), slots});
  return shards_.back().remote.Connect().status();
}

Status Dataset::Connect(const client::Endpoint& endpoint, bool whole_cluster) {
  RETURN_IF_ERROR(AddShard(endpoint, SlotSet::All()));
  const Result<resp::Value> info = shards_[0].remote.Call({"INFO", "server"});
  RETURN_IF_ERROR(info.status());
  // CLUSTER NODES may show the nodes of one metaStore group as masters, but each has all its keys.
  if (!client::InfoField(info->text, "metastore_version").empty()) return ConnectToShards();
  return whole_cluster ? ConnectToMasters() : Status::Ok();
}

Status Dataset::ConnectToMasters() {
  const client::Endpoint endpoint = shards_[0].remote.endpoint();
  const Result<resp::Value> reply = shards_[0].remote.Call({"CLUSTER", "NODES"});
  RETURN_IF_ERROR(reply.status());
  const auto nodes = client::ParseClusterNodes(reply->text, endpoint.host);
  RETURN_IF_ERROR(nodes.status());
  shards_.clear();
  for (const client::Master& master : nodes->masters) {
    client::Endpoint address = endpoint;
    address.host = master.host;
    address.port = master.port;
    RETURN_IF_ERROR(AddShard(address, client::SlotsOf(master)));
  }
  return Status::Ok();
}

Status Dataset::ConnectToShards() {
  Result<ShardLayout> layout = ShardLayout::AskConfirmed(shards_[0].remote.client());
  RETURN_IF_ERROR(layout.status());
  // Without this permission, the stream is compared like any other key.
  const Result<resp::Value> option = shards_[0].remote.Call({"CONFIG", "GET", "change-stream"});
  if (option.ok()) change_stream_ = FieldOf(*option, "change-stream").text;
  if (!layout->has_map()) return Status::Ok();
  layout_ = std::move(*layout);
  shards_.clear();
  for (const ShardLayout::Group& group : layout_->groups()) {
    RETURN_IF_ERROR(AddShard(client::Remote(group.members), group.slots));
  }
  return Status::Ok();
}

Status Dataset::ListDatabases(std::set<uint64_t>* databases) {
  for (Shard& shard : shards_) {
    // A linearizable read first, because INFO on a metaStore follower may be behind.
    RETURN_IF_ERROR(shard.remote.Call({"DBSIZE"}).status());
    const Result<resp::Value> info = shard.remote.Call({"INFO", "keyspace"});
    RETURN_IF_ERROR(info.status());
    std::istringstream lines(info->text);
    for (std::string line; std::getline(lines, line);) {
      uint64_t db = 0;
      if (line.starts_with("db") && ParseUint64(line.substr(2, line.find(':') - 2), &db)) {
        databases->insert(db);
      }
    }
  }
  return Status::Ok();
}

Result<Dataset::Libraries> Dataset::ListLibraries() {
  Libraries libraries;
  for (Shard& shard : shards_) {
    const Result<resp::Value> list = shard.remote.Call({"FUNCTION", "LIST", "WITHCODE"});
    RETURN_IF_ERROR(list.status());
    for (const resp::Value& library : list->children) {
      libraries[FieldOf(library, "library_name").text].insert(
          FieldOf(library, "library_code").text);
    }
  }
  return libraries;
}

Status Dataset::Select(uint64_t db) {
  for (Shard& shard : shards_) {
    Status status = shard.remote.Call({"SELECT", std::to_string(db)}).status();
    shard.has_database = !status.message().ends_with("is out of range") &&
                         !status.message().ends_with("not allowed in cluster mode");
    if (!status.ok() && shard.has_database) return status;
  }
  return Status::Ok();
}

Status Dataset::Scan(const std::string& pattern, const std::function<Status(const Keys&)>& visit) {
  for (Shard& shard : shards_) {
    if (!shard.has_database) continue;
    const int64_t start_ns = SystemClock()->BootNs();
    RETURN_IF_ERROR(shard.remote.Call({"DBSIZE"}).status());
    const std::string count =
        std::to_string(kKeysPerScan * WindowScale(SystemClock()->BootNs() - start_ns));
    std::string cursor = "0";
    do {
      auto page = shard.remote.Call({"SCAN", cursor, "MATCH", pattern, "COUNT", count});
      RETURN_IF_ERROR(page.status());
      if (page->children.size() != 2) return Status::IoError("cannot parse the reply to SCAN");
      cursor = page->children[0].text;
      Keys keys;
      for (resp::Value& key : page->children[1].children) {
        if (layout_ && (IsChangeStream(key.text) || !shard.slots.ContainsKey(key.text))) continue;
        keys.push_back(std::move(key.text));
      }
      RETURN_IF_ERROR(visit(keys));
    } while (cursor != "0");
  }
  return Status::Ok();
}

Result<std::vector<Fingerprint>> Dataset::Read(const Keys& keys, Depth depth) {
  std::vector<Fingerprint> prints;
  for (const std::string& key : keys) prints.push_back({key});
  for (Shard& shard : shards_) {
    std::vector<Fingerprint*> owned;
    for (Fingerprint& print : prints) {
      if (shard.has_database && shard.slots.ContainsKey(print.key)) owned.push_back(&print);
    }
    RETURN_IF_ERROR(TakeFingerprints(shard.remote.client(), owned, depth));
  }
  return prints;
}

// Each key gets its own command, because a command may be limited to one slot.
Status Dataset::Delete(const Keys& keys) {
  for (Shard& shard : shards_) {
    size_t unanswered = 0;
    for (const std::string& key : keys) {
      if (!shard.slots.ContainsKey(key)) continue;
      shard.remote.client()->Send({"UNLINK", key});
      ++unanswered;
    }
    for (; unanswered > 0; --unanswered) {
      const Result<resp::Value> reply = shard.remote.client()->Receive();
      RETURN_IF_ERROR(reply.status());
      if (reply->IsError()) return {Code::kReply, reply->text};
    }
  }
  return Status::Ok();
}

}  // namespace metastore::migration

// SurveyedShard: a connection to one member of a shard, for `backup` and `shard attach`. It uses
// only ARCHIVE to find and hold the shards, so a backup user needs no further rights.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/client.h"
#include "features/backup/state/plan.h"
#include "features/backup/state/survey.h"

namespace metastore::backup {

struct SurveyedShard {
  // kNotFound: the server is not a member of a shard.
  static Result<SurveyedShard> Open(const client::Endpoint& endpoint);
  // The first member in the map that answers for that shard, with the credentials of `like`.
  static Result<SurveyedShard> Reach(const shards::ShardMap& map, shards::ShardId id,
                                     const client::Endpoint& like);

  // Reads the survey again. Like each one, it shows all that the shard had committed before.
  Status Refresh();
  // Repeats the command for a while if the shard is busy or loading.
  Result<resp::Value> Call(client::Client::ArgList args) const;

  std::unique_ptr<client::Client> client;
  Survey survey = {};
};

using SurveyedShards = std::map<shards::ShardId, SurveyedShard>;

// Adds each shard with data that the attached ones among them know of.
Status ReachOthers(const client::Endpoint& like, SurveyedShards* reached,
                   const LeftOut& except = {});
Surveys SurveysOf(const SurveyedShards& reached);

// Keeps the attached shards from releasing slots until its end, or for half a minute.
class MoveHold {
 public:
  explicit MoveHold(const SurveyedShards* held);
  ~MoveHold() { End(); }
  MoveHold(const MoveHold&) = delete;
  MoveHold& operator=(const MoveHold&) = delete;

  // Repeating it renews the hold.
  Status Begin();
  void End();

 private:
  const SurveyedShards* const held_;
  const std::string id_;
  bool is_begun_ = false;
};

// For names, secrets and IDs.
std::string RandomHex(size_t digits);

}  // namespace metastore::backup

// A complete feature to copy (docs/internals/extending.md): one replicated number with two
// commands, a cluster-wide limit, a statistic and a check. `make without-test` builds a server with
// it. The number is a system record, so standbys do not receive it and FLUSHALL keeps it.
//
//   "+tally:"  value := the number in decimal
#include "machine/feature.h"

#include "base/parse.h"
#include "commands/core/context.h"
#include "commands/core/errors.h"
#include "commands/core/rows.h"
#include "config/options.h"
#include "engine/core/machine_version.h"
#include "machine/feature_spec.h"
#include "server/node/node_service.h"
#include "server/node/server.h"
#include "server/report/report.h"

namespace metastore::tally {
namespace {

// A real feature names its own constant of machine_version.h here, which never changes.
constexpr uint8_t kSince = engine::kNewestVersion;
constexpr std::string_view kRecordKey = "+tally:";

struct SharedValues {
  int64_t max = 1000;
};

constexpr server::OptionSpec kOptionRows[] = {
    {"tally-max", server::OptionType::kInteger, server::kShared<&SharedValues::max>, "1000",
     server::Range(0, INT64_MAX), server::OfCluster(kSince), "The largest tally."}};
constexpr server::OptionGroup kOptionGroup = {.title = "Tally", .options = kOptionRows};

bool ParseCount(std::string_view text, int64_t* count) {
  return ParseInt64(text, count) && *count >= 0;
}

int64_t ReadTally(const engine::View& view) {
  int64_t count = 0;
  if (std::string record; view.Get(engine::Family::kSystem, kRecordKey, &record)) {
    CHECK_MSG(ParseCount(record, &count), "the tally is damaged");
  }
  return count;
}

Status Add(commands::WriteContext& ctx, commands::Args args, resp::Writer& reply) {
  int64_t amount = 0;
  if (!ParseCount(args[1], &amount)) return Status(Code::kNotInteger);
  const int64_t before = ReadTally(ctx.txn());
  if (amount > engine::SettingsOf(ctx.txn()).Shared<SharedValues>().max - before) {
    return commands::errors::Limit("ERR the tally would exceed tally-max; raise that option");
  }
  if (amount > 0) {
    ctx.txn().Put(engine::Family::kSystem, kRecordKey, std::to_string(before + amount));
  }
  reply.Integer(before + amount);
  return Status::Ok();
}

Status Get(commands::ReadContext& ctx, commands::Args /*args*/, resp::Writer& reply) {
  reply.Integer(ReadTally(ctx.view()));
  return Status::Ok();
}

constexpr commands::RowMaker Row{0, "tally"};
constexpr commands::CommandSpec kTable[] = {
    Row("tally.add amount:integer", 2, commands::kWrite | commands::kFast, Add, {}, "0.5.0", "O(1)",
        "Raises the tally and returns it.")
        .Since(kSince),
    Row("tally.get", 1, commands::kReadonly | commands::kFast, Get, {}, "0.5.0", "O(1)",
        "Returns the tally.")
        .Since(kSince),
};

// Without it, `metaStore check` would report the record as unknown.
class Tally final : public replica::Feature {
 public:
  std::vector<replica::RecordType> RecordTypes() const override {
    return {{kRecordKey, replica::IsSingle<IsCount>, "the tally is not a number"}};
  }

 private:
  static bool IsCount(std::string_view text) {
    int64_t count = 0;
    return ParseCount(text, &count);
  }
};

void AddState(replica::FeatureSet* features) { features->Add<Tally>(155); }

void AddCommands(server::CommandGroups* groups) { groups->Add(kTable); }

void Describe(server::Server& server, server::Report* out) {
  if (!out->Begin("stats")) return;
  out->Field("tally", ReadTally(*server.replica().NewView())).Gauge("The current tally.");
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.add_state = AddState,
                                               .options = &kOptionGroup,
                                               .add_commands = AddCommands,
                                               .describe = Describe};

}  // namespace metastore::tally

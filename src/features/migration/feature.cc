// Moving data from and to other servers: REPLICAOF, MIGRATE, IMPORT, SYNC and their tools.
#include "features/migration/cli/load_at_start.h"
#include "features/migration/cli/tools.h"
#include "features/migration/node/node_side.h"
#include "features/migration/node/options.h"
#include "features/migration/state/live_import.h"
#include "features/migration/state/standby/recorder.h"
#include "machine/feature_spec.h"

namespace metastore::migration {
namespace {

void AddState(replica::FeatureSet* features) {
  features->Add<LiveImport>(100);
  // Last, because other features write when an entry ends.
  features->Add<StandbyRecorder>(2000);
}

constexpr const cli::Subcommand* kSubcommands[] = {&kMigrate, &kImport, &kExport, &kCompare};

}  // namespace

extern constinit const FeatureSpec kFeature = {.add_state = AddState,
                                               .options = &kOptionGroup,
                                               .check_start = RefuseRedisFilesWithPeers,
                                               .fill_node = LoadRedisFiles,
                                               .add_commands = AddCommands,
                                               .make_service = MakeService,
                                               .describe = Describe,
                                               .subcommands = kSubcommands,
                                               .judge_group = JudgeLibraries};

}  // namespace metastore::migration

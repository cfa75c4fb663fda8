// SAVE, scheduled backups, the log archive, and the tools that read and restore them.
#include "features/backup/cli/tools.h"
#include "features/backup/node/node_side.h"
#include "features/backup/node/options.h"
#include "features/backup/state/key_watch.h"
#include "machine/feature_spec.h"

namespace metastore::backup {
namespace {

constexpr const cli::Subcommand* kSubcommands[] = {&kCheckWithBackups, &kBackup, &kRestore, &kLog};

void AddState(replica::FeatureSet* features) {
  features->Add<KeyWatch>(3000);  // after all that write keys
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.add_state = AddState,
                                               .options = &kOptionGroup,
                                               .add_commands = AddCommands,
                                               .make_service = MakeService,
                                               .describe = Describe,
                                               .subcommands = kSubcommands,
                                               .judge_group = JudgeBackups};

}  // namespace metastore::backup

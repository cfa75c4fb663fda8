// SAVE, scheduled backups, the log archive, and the tools that read and restore them.
#include "features/backup/cli/tools.h"
#include "features/backup/node/node_side.h"
#include "features/backup/node/options.h"
#include "machine/feature_spec.h"

namespace metastore::backup {
namespace {

constexpr const cli::Subcommand* kSubcommands[] = {&kCheckWithBackups, &kBackup, &kRestore, &kLog};

}  // namespace

extern constinit const FeatureSpec kFeature = {.options = &kOptionGroup,
                                               .add_commands = AddCommands,
                                               .make_service = MakeService,
                                               .describe = Describe,
                                               .subcommands = kSubcommands,
                                               .judge_group = JudgeBackups};

}  // namespace metastore::backup

// Several Raft groups that divide the slots, and the moves of slots between them.
#include "features/sharding/cli/actions.h"
#include "features/sharding/cli/shard_checks.h"
#include "features/sharding/node/http/extension.h"
#include "features/sharding/node/node_side.h"
#include "features/sharding/node/options.h"
#include "features/sharding/state/directory.h"
#include "features/sharding/state/link_secret.h"
#include "features/sharding/state/moves.h"
#include "features/sharding/state/shard_recovery/recovery.h"
#include "features/sharding/state/shared_state/relay.h"
#include "features/sharding/state/shared_state/shared_state.h"
#include "features/sharding/state/slot_copy/slot_copy.h"
#include "machine/feature_spec.h"

namespace metastore::sharding {
namespace {

void AddState(replica::FeatureSet* features) {
  features->Add<Moves>(30);  // before those that see the slot states change
  features->Add<Directory>(40);
  features->Add<LinkSecret>(45);
  features->Add<SharedState>(110);
  features->Add<Relay>(120);
  features->Add<ShardRecovery>(150);
  features->Add<SlotCopy>(170);  // last, because it closes the record of an entry
}

constexpr const cli::Subcommand* kSubcommands[] = {&kShard, &kRotateWithLinks};

}  // namespace

extern constinit const FeatureSpec kFeature = {.add_state = AddState,
                                               .options = &kOptionGroup,
                                               .add_commands = AddCommands,
                                               .make_service = MakeService,
                                               .describe = Describe,
                                               .info_section = "Shards",
                                               .make_http = MakeShardedHttp,
                                               .subcommands = kSubcommands,
                                               .survey = SurveyShards,
                                               .judge_groups = JudgeShards};

}  // namespace metastore::sharding

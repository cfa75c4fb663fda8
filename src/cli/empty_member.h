// What a node with an empty data directory does if it may have lost its disk. It asks the others,
// founds a cluster only if all of them are empty too and it has never been a member, and otherwise
// waits until a leader has added it as a new member.
#pragma once

#include <string>

#include "base/status.h"
#include "cli/founding.h"
#include "config/settings.h"
#include "net/peer/join.h"
#include "wal/log_store.h"

namespace metastore {

// Takes the `founding` of a founder, and changes it if the node has been added instead. Blocks
// until either is decided, or `wait` is interrupted. With restore-from, only member 1 founds.
Status FoundOrReplace(const server::Settings& settings, const net::JoinCredentials& credentials,
                      StartupWait* wait, Founding* founding);

// Has the next start empty the directory of a founder that has never voted, and call
// FoundOrReplace.
Status BeginReplacement(const std::string& data_dir);
// After FoundOrReplace for a damaged member: moves its files aside, and counts that as a repair.
Status SetFormerMemberAside(const std::string& data_dir);
// Finishes what these two have begun. Call it at every start, before the directory is read.
Status ClearFormerMember(const std::string& data_dir);

// Records a completed replacement, if there is one, in the new log. Call it at every start: after a
// crash, an identity beside an empty log would pass for a founder's.
Status FinishReplacement(const std::string& data_dir, engine::LogStore* log);

// Discards an unfinished replacement when the node starts in another way.
Status ForgetReplacement(const std::string& data_dir);

}  // namespace metastore

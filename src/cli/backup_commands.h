// The command lines of `metaStore backup`, `restore`, `log` and `check --from`. Each takes the
// arguments after the subcommand and returns the exit code.
#pragma once

#include <string>
#include <vector>

namespace metastore {

int BackupMain(const std::vector<std::string>& args);
int RestoreMain(const std::vector<std::string>& args);
int LogMain(const std::vector<std::string>& args);
int CheckBackupMain(const std::vector<std::string>& args);

}  // namespace metastore

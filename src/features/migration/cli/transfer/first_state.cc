#include "features/migration/cli/transfer/first_state.h"

#include <fmt/format.h>

#include <random>

#include "cli/subcommands/command_line.h"
#include "disk/data_directory.h"
#include "disk/file.h"
#include "disk/stream_files.h"
#include "engine/live_state.h"
#include "features/migration/cli/transfer/inventory.h"
#include "machine/state_machine.h"
#include "replica/log_access.h"
#include "replica/recovery.h"
#include "replica/roles/disk_room.h"

namespace metastore::migration {
namespace {

using engine::Part;

constexpr raft::Term kFirstTerm = 1;
constexpr size_t kStagedCacheBytes = 16 << 20;
constexpr int kStagedOpenFiles = 128;
// On a full disk the engine would wait forever.
constexpr uint64_t kStagedMinFreeBytes = 128 << 20;

Result<std::unique_ptr<engine::Engine>> OpenSmallEngine(const std::string& directory) {
  return engine::Engine::Open({.directory = directory,
                               .block_cache_bytes = kStagedCacheBytes,
                               .record_cache_bytes = kStagedCacheBytes,
                               .page_cache_bytes = kStagedCacheBytes,
                               .max_open_files = kStagedOpenFiles});
}

// Applies a command as the next entry. No run of a node has the incarnation 0.
Result<resp::Value> ApplyCommand(replica::StateMachine& machine, const NewNode& node,
                                 const std::vector<std::string_view>& args) {
  const raft::Index index = machine.applied().index + 1;
  const raft::NodeId id = machine.membership().membership.voters.front();
  replica::BatchBuilder batch;
  batch.Add(replica::ItemKind::kWrite, /*protocol=*/2, /*db=*/0, args);
  auto data = std::make_shared<std::string>();
  replica::BeginEntry(SystemClock()->WallMs(), std::random_device()(), data.get(), {},
                      engine::kMachineVersion, /*expiry_offset_ms=*/0, node.command_memory_bytes);
  *data += replica::EncodeBatch({.node = id, .seq = index, .count = 1}, batch.Take());
  std::vector<replica::LaneReply> replies;
  machine.Apply({.term = kFirstTerm, .index = index, .data = std::move(data)}, &replies);
  machine.OnRepliesDelivered();
  machine.Commit();
  machine.TakeEvents();
  machine.TakeDigestPoints();
  resp::Value reply = replica::DecodeReply(replies.at(0).reply.bytes);
  if (reply.IsError()) return Status(Code::kReply, reply.text);
  return reply;
}

Result<std::string> BuildState(const ImportOptions& options, const NewNode& node,
                               const std::string& folder) {
  const Result<std::unique_ptr<engine::Engine>> state = OpenSmallEngine(folder);
  RETURN_IF_ERROR(state.status());
  const raft::Membership members = node.log->start_membership();
  replica::StateMachine machine(state->get(), members.voters.front(), 0, options.find_command);
  machine.AdoptMembership(members);
  // An import that began before the input was read could count as abandoned.
  const auto begin = [&] { return ApplyCommand(machine, node, {"IMPORT", "BEGIN", ""}).status(); };
  uint64_t chunks = 0;
  uint64_t stored = 0;
  RETURN_IF_ERROR(ReadAsChunks(options, [&](const std::string& chunk) {
    if (replica::FreeDiskBytes(folder) < kStagedMinFreeBytes) {
      return Status(Code::kNoSpace, "the disk of " + node.directory + " is nearly full");
    }
    if (chunks == 0) RETURN_IF_ERROR(begin());
    const Result<resp::Value> totals = ApplyCommand(
        machine, node, {"IMPORT", "CHUNK", "", std::to_string(chunks++), "KEEP", chunk});
    if (totals.ok()) stored = static_cast<uint64_t>(totals->children.at(0).integer);
    return totals.status();
  }));
  if (chunks == 0) RETURN_IF_ERROR(begin());
  RETURN_IF_ERROR(ApplyCommand(machine, node, {"IMPORT", "END", ""}).status());
  RETURN_IF_ERROR((*state)->Flush());
  return "imported " + CountKeys(stored);
}

Result<std::string> BuildAndInstall(const ImportOptions& options, const NewNode& node) {
  const auto folder = TemporaryDirectory::Create(PathOf(node.directory, Part::kImportScratch));
  RETURN_IF_ERROR(folder.status());
  Result<std::string> summary = BuildState(options, node, folder->path());
  RETURN_IF_ERROR(summary.status());
  const Result<std::string> state = engine::FindLiveState(folder->path());
  RETURN_IF_ERROR(state.status());
  // Beside a state, a log without a term counts as lost. RecoverLog adds the snapshot to the log.
  engine::LogWrite write;
  write.hard_state = node.log->hard_state();
  write.hard_state->term = std::max(write.hard_state->term, kFirstTerm);
  RETURN_IF_ERROR(node.log->Append(write));
  RETURN_IF_ERROR(node.engine->Install(*state));
  return summary;
}

}  // namespace

bool NewNode::IsEmpty() const {
  return log->last_index() == 0 && !engine->ReadFlushed(engine::kAppliedKey);
}

Result<std::string> ImportFirstState(const ImportOptions& options, const NewNode& node) {
  RETURN_IF_ERROR(RemoveOwn(node.directory, Part::kImportScratch));
  RETURN_IF_ERROR(engine::CreateDirectories(PathOf(node.directory, Part::kImportScratch)));
  Result<std::string> summary = BuildAndInstall(options, node);
  std::ignore = RemoveOwn(node.directory, Part::kImportScratch);  // or the next start does it
  return summary;
}

Status ImportIntoDirectory(const ImportOptions& options, const std::string& directory) {
  const Status unfit = Status::InvalidArgument(
      directory +
      " is not the directory of a single node whose first start was refused; import "
      "into the running node with --url");
  const auto locked = engine::DataDirectory::OpenStopped(directory);
  if (!locked.ok()) return locked.code() == Code::kNotFound ? unfit : locked.status();
  if ((*locked)->is_backup()) return unfit;
  const auto log = replica::OpenLog({.directory = directory});
  RETURN_IF_ERROR(log.status());
  const auto state = OpenSmallEngine(directory);
  RETURN_IF_ERROR(state.status());
  const NewNode node = {directory, state->get(), log->get()};
  if (!node.IsEmpty() || !node.IsAlone()) return unfit;
  const Result<std::string> summary = ImportFirstState(options, node);
  if (!summary.ok()) return {summary.code(), summary.status().message() + ". Nothing was imported"};
  cli::PrintLine(*summary + "; start the node");
  return Status::Ok();
}

}  // namespace metastore::migration

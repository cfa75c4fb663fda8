#include "features/migration/cli/transfer/export.h"

#include <algorithm>
#include <map>

#include "base/text/operator_text.h"
#include "cli/subcommands/progress.h"
#include "client/client.h"
#include "commands/core/command_table.h"
#include "commands/run/bounded_read.h"
#include "disk/stream_files.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/slot_states.h"
#include "features/migration/cli/transfer/file_request.h"
#include "features/migration/cli/transfer/inventory.h"
#include "features/migration/cli/transfer/scratch_file.h"
#include "features/migration/cli/transfer/shard_export.h"
#include "features/migration/cli/transfer/shard_layout.h"
#include "features/migration/state/portable_libraries.h"
#include "rdb/rdb_format.h"
#include "replica/log_access.h"
#include "types/script_store.h"

namespace metastore::migration {
namespace {

std::string OnlyOneShard(const SlotSet& slots) {
  return "only the slots " + slots.ToString() + " of a sharded cluster";
}

// Fails before the first key if the node turns out to be one of several shards.
class WholeFile final : public Inventory {
 public:
  explicit WholeFile(const rdb::FileOptions& options) : options_(options) {}

  // The node has already set it aside, so this only warns.
  Status OnLibrary(std::string_view code) override {
    if (options_.loads_library) options_.loads_library(code);
    return Status::Ok();
  }
  Status OnAuxiliary(std::string_view name, std::string_view value) override {
    if (name != rdb::kSlotsField) return Status::Ok();
    const SlotSet slots = SlotSet::Decode(value).value_or(SlotSet());
    if (slots == SlotSet::All()) return Status::Ok();
    return Status::InvalidArgument("the node has " + OnlyOneShard(slots) +
                                   "; to export all shards, the user needs +shard|map");
  }

 private:
  const rdb::FileOptions& options_;
};

void WarnOfIndex(std::string_view name) {
  PrintNotice("warning: the search index " + rdb::QuoteName(name) +
              " is not exported; create it with FT.CREATE on the target");
}

// A user without the permission gets an error and no warning.
void WarnOfIndexes(client::Client& client) {
  const Result<resp::Value> indexes = client.Call({"FT._LIST"});
  if (!indexes.ok()) return;
  for (const resp::Value& index : indexes->children) WarnOfIndex(index.text);
}

void WarnOfIndexes(const engine::View& view) {
  const std::string_view args[] = {"FT._LIST"};
  const commands::CommandSpec* list = server::FindCommandSpec(args[0]);
  if (list == nullptr) return;
  const commands::Route route = {.kind = commands::Route::kRead, .view = &view};
  std::string bytes;
  if (!commands::RunWhole(route, *list, /*db=*/0, args, /*protocol=*/2, &bytes).ok()) return;
  const resp::Value indexes = replica::DecodeReply(bytes);
  for (const resp::Value& index : indexes.children) WarnOfIndex(index.text);
}

Status WriteOutput(const std::string& path, const std::function<Status(const rdb::Sink&)>& write) {
  constexpr size_t kMagicBytes = 9;
  OutputFile file;
  RETURN_IF_ERROR(file.Open(path));
  std::string magic;
  {
    Progress progress("exporting", 0);
    RETURN_IF_ERROR(write([&](std::string_view bytes) {
      RETURN_IF_ERROR(CheckInterrupt());
      if (bytes.empty()) return Status::Ok();
      magic += bytes.substr(0, kMagicBytes - magic.size());
      progress.Add(bytes.size());
      return file.Write(bytes);
    }));
  }
  RETURN_IF_ERROR(file.Commit());
  PrintNotice("exported " + FormatSize(file.size()) + " in RDB version " +
              magic.substr(kMagicBytes - 2));
  return Status::Ok();
}

Status Download(client::Client& client, const std::string& mark, const rdb::FileOptions& options,
                const rdb::Sink& sink) {
  // The last bytes received may be the mark, which is no part of the file.
  std::string held;
  rdb::Input in([&](char* buffer, size_t size) -> Result<size_t> {
    Result<size_t> read = client.Read(buffer, size);
    if (!read.ok()) return read;
    held.append(buffer, *read);
    const size_t ready = held.size() - std::min(held.size(), mark.size());
    RETURN_IF_ERROR(sink(std::string_view(held).substr(0, ready)));
    held.erase(0, ready);
    return read;
  });
  WholeFile inventory(options);
  RETURN_IF_ERROR(rdb::ReadFile(in, inventory));
  if (in.Skip(mark.size()) && in.buffered().empty() && held == mark) return Status::Ok();
  RETURN_IF_ERROR(in.source_status());
  return Status::Corruption("the node sent unexpected bytes after the file");
}

// A backup cannot be corrected, so unlike a running cluster it is not refused for this.
void WarnOfDifferentLibraries(std::span<const engine::View* const> views) {
  std::map<std::string, std::string> code_of;
  for (const engine::View* view : views) {
    for (const types::Library& library : types::AllLibraries(*view)) {
      if (code_of.try_emplace(library.name, library.code).first->second == library.code) continue;
      PrintNotice("warning: the shards have different code for the library " +
                  rdb::QuoteName(library.name) + "; that of the lowest shard is exported");
    }
  }
}

}  // namespace

rdb::FileOptions WithLibraryWarnings(rdb::FileOptions options) {
  const Loader loader = options.is_for_valkey ? Loader::kValkey : Loader::kRedis;
  options.loads_library = [loader](std::string_view code) {
    if (Loads(loader, code)) return true;
    PrintNotice("warning: " + DescribeRefusal(code) + ". Only metaStore will load this one.");
    return false;
  };
  return options;
}

Status DownloadFile(const client::Endpoint& endpoint, const rdb::FileOptions& options,
                    const std::string& temp_dir, const rdb::Sink& sink) {
  const auto client = client::Client::Connect(endpoint, WasInterrupted);
  if (!client.ok()) return client.status();
  // That also serves for a single group, and copies the keys one by one.
  if (options.has_key) return WriteAllShards(client->get(), options, temp_dir, sink);
  WarnOfIndexes(**client);
  const Result<ShardLayout> layout = ShardLayout::Ask(client->get());
  RETURN_IF_ERROR(layout.status());
  if (layout->has_map()) return WriteAllShards(client->get(), options, temp_dir, sink);
  RETURN_IF_ERROR(RequestFile(**client, options));
  const Result<std::string> mark = AwaitFile(**client);
  return mark.ok() ? Download(**client, *mark, options, sink) : mark.status();
}

Status ExportNode(const client::Endpoint& endpoint, const rdb::FileOptions& options,
                  const std::string& path, const std::string& temp_dir) {
  return WriteOutput(
      path, [&](const rdb::Sink& sink) { return DownloadFile(endpoint, options, temp_dir, sink); });
}

Status ExportView(const engine::View& view, const rdb::FileOptions& options,
                  const std::string& path) {
  if (!options.has_key) WarnOfIndexes(view);
  const engine::SlotStates* states = engine::SlotStatesOf(view);
  if (states != nullptr && states->Readable() != SlotSet::All()) {
    PrintNotice("warning: the backup has " + OnlyOneShard(states->Readable()));
  }
  return WriteOutput(path, [&](const rdb::Sink& sink) {
    const Status status = rdb::WriteFile(view, options, sink);
    return status.code() == Code::kInvalidArgument ? WouldLose(status.message()) : status;
  });
}

Status ExportShardViews(std::span<const engine::View* const> views, const rdb::FileOptions& options,
                        const std::string& path) {
  if (!options.has_key) {
    WarnOfIndexes(*views.front());
    WarnOfChangeStream(engine::ReadClusterSettings(*views.front()).change_stream);
    WarnOfDifferentLibraries(views);
  }
  return WriteOutput(path, [&](const rdb::Sink& sink) {
    const Status status = rdb::WriteFileOfShards(views, options, sink);
    return status.code() == Code::kInvalidArgument ? WouldLose(status.message()) : status;
  });
}

}  // namespace metastore::migration

#include "features/migration/node/stream_decoder.h"

#include <fmt/format.h>

#include <set>

#include "base/log.h"
#include "base/parse.h"
#include "base/queue_bytes.h"
#include "commands/core/keys.h"
#include "commands/source_commands.h"
#include "features/migration/node/module_commands.h"
#include "features/migration/state/destination.h"
#include "features/migration/state/records.h"
#include "features/migration/state/slot_rules.h"

namespace metastore::migration {
namespace {

constexpr size_t kMaxIdleCommandBytes = 1 << 20;

}  // namespace

Status ForeignKey(std::string_view key) {
  return Status::Corruption(fmt::format(
      "the source sent the key '{}' of another master's slot, so the Redis Cluster was resharded",
      Printable(key, 64)));
}

StreamDecoder::StreamDecoder(const Options& options, EmitStep emit)
    : options_(options), emit_(std::move(emit)), offset_(options.offset), db_(options.db) {
  parser_.set_max_args(resp::MaxArgsFor(NodeMemoryBytes() / 5 * 2));
}

Result<size_t> StreamDecoder::Decode(std::string_view bytes) {
  using Parsed = resp::Parser::Result;
  for (size_t at = 0;;) {
    size_t consumed = 0;
    const Parsed parsed = parser_.Next(bytes.substr(at), &consumed, &args_);
    if (parsed == Parsed::kError) return Invalid(parser_.error());
    if (parsed == Parsed::kTooLong) {
      return Invalid(fmt::format("a command has more than {} arguments", parser_.max_args()));
    }
    const size_t command_bytes = parsed == Parsed::kCommand ? consumed : bytes.size() - at;
    if (commands_.size() + command_bytes > options_.max_step_bytes) {
      return Invalid(
          fmt::format("a command or transaction exceeds {} bytes", options_.max_step_bytes));
    }
    at += consumed;
    offset_ += consumed;
    if (parsed == Parsed::kNeedMore) return at;
    RETURN_IF_ERROR(OnCommand());
  }
}

Status StreamDecoder::OnCommand() {
  const auto is = [name = args_[0]](std::string_view other) {
    return name.size() == other.size() && EqualsIgnoreCase(name, other);
  };
  if (is("SELECT")) {
    if (args_.size() != 2 || !ParseUint64(args_[1], &db_)) return Invalid("invalid SELECT");
  } else if (is("MULTI") || is("EXEC")) {
    if (in_transaction_ == is("MULTI")) return Invalid("MULTI and EXEC do not match");
    in_transaction_ = !in_transaction_;
  } else if (!is("PING") && !is("REPLCONF")) {
    RETURN_IF_ERROR(AddCommand());
  }
  if (in_transaction_) return Status::Ok();
  Status emitted = emit_({Step::Kind::kCommands, commands_, offset_, db_});
  commands_.clear();
  if (commands_.capacity() > kMaxIdleCommandBytes) commands_.shrink_to_fit();
  return emitted;
}

Status StreamDecoder::AddCommand() {
  const ModuleCommand kind = ClassifyModuleCommand(args_);
  const bool is_above = options_.skips_unsupported && db_ >= engine::kDatabases;
  if (is_above && StaysAboveDatabases()) return Status::Ok();
  if (kind == ModuleCommand::kIndexDefinition) {
    NormalizeIndexCommand(&args_);
    args_.insert(args_.begin(), kIndexCommand);
    AppendCommand(db_, args_, &commands_);
    return Status::Ok();
  }
  if (kind == ModuleCommand::kValkeyFilter) {
    if (options_.skips_unsupported) return AddStaleKeys({resp::Value::Bulk(std::string(args_[1]))});
    return Invalid(fmt::format("the key '{}' is {}", Printable(args_[1], 64), kValkeyFilter));
  }
  if (kind == ModuleCommand::kFilterWrite) {
    if (!options_.check_filter_defaults().ok() && !ForbidNewFilter(&args_)) {
      return AddStaleKeys({resp::Value::Bulk(std::string(args_[1]))});
    }
    TolerateFullFilter(&args_);
  }
  if (options_.ask_keys != nullptr &&
      !commands::FindSourceCommand(options_.find_command, args_, options_.machine_version()).ok()) {
    return AddUnknownCommand();
  }
  if (!options_.slots.empty()) RETURN_IF_ERROR(AdaptToMerge());
  const Result<bool> is_kept = ConcernsShard();
  // These do not depend on the selected database. For any other command, apply refuses it.
  const bool is_global =
      is_above && IsAnyOf(args_[0], {"FLUSHALL", "FUNCTION", "SWAPDB", "PUBLISH"});
  if (is_kept.ok() && *is_kept) AppendCommand(is_global ? 0 : db_, args_, &commands_);
  return is_kept.status();
}

// Whether a command in a database above 15 changes none of the others.
bool StreamDecoder::StaysAboveDatabases() const {
  const commands::CommandSpec* spec = FindSpec();
  if (spec == nullptr || IsAnyOf(args_[0], {"FLUSHDB"})) return true;
  const std::optional<Destination> to = DestinationOf(*spec, engine::kDatabases, args_);
  return to ? to->db >= engine::kDatabases : !commands::FindKeys(*spec, args_).empty();
}

// Scripts and commands that delete the documents of an index can write keys that they do not name.
Status StreamDecoder::AddUnknownCommand() {
  const commands::CommandSpec* spec = FindSpec();
  Result<resp::Value> keys = Status(Code::kReply, "it may write keys that it does not name");
  if ((spec == nullptr || (spec->flags & commands::kRunsScript) == 0) &&
      (!NamesIndex(args_[0]) || ClassifyModuleCommand(args_) == ModuleCommand::kSuggestionWrite)) {
    keys = options_.ask_keys(args_);
  }
  if (keys.ok() && !keys->children.empty()) return AddStaleKeys(keys->children);
  if (!keys.ok() && keys.code() != Code::kReply) return keys.status();
  return Invalid(fmt::format("'{}' is not supported, and its keys are not known: {}",
                             Printable(args_[0], 64),
                             keys.ok() ? "it has none" : keys.status().message()));
}

Status StreamDecoder::AddStaleKeys(const std::vector<resp::Value>& keys) {
  // A command such as MOVE also writes its keys in a database that one of its arguments names.
  // That includes merged sources, because a cluster of Valkey can have several databases.
  std::set<uint64_t> databases = {db_};
  for (const std::string_view arg : args_) {
    uint64_t db = 0;
    if (ParseUint64(arg, &db) && db < engine::kDatabases) databases.insert(db);
  }
  args_ = {kStaleCommand, args_[0]};
  for (const resp::Value& key : keys) {
    if (!client::OwnsKey(options_.slots, key.text)) return ForeignKey(key.text);
    if (!options_.kept_slots || options_.kept_slots->ContainsKey(key.text))
      args_.push_back(key.text);
  }
  if (args_.size() == 2) return Status::Ok();
  for (const uint64_t db : databases) AppendCommand(db, args_, &commands_);
  return Status::Ok();
}

// Null for an invalid command, which apply reports.
const commands::CommandSpec* StreamDecoder::FindSpec() const {
  const commands::CommandSpec* command = options_.find_command(args_[0]);
  const commands::CommandSpec* spec = commands::FindSubcommand(command, args_);
  return spec != nullptr && commands::ArityFits(*spec, args_) ? spec : nullptr;
}

Result<bool> StreamDecoder::ConcernsShard() const {
  const commands::CommandSpec* spec = options_.kept_slots ? FindSpec() : nullptr;
  if (spec == nullptr) return true;
  const Reach reach = ReachOf(*spec, args_, *options_.kept_slots);
  if (reach != Reach::kBoth) return reach != Reach::kOutside;
  return Invalid(fmt::format("'{} {}' uses keys of several shards; give them the same hash tag",
                             Printable(args_[0], 64), Printable(args_[1], 64)));
}

// Keeps one master's commands from affecting the keys of the others.
Status StreamDecoder::AdaptToMerge() {
  const commands::CommandSpec* spec = FindSpec();
  if (spec == nullptr) return Status::Ok();
  if (spec->Has(commands::Trait::kReplacesDatabase)) return Status(Code::kBusy);
  // Each master has its own copy of the libraries.
  if (spec->Has(commands::Trait::kLoadsLibrary)) {
    args_ = {args_[0], args_[1], "REPLACE", args_.back()};
  }
  if (spec->Has(commands::Trait::kRestoresLibraries) && !EqualsIgnoreCase(args_.back(), "FLUSH")) {
    args_ = {args_[0], args_[1], args_[2], "REPLACE"};
  }
  for (const commands::KeyUse& use : commands::FindKeys(*spec, args_)) {
    const std::string_view key = args_[static_cast<size_t>(use.position)];
    if (!client::OwnsKey(options_.slots, key)) return ForeignKey(key);
  }
  return Status::Ok();
}

Status StreamDecoder::Invalid(std::string_view cause) const {
  return Status::Corruption(
      fmt::format("cannot import the replication stream at offset {}: {}", offset_, cause));
}

}  // namespace metastore::migration

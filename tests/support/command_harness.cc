#include "tests/support/command_harness.h"

#include <ostream>

#include "base/check.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "commands/core/module.h"
#include "commands/run/run_command.h"
#include "resp/refusal.h"
#include "resp/writer.h"
#include "tests/support/reply_parser.h"
#include "tests/support/resp_text.h"
#include "types/core/keyspace.h"
#include "types/list.h"

namespace metastore::test {
namespace {

const commands::CommandSpec* FindSpec(std::span<const commands::CommandSpec> table,
                                      std::string_view name) {
  for (const commands::CommandSpec& spec : table) {
    if (EqualsIgnoreCase(spec.name, name)) return &spec;
  }
  return nullptr;
}

}  // namespace

std::vector<std::span<const commands::CommandSpec>> Groups() {
  std::vector<std::span<const commands::CommandSpec>> groups = {
      commands::StringCommands(),    commands::BitmapCommands(), commands::HyperloglogCommands(),
      commands::HashCommands(),      commands::ListCommands(),   commands::SetCommands(),
      commands::SortedSetCommands(), commands::StreamCommands(), commands::GeoCommands(),
      commands::SortCommands(),      commands::DumpCommands(),   commands::GenericCommands(),
      commands::PublishCommands(),   commands::ScriptCommands(), commands::FunctionCommands()};
  for (const commands::Module& module : commands::Modules()) groups.push_back(module.commands);
  return groups;
}

const commands::CommandSpec* FindCommand(std::string_view name) {
  for (auto group : Groups()) {
    if (const commands::CommandSpec* spec = FindSpec(group, name)) return spec;
  }
  return nullptr;
}

const commands::CommandSpec* FindSpec(commands::Args args) {
  const commands::CommandSpec* spec = nullptr;
  for (auto group : Groups()) {
    if (spec == nullptr) spec = FindSpec(group, args[0]);
  }
  if (spec != nullptr && !spec->subcommands.empty() && args.size() > 1) {
    const commands::CommandSpec* sub = FindSpec(spec->subcommands, args[1]);
    if (sub != nullptr) return sub;
  }
  return spec;
}

resp::Value Bulks(const Words& texts) {
  std::vector<resp::Value> values;
  for (std::string_view text : texts) values.push_back(Bulk(text));
  return Array(values);
}

CommandTest::CommandTest() : txn_(kStartMs) {}

CommandTest::~CommandTest() = default;

std::string CommandTest::RunRaw(const Words& words) {
  const commands::Args args = words;
  const commands::CommandSpec* spec = FindSpec(args);
  CHECK_MSG(spec != nullptr, "no command " + std::string(args[0]));
  std::string out;
  resp::Writer reply(&out, protocol_);
  txn_.NextEntry(now_ms_);
  if (!commands::ArityFits(*spec, args)) {
    commands::WriteError(commands::errors::WrongArity(spec->name), reply);
    return out;
  }
  CHECK_MSG(spec->handler.write != nullptr || spec->handler.read != nullptr,
            "neither a read nor a write: " + std::string(args[0]));
  const commands::Route route = {.kind = commands::Route::kUnmetered,
                                 .view = &txn_,
                                 .txn = &txn_,
                                 .sender = {.scripting = &scripting_},
                                 .seed = spec->handler.write != nullptr ? 0 : ++reads_};
  const Status status = commands::RunCommand(route, *spec, db_, args, reply).status;
  // Whoever reads the error as text must come to the same cause.
  CHECK_MSG(resp::Refusal::Of(status).cause == resp::Refusal::OfRemote(status).cause ||
                status.code() == Code::kLimit,
            "a refusal without its cause: " + status.message());
  return out;
}

resp::Value CommandTest::Run(const Words& words) {
  std::string out = RunRaw(words);
  std::string_view rest = out;
  resp::Value value;
  CHECK(resp::ParseValue(&rest, &value) == resp::ParseResult::kValue);
  CHECK(rest.empty());
  return value;
}

void CommandTest::PutList(std::string_view key) {
  txn_.NextEntry(now_ms_);
  types::WritableKey(txn_, db_, key).Delete();
  Result<types::WritableList> list = types::WritableList::Open(txn_, db_, key);
  CHECK(list.ok());
  list->PushBack("element");
  list->Save();
}

}  // namespace metastore::test

namespace metastore::resp {
void PrintTo(const Value& value, std::ostream* out) { *out << ToString(value); }
}  // namespace metastore::resp

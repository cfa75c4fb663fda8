// The replies of HELP: a heading, then each subcommand's syntax and its indented summary.
#include "commands/core/help.h"

#include <algorithm>
#include <string>
#include <vector>

#include "commands/core/command_table.h"
#include "server/commands/command_syntax.h"
#include "server/dispatch/local_context.h"

namespace metastore::commands {
namespace {

constexpr size_t kMaxLineColumns = 80;
constexpr std::string_view kSyntaxIndent = "        ";
constexpr std::string_view kSummaryIndent = "    ";

struct Topic {
  std::string usage;
  std::string_view summary;
};

// DEBUG parses its first argument itself. As rows of the command table, these would become visible
// to COMMAND and to ACL rules.
constexpr struct {
  std::string_view name;
  std::string_view syntax;  // in the notation of command_syntax.cc
  std::string_view summary;
} kDebugActions[] = {
    {"DIGEST", "", "Returns one checksum over all keys and values, for comparing servers."},
    {"DIGEST-VALUE", "[key...]", "Returns a checksum of each given key's value."},
    {"ERROR", "text", "Replies with the text as an error."},
    {"HELP", "", "Lists the subcommands with their syntax."},
    {"OBJECT", "key", "Returns a key's encoding, stored size and idle time."},
    {"PROTOCOL", "type", "Returns a sample of a RESP type, such as double, map, attrib or push."},
    {"RELOAD", "[MERGE] [NOFLUSH] [NOSAVE]",
     "Flushes this node's data to disk and empties its caches."},
    {"SET-ACTIVE-EXPIRE", "enabled(0|1)",
     "Turns the background deletion of expired keys off (0) or on (1)."},
    {"SLEEP", "seconds", "Blocks this connection's event loop; the time may have a fraction."},
};

std::vector<Topic> TopicsOf(const server::Command& container) {
  std::vector<Topic> topics;
  if (container.full_name == "debug") {
    for (const auto& [name, syntax, summary] : kDebugActions) {
      topics.push_back({server::Usage(name, server::ParseSyntax(syntax)), summary});
    }
  }
  for (const auto& subcommand : container.subcommands) {
    const CommandSpec& spec = *subcommand->spec;
    topics.push_back(
        {server::Usage(spec.name, server::ArgumentsOf(subcommand->full_name)), spec.summary});
  }
  std::ranges::sort(topics, {}, &Topic::usage);
  return topics;
}

// Breaks the text at spaces. Lines after the first begin with `next_indent`.
void AppendWrapped(std::string_view text, std::string_view indent, std::string_view next_indent,
                   std::vector<std::string>* lines) {
  while (!text.empty()) {
    const size_t columns = kMaxLineColumns - indent.size();
    const size_t end = text.size() <= columns ? text.size() : text.rfind(' ', columns);
    lines->push_back(std::string(indent).append(text.substr(0, end)));
    text.remove_prefix(end < text.size() ? end + 1 : text.size());
    indent = next_indent;
  }
}

}  // namespace

Status WriteHelp(server::LocalContext& ctx, Args args, resp::Writer& reply) {
  const server::Command* container = ctx.commands().Find(args[0]);
  CHECK(container != nullptr);
  std::vector<std::string> lines = {server::Usage(container->full_name, {}) +
                                    " <subcommand> takes one of these forms:"};
  for (const Topic& topic : TopicsOf(*container)) {
    AppendWrapped(topic.usage, "", kSyntaxIndent, &lines);
    AppendWrapped(topic.summary, kSummaryIndent, kSummaryIndent, &lines);
  }
  reply.Array(lines.size());
  for (const std::string& line : lines) reply.SimpleString(line);
  return Status::Ok();
}

}  // namespace metastore::commands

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

std::vector<Topic> TopicsOf(std::span<const CommandSpec> subcommands) {
  std::vector<Topic> topics;
  for (const CommandSpec& spec : subcommands) {
    topics.push_back({server::Usage(spec.name, server::ParseSyntax(spec.syntax)), spec.summary});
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
  return WriteHelpOf(container->full_name, container->spec->subcommands, reply);
}

Status WriteHelpOf(std::string_view name, std::span<const CommandSpec> subcommands,
                   resp::Writer& reply) {
  std::vector<std::string> lines = {server::Usage(name, {}) +
                                    " <subcommand> takes one of these forms:"};
  for (const Topic& topic : TopicsOf(subcommands)) {
    AppendWrapped(topic.usage, "", kSyntaxIndent, &lines);
    AppendWrapped(topic.summary, kSummaryIndent, kSummaryIndent, &lines);
  }
  reply.Array(lines.size());
  for (const std::string& line : lines) reply.SimpleString(line);
  return Status::Ok();
}

}  // namespace metastore::commands

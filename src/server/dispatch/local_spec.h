// What the groups of local commands share: rows of their CommandSpec tables, and HELP.
#pragma once

#include <span>
#include <string_view>

#include "commands/core/command_spec.h"
#include "commands/core/help.h"
#include "server/dispatch/local_context.h"

namespace metastore::server {

// A row for a command without keys that the node answers itself.
constexpr commands::CommandSpec LocalSpec(commands::Signature signature, int arity, uint32_t flags,
                                          uint32_t categories, commands::LocalHandler handler,
                                          std::string_view group, std::string_view since,
                                          std::string_view complexity, std::string_view summary) {
  commands::CommandSpec spec{signature};
  spec.arity = arity;
  spec.flags = flags;
  spec.categories = categories;
  spec.handler = commands::Handler(handler);
  spec.group = group;
  spec.since = since;
  spec.complexity = complexity;
  spec.summary = summary;
  return spec;
}

constexpr commands::CommandSpec ContainerSpec(commands::Signature signature, std::string_view group,
                                              std::string_view since, std::string_view summary,
                                              std::span<const commands::CommandSpec> subcommands) {
  commands::CommandSpec spec{signature};
  spec.arity = -2;
  spec.group = group;
  spec.since = since;
  spec.complexity = "Depends on subcommand.";
  spec.summary = summary;
  spec.subcommands = subcommands;
  return spec;
}

// The flags of most: usable before the node has caught up.
inline constexpr uint32_t kAnyTime = commands::kLoading | commands::kStale;

using commands::WriteHelp;

constexpr commands::CommandSpec HelpSpec(std::string_view group, std::string_view since,
                                         uint32_t categories = 0, uint32_t flags = 0) {
  return LocalSpec("help", 2, kAnyTime | flags, categories, WriteHelp, group, since, "O(1)",
                   "Lists the subcommands with their syntax.");
}

// One pair of a map in a reply.
inline void WriteField(std::string_view name, int64_t value, resp::Writer& reply) {
  reply.Bulk(name);
  reply.Integer(value);
}
inline void WriteField(std::string_view name, std::string_view value, resp::Writer& reply) {
  reply.Bulk(name);
  reply.Bulk(value);
}

template <class Strings>
void WriteStrings(const Strings& strings, resp::Writer& reply) {
  reply.Array(strings.size());
  for (std::string_view each : strings) reply.Bulk(each);
}

}  // namespace metastore::server

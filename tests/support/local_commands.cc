#include "tests/support/local_commands.h"

#include <algorithm>
#include <span>
#include <string>

#include "base/status.h"
#include "commands/core/command_spec.h"
#include "commands/core/errors.h"
#include "commands/script_locals.h"
#include "server/dispatch/local_context.h"
#include "types/core/keyspace.h"

namespace metastore::test {

std::atomic<int> LargeReads::running{0};
std::atomic<size_t> LargeReads::elements{0};
std::function<void()> LargeReads::at_element;

namespace {

Status Ping(server::LocalContext&, commands::Args, resp::Writer& reply) {
  reply.SimpleString("PONG");
  return Status::Ok();
}
Status Auth(server::LocalContext& context, commands::Args, resp::Writer& reply) {
  context.session().login.authenticated = true;
  reply.Ok();
  return Status::Ok();
}
Status Select(server::LocalContext& context, commands::Args args, resp::Writer& reply) {
  context.session().db = std::stoi(std::string(args[1]));
  reply.Ok();
  return Status::Ok();
}
Status Reply(server::LocalContext& context, commands::Args args, resp::Writer& reply) {
  server::Session& session = context.session();
  if (args[1] == "on") {
    session.replies.reply_mode = server::ReplyMode::kOn;
    reply.Ok();
  } else if (args[1] == "off") {
    session.replies.reply_mode = server::ReplyMode::kOff;
  } else if (session.replies.reply_mode != server::ReplyMode::kOff) {
    session.replies.reply_mode = server::ReplyMode::kSkipNext;
  }
  return Status::Ok();
}
Status Quit(server::LocalContext& context, commands::Args, resp::Writer& reply) {
  context.session().close_after_reply = true;
  reply.Ok();
  return Status::Ok();
}
Status Fill(server::LocalContext&, commands::Args args, resp::Writer& reply) {
  reply.Bulk(std::string(std::stoul(std::string(args[1])), 'f'));
  return Status::Ok();
}

struct RunningRead {
  RunningRead() { ++LargeReads::running; }
  ~RunningRead() { --LargeReads::running; }
};

size_t WriteElements(commands::Args args, resp::Writer& reply) {
  const size_t count = std::stoul(std::string(args[1]));
  std::string element(args.size() > 2 ? std::stoul(std::string(args[2])) : 0, 'e');
  for (size_t i = 0; i < count; ++i) {
    if (LargeReads::at_element) LargeReads::at_element();
    ++LargeReads::elements;
    const std::string number = std::to_string(i);
    element.replace(0, std::min(number.size(), element.size()), number);
    reply.Bulk(element);
  }
  return count;
}
Status Large(commands::ReadContext&, commands::Args args, resp::Writer& reply) {
  RunningRead running;
  reply.Array(std::stoul(std::string(args[1])));
  WriteElements(args, reply);
  return Status::Ok();
}
Status Counted(commands::ReadContext&, commands::Args args, resp::Writer& reply) {
  RunningRead running;
  WriteCounted(reply, resp::Aggregate::kArray, [&] { return WriteElements(args, reply); });
  return Status::Ok();
}
Status Late(commands::ReadContext&, commands::Args args, resp::Writer& reply) {
  RunningRead running;
  for (size_t n = std::stoul(std::string(args[1])); n > 0; --n) {
    if (LargeReads::at_element) LargeReads::at_element();
    reply.Step();
  }
  return commands::errors::Custom("ERR " + std::string(args[2]));
}
Status Torn(commands::ReadContext& context, commands::Args args, resp::Writer& reply) {
  CHECK(Large(context, args, reply).ok());
  return commands::errors::Custom("ERR torn");
}

Status Look(commands::ReadContext& context, commands::Args args, resp::Writer& reply) {
  reply.Integer(types::Exists(context.view(), context.db(), args[1]) ? 1 : 0);
  return Status::Ok();
}

std::span<const commands::CommandSpec> LocalCommands() {
  using commands::CommandSpec;
  using commands::LocalHandler;
  using commands::Trait;
  auto spec = [](std::string_view name, int arity, LocalHandler handler, uint32_t flags = 0) {
    CommandSpec made;
    made.name = name;
    made.arity = arity;
    made.flags = flags;
    if (handler != nullptr) made.handler = handler;
    return made;
  };
  auto large = [](std::string_view name, int arity, commands::ReadHandler handler) {
    CommandSpec made;
    made.name = name;
    made.arity = arity;
    made.flags = commands::kReadonly | commands::kLargeReply;
    made.handler = handler;
    return made;
  };
  static const CommandSpec box[] = {spec("item", 3, &Ping)};
  static const CommandSpec specs[] = {
      spec("ping", -1, &Ping)
          .With(Trait::kRepeatable, Trait::kWhileSubscribed)
          .InScripts(commands::ScriptEcho),
      spec("auth", 2, &Auth, commands::kNoAuth)
          .With(Trait::kNeedsUsers)
          .Redacts([](commands::Args, size_t i) { return i > 0; }),
      spec("select", 2, &Select)
          .With(Trait::kSelects, Trait::kRepeatable)
          .InScripts(commands::ScriptSelect),
      spec("reply", 2, &Reply),
      spec("quit", -1, &Quit, commands::kNeverQueued).With(Trait::kWhileSubscribed),
      spec("lone", 1, &Ping, commands::kNoMulti),
      spec("fill", -2, &Fill),
      large("large", 3, &Large),
      large("counted", 3, &Counted),
      large("late", 3, &Late),
      large("torn", 3, &Torn),
      [&spec] {
        CommandSpec made = spec("look", -1, &Ping);
        made.handler.read = &Look;
        made.handler.is_read = [](commands::Args args) { return args.size() == 2; };
        return made;
      }(),
      [&spec] {
        CommandSpec made = spec("box", -2, nullptr);
        made.subcommands = box;
        return made;
      }(),
  };
  return specs;
}

}  // namespace

const server::CommandTable& TestCommands() {
  static const server::CommandTable table({commands::StringCommands(), commands::HashCommands(),
                                           commands::ListCommands(), commands::GenericCommands(),
                                           LocalCommands(), server::TransactionCommands(),
                                           server::PubSubCommands(), commands::ScriptCommands()});
  return table;
}

}  // namespace metastore::test

#include "commands/debug_replies.h"

#include <string>

#include "base/parse.h"
#include "commands/core/errors.h"

namespace metastore::commands {
namespace {

using resp::Writer;

constexpr int kElements = 3;

void Count(Writer& reply) {
  for (int i = 0; i < kElements; ++i) reply.Integer(i);
}

void Pairs(Writer& reply) {
  reply.Map(kElements);
  for (int i = 0; i < kElements; ++i) {
    reply.Integer(i);
    reply.Bool(i == 1);
  }
}

void Attribute(Writer& reply) {
  reply.Raw("|1\r\n");
  reply.Bulk("key-popularity");
  reply.Array(2);
  reply.Bulk("key:123");
  reply.Integer(90);
}

void Push(Writer& reply) {
  reply.Push(2);
  reply.Bulk("server-cpu-usage");
  reply.Integer(42);
}

// Test suites compare these values with those that Redis sends.
constexpr struct {
  std::string_view name;
  void (*write)(Writer&);
} kSamples[] = {
    {"string", [](Writer& reply) { reply.Bulk("Hello World"); }},
    {"integer", [](Writer& reply) { reply.Integer(12345); }},
    {"double", [](Writer& reply) { reply.DoubleDigits("3.141"); }},
    {"bignum", [](Writer& reply) { reply.BigNumber("1234567999999999999999999999999999999"); }},
    {"null", [](Writer& reply) { reply.Null(); }},
    {"array", [](Writer& reply) { reply.Array(kElements), Count(reply); }},
    {"set", [](Writer& reply) { reply.Set(kElements), Count(reply); }},
    {"map", Pairs},
    {"attrib", [](Writer& reply) { reply.Bulk("Some real reply following the attribute"); }},
    {"push", [](Writer& reply) { reply.Bulk("Some real reply following the push reply"); }},
    {"verbatim", [](Writer& reply) { reply.Verbatim("This is a verbatim\nstring"); }},
    {"true", [](Writer& reply) { reply.Bool(true); }},
    {"false", [](Writer& reply) { reply.Bool(false); }},
};

}  // namespace

bool IsDebugReply(Args args) {
  return args.size() == 3 &&
         (EqualsIgnoreCase(args[1], "PROTOCOL") || EqualsIgnoreCase(args[1], "ERROR"));
}

Status WriteDebugReply(Args args, Writer& reply, bool in_script) {
  if (EqualsIgnoreCase(args[1], "ERROR")) {
    reply.Error(args[2]);
    return Status::Ok();
  }
  std::string names;
  for (const auto& [name, write] : kSamples) {
    names.append(names.empty() ? "" : "|").append(name);
    if (!EqualsIgnoreCase(args[2], name)) continue;
    if (name == "push" && reply.protocol() == 2) {
      return errors::Custom("ERR RESP2 is not supported by this command");
    }
    if (name == "attrib" && reply.protocol() == 3 && !in_script) Attribute(reply);
    write(reply);
    if (name == "push" && !in_script) Push(reply);
    return Status::Ok();
  }
  return errors::Custom("ERR Wrong protocol type name. Please use one of the following: " + names);
}

}  // namespace metastore::commands

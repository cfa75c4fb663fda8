#include "tests/server/handler_test.h"

#include "base/check.h"
#include "commands/core/errors.h"
#include "resp/writer.h"
#include "server/dispatch/local_context.h"
#include "tests/support/reply_parser.h"

namespace metastore::server {

SteeredReplica::SteeredReplica(const CommandTable* commands) : FakeReplica(commands) {}

SteeredReplica::~SteeredReplica() = default;

replica::ReplicaInfo SteeredReplica::Info() const { return info; }

HandlerTest::HandlerTest() {
  server_.Provide<backup::BackupControl>(&replica_);
  session_ = NewSession();
}

HandlerTest::~HandlerTest() = default;

std::unique_ptr<Session> HandlerTest::NewSession() {
  auto session =
      std::make_unique<Session>(server_.clients().NextId(), SessionKind::kResp, clock_.WallMs());
  session->identity.peer_address = "127.0.0.1:" + std::to_string(40000 + session->id());
  session->identity.local_address = "127.0.0.1:6379";
  server_.clients().Add(session.get(), nullptr);
  return session;
}

std::string HandlerTest::Raw(const test::Words& words) {
  const commands::Args args = words;
  const Command* command = server_.commands().Find(args[0]);
  CHECK(command != nullptr);
  if (!command->subcommands.empty() && args.size() > 1) command = command->FindSubcommand(args[1]);
  CHECK(command != nullptr);
  CHECK(command->spec->handler.local != nullptr);
  std::string out;
  resp::Writer writer(&out, session_->protocol);
  LocalContext context(server_, *session_);
  Status status = command->spec->handler.local(context, args, writer);
  if (!status.ok()) {
    out.clear();
    commands::WriteError(status, writer);
  }
  if (std::optional<CopiesWait> wait = context.TakeCopiesWait()) {  // as if its time were up
    const replica::ReplicaInfo info = server_.replica().Info();
    wait->index = info.applied_index;
    wait->WriteReply(info, writer);
  }
  return out;
}

resp::Value HandlerTest::Run(const test::Words& words) {
  std::string out = Raw(words);
  std::string_view in = out;
  resp::Value value;
  EXPECT_EQ(resp::ParseValue(&in, &value), resp::ParseResult::kValue) << out;
  EXPECT_TRUE(in.empty()) << out;
  return value;
}

}  // namespace metastore::server

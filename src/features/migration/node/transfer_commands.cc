// IMPORT, which `metaStore import` sends, and the part of Redis's replication protocol that
// serves standbys and downloads: REPLCONF, PSYNC and SYNC.

#include <string>

#include "base/parse.h"
#include "commands/chunk_loading.h"
#include "commands/core/errors.h"
#include "features/coordination/state/handover.h"
#include "features/coordination/state/raise_revision.h"
#include "features/migration/node/node_side.h"
#include "features/migration/node/standby/service.h"
#include "features/migration/state/slot_rules.h"
#include "rdb/file_writer.h"
#include "rdb/rdb_format.h"
#include "server/dispatch/local_spec.h"
#include "server/dispatch/sync_arguments.h"
#include "server/node/server.h"

namespace metastore::migration {
namespace {

using commands::Args;
using commands::CommandSpec;
using commands::WriteContext;
using commands::errors::Custom;
using resp::Writer;

// Constants of the state machine.
constexpr size_t kMaxImports = 1024;
constexpr size_t kMaxImportIdBytes = 64;

// The prefix keeps clients away from the loads of REPLICAOF.
std::string ClientLoadId(Args args) { return std::string(kClientLoadPrefix).append(args[2]); }

Status ImportBegin(WriteContext& ctx, Args args, Writer& reply) {
  if (args[2].size() > kMaxImportIdBytes) return Custom("ERR an import's ID has at most 64 bytes");
  // A delayed retry must not restart the import.
  if (!types::FindLoad(ctx.txn(), ClientLoadId(args))) {
    RETURN_IF_ERROR(CheckImportMayBegin(ctx.txn()));
    if (types::CountLoads(ctx.txn()) >= kMaxImports) {
      return Custom("ERR too many imports; an abandoned one ends after 10 minutes");
    }
    types::BeginLoad(ctx.txn(), ClientLoadId(args));
    coordination::RaiseCounterToClock(ctx.txn());
  }
  reply.Ok();
  return Status::Ok();
}

Status ImportChunk(WriteContext& ctx, Args args, Writer& reply) {
  uint64_t number = 0;
  if (!ParseUint64(args[3], &number)) return Status(Code::kNotInteger);
  const bool replace = EqualsIgnoreCase(args[4], "REPLACE");
  if (!replace && !EqualsIgnoreCase(args[4], "KEEP")) return Status(Code::kSyntax);
  RETURN_IF_ERROR(CheckChunk(ctx.txn(), args[5]));
  const Result<types::Load> load =
      commands::LoadChunk(ctx, ClientLoadId(args), number, args[5],
                          replace ? commands::Existing::kReplace : commands::Existing::kKeep);
  if (!load.ok()) return load.status();
  reply.Array(4);
  for (uint64_t count : {load->stored, load->expired, load->kept})
    reply.Integer(static_cast<int64_t>(count));
  reply.Bulk(load->first_kept);
  return Status::Ok();
}

Status ImportEnd(WriteContext& ctx, Args args, Writer& reply) {
  types::EndLoad(ctx.txn(), ClientLoadId(args));
  reply.Ok();
  return Status::Ok();
}

Status SetSyncOption(std::string_view name, std::string_view value, server::SyncOptions* options) {
  const auto is = [name](std::string_view option) { return EqualsIgnoreCase(name, option); };
  if (is("rdb-only") || is("rdb-allow-loss")) {
    if (value != "0" && value != "1") return Status(Code::kNotInteger);
    (is("rdb-only") ? options->rdb_only : options->allow_loss) = value == "1";
  } else if (is("capa")) {
    options->accepts_end_mark |= EqualsIgnoreCase(value, "eof");
  } else if (is("rdb-filter-only")) {
    if (!value.empty() && !EqualsIgnoreCase(value, "functions")) {
      return Custom("ERR Unsupported rdb-filter-only option: " + std::string(value.substr(0, 128)));
    }
    options->functions_only = !value.empty();
  } else if (is("rdb-version")) {
    uint64_t version = 0;
    if (!ParseUint64(value, &version) || !rdb::IsWritableVersion(version)) {
      return Custom("ERR rdb-version must be 10 to 14, or 80");
    }
    options->rdb_version = static_cast<uint8_t>(version);
  } else if (is("listening-port")) {
    uint64_t port = 0;
    options->listening_port = static_cast<uint16_t>(ParseUint64(value, &port) ? port : 0);
  } else if (is("version")) {
    options->has_version = true;
  } else if (!is("ip-address") && !is("handover")) {
    return Custom("ERR Unrecognized REPLCONF option: " + std::string(name.substr(0, 128)));
  }
  return Status::Ok();
}

Status ReplConf(server::LocalContext& ctx, Args args, Writer& reply) {
  if (args.size() % 2 == 0) return Status(Code::kSyntax);
  if (uint64_t offset = 0;
      args.size() > 1 && EqualsIgnoreCase(args[1], "ACK") && !ctx.in_transaction()) {
    auto* const standbys = ctx.server().Find<StandbyService>();
    if (standbys != nullptr && ParseUint64(args[2], &offset))
      standbys->Acknowledge(ctx.session().id(), offset);
    return Status::Ok();  // A reply would become part of the stream.
  }
  server::SyncOptions options = ctx.session().sync;
  for (size_t i = 1; i < args.size(); i += 2) {
    RETURN_IF_ERROR(SetSyncOption(args[i], args[i + 1], &options));
    if (EqualsIgnoreCase(args[i], "ip-address") && IsStandbyName(args[i + 1])) {
      ctx.session().announced_host = args[i + 1];
    }
  }
  ctx.session().sync = options;
  reply.Ok();
  return Status::Ok();
}

// Also SYNC, unless it is a download. `PSYNC handover CURSOR` returns a page of locks and ONCE
// tokens, so that a standby needs no other permission for them. `REPLCONF handover 1` tests for it.
Status PSync(server::LocalContext& ctx, Args args, Writer& reply) {
  if (args.size() == 3 && args[1] == "handover") {
    reply.Bulk(coordination::ReadHandoverPage(*ctx.server().replica().NewView(), args[2]));
    return Status::Ok();
  }
  auto* const standbys = ctx.server().Find<StandbyService>();
  if (standbys == nullptr) return Custom("ERR this node cannot serve a standby");
  if (args.size() == 1) return standbys->Serve(ctx.session(), std::nullopt);
  int64_t next = 0;
  if (!ParseInt64(args[2], &next)) return Status(Code::kNotInteger);
  return standbys->Serve(ctx.session(), StandbySource::Position{std::string(args[1]),
                                                                static_cast<uint64_t>(next) - 1});
}

std::string NewEndMark(Random random) {
  std::string mark(rdb::kEndMarkBytes, '0');
  for (char& digit : mark) digit = "0123456789abcdef"[random.Uniform(16)];
  return mark;
}

// reply := "$EOF:" mark CRLF file mark | "$" size CRLF file
Status Sync(commands::ReadContext& ctx, Args args, Writer& reply) {
  const server::SyncOptions sync = server::SyncOptionsOf(args);
  if (!sync.rdb_only) return Custom("ERR a standby needs a connection of its own");
  const auto write_file = [&](const auto& take) {
    const auto sink = [&](std::string_view bytes) {
      if (bytes.empty()) {
        reply.Step();
      } else {
        take(bytes);
      }
      return Status::Ok();
    };
    const bool is_valkey = sync.has_version || sync.rdb_version == rdb::kValkey9Version;
    const rdb::FileOptions options =
        ForLoader(is_valkey ? Loader::kValkey : Loader::kRedis,
                  {sync.rdb_version, sync.allow_loss, sync.functions_only});
    const Status status = rdb::WriteFile(ctx.view(), options, sink);
    return status.ok() ? status : Custom("LOSSY " + status.message());
  };
  const std::string mark = sync.accepts_end_mark ? NewEndMark(ctx.random()) : "";
  uint64_t size = 0;
  if (mark.empty())
    RETURN_IF_ERROR(write_file([&size](std::string_view bytes) { size += bytes.size(); }));
  std::string header = mark.empty() ? "$" : "$EOF:";
  header.append(mark.empty() ? std::to_string(size) : mark).append("\r\n");
  RETURN_IF_ERROR(write_file([&](std::string_view bytes) {
    reply.Raw(std::exchange(header, {}));
    reply.Raw(bytes);
  }));
  reply.Raw(mark);
  return Status::Ok();
}

constexpr commands::Handler SyncHandler() {
  commands::Handler handler = Sync;
  handler.local = PSync;
  handler.is_read = [](Args /*args*/) { return true; };  // The dispatcher asks the session.
  return handler;
}

constexpr CommandSpec TransferRow(commands::Signature signature, int arity, uint32_t flags,
                                  commands::Handler handler, std::string_view since,
                                  std::string_view complexity, std::string_view summary) {
  CommandSpec spec =
      server::LocalSpec(signature, arity, flags, 0, nullptr, "server", since, complexity, summary);
  spec.handler = handler;
  return spec.Since(engine::kMigration);
}

constexpr uint32_t kTransfer = commands::kAdmin | commands::kNoscript | commands::kNoMulti;
constexpr uint32_t kImports = kTransfer | commands::kWrite;

constexpr CommandSpec kImportSubcommands[] = {
    TransferRow("begin id:string", 3, kImports | commands::kDenyOom, ImportBegin, "7.0.0",
                "O(N) in the imports.", "Starts an import; metaStore import sends this command."),
    TransferRow("chunk id:string number:integer existing(KEEP|REPLACE) data:string", 6,
                kImports | commands::kDenyOom, ImportChunk, "7.0.0",
                "O(N) in the size of the chunk.",
                "Stores the next chunk of an import; a repeated chunk is ignored.")
        .Sends(commands::StandbyForm::kLibraries),
    TransferRow("end id:string", 3, kImports, ImportEnd, "7.0.0", "O(1)",
                "Ends an import and discards its incomplete key, if any."),
    TransferRow("help", 2, server::kAnyTime, server::WriteHelp, "7.0.0", "O(1)",
                "Lists the subcommands with their syntax."),
};

constexpr CommandSpec kTransferTable[] = {
    server::ContainerSpec("import", "server", "7.0.0",
                          "Receives the data that metaStore import sends.", kImportSubcommands)
        .Since(engine::kMigration)
        .With(commands::Trait::kImportsKeys, commands::Trait::kChangesAllSlots),
    TransferRow("psync replicationid:string offset:integer", -3,
                kTransfer | commands::kNoAsyncLoading | commands::kAfterReplies, PSync, "2.8.0",
                "O(N) in the size of the data.",
                "Sends the data and all later writes to a standby.")
        .With(commands::Trait::kSendsSnapshot),
    TransferRow("replconf", -1,
                commands::kAdmin | commands::kNoscript | server::kAnyTime | commands::kAllowBusy,
                ReplConf, "3.0.0", "O(1)",
                "Sets the options of SYNC and PSYNC, or acknowledges an offset."),
    TransferRow("sync", 1, kTransfer | commands::kNoAsyncLoading | commands::kLargeReply,
                SyncHandler(), "1.0.0", "O(N) in the size of the data.",
                "Sends an RDB file and, without REPLCONF rdb-only 1, all later writes.")
        .With(commands::Trait::kSendsSnapshot),
};

}  // namespace

std::span<const CommandSpec> TransferCommands() { return kTransferTable; }

}  // namespace metastore::migration

#include "features/backup/cli/download.h"

#include <utility>

#include "client/client.h"
#include "features/backup/node/archive.h"

namespace metastore::backup {
namespace {

// Pipelined requests hide the round trip: these cover 64 MB. The server reads one piece at a time.
constexpr int kRequestsInFlight = 256;

Status ReceivePiece(client::Client* client, std::string* piece) {
  Result<resp::Value> reply = client->Receive();
  if (!reply.ok()) return reply.status();
  if (reply->type == resp::Type::kBulk) {
    *piece = std::move(reply->text);
    return Status::Ok();
  }
  std::string message = client->endpoint().Name() + " replied: " + reply->text;
  if (reply->text.starts_with("NOAUTH")) message += " Use --password-file or REDISCLI_AUTH.";
  if (reply->text.starts_with("ERR unknown command")) {
    message += "(it is not metaStore, or a release before 0.8.0)";
  }
  return {Code::kReply, message};
}

}  // namespace

Result<Manifest> Download(const client::Endpoint& endpoint, const std::string& output,
                          const InspectManifest& inspect) {
  OutputFile out;
  RETURN_IF_ERROR(out.Open(output));
  const auto connected = client::Client::Connect(endpoint, WasInterrupted);
  if (!connected.ok()) return connected.status();
  client::Client& client = **connected;
  client.Send({"ARCHIVE", "BEGIN"});

  std::string piece;
  std::string unwritten;
  bool is_inspected = false;
  int in_flight = 1;
  const auto receive = [&]() -> Result<std::string_view> {
    RETURN_IF_ERROR(ReceivePiece(&client, &piece));
    for (--in_flight; in_flight < kRequestsInFlight; ++in_flight) client.Send({"ARCHIVE", "NEXT"});
    if (is_inspected) {
      RETURN_IF_ERROR(out.Write(piece));
    } else {
      unwritten += piece;
    }
    return std::string_view(piece);
  };
  const Result<Backup> backup = OpenArchive("the archive from " + endpoint.Name(), receive);
  if (!backup.ok()) return backup.status();
  if (inspect) RETURN_IF_ERROR(inspect(backup->manifest));
  is_inspected = true;
  RETURN_IF_ERROR(out.Write(unwritten));
  RETURN_IF_ERROR(Verify(*backup));
  RETURN_IF_ERROR(out.Commit());
  return backup->manifest;
}

}  // namespace metastore::backup

#include "features/migration/cli/transfer/uploader.h"

#include <algorithm>
#include <chrono>
#include <random>
#include <thread>
#include <utility>

#include "base/clock.h"
#include "base/parse.h"
#include "base/window.h"
#include "cli/subcommands/progress.h"
#include "client/server_info.h"
#include "disk/stream_files.h"
#include "features/migration/cli/transfer/scratch_file.h"
#include "rdb/chunk.h"
#include "resp/refusal.h"

namespace metastore::migration {
namespace {

constexpr size_t kMaxChunksInFlight = 8;  // to a nearby cluster
constexpr auto kRetryPause = std::chrono::milliseconds(200);
constexpr int64_t kEndTimeoutMs = 5000;

std::string NewImportId() {
  std::random_device random;
  return std::to_string(std::uniform_int_distribution<uint64_t>()(random));
}

bool IsTransient(const Status& status) {
  if (status.code() != Code::kReply) return status.code() != Code::kInvalidArgument;
  return resp::Refusal::OfRemote(status).is_transient();
}

}  // namespace

Uploader::Uploader(client::Remote group, bool replace)
    : group_(std::move(group)),
      replace_(replace),
      id_(NewImportId()),
      max_window_(kMaxChunksInFlight) {}

Uploader::~Uploader() {
  if (!begun_) return;
  group_.Close();
  group_.set_timeout_ms(kEndTimeoutMs);
  if (!group_.Call({"IMPORT", "END", id_}).ok()) {
    PrintNotice("cannot end the import; the cluster cleans up after 10 minutes");
  }
}

Status Uploader::Recover(const Status& failure, bool /*has_advanced*/, bool was_stalled) {
  RETURN_IF_ERROR(CheckInterrupt());
  const int64_t now_ns = SystemClock()->BootNs();
  if (!was_stalled) failing_since_ns_ = now_ns;
  const int64_t timeout_ms = group_.endpoint().timeout_ms;
  if (!IsTransient(failure) ||
      (timeout_ms != 0 && (now_ns - failing_since_ns_) / 1'000'000 >= timeout_ms)) {
    if (failure.code() != Code::kReply) return failure;
    return {Code::kReply, group_.name() + " replied: " + failure.message()};
  }
  if (resp::Refusal::OfRemote(failure).is_oom()) max_window_ = (max_window_ + 1) / 2;
  if (!was_stalled) PrintNotice("retrying: " + failure.message());
  group_.FailOver();
  std::this_thread::sleep_for(kRetryPause);
  connected_ = group_.Connect(WasInterrupted).status();
  return Status::Ok();
}

Status Uploader::Retry(const std::function<Status(client::Client*)>& attempt) {
  connected_ = group_.Connect(WasInterrupted).status();
  for (bool was_stalled = false;; was_stalled = true) {
    const Status status = connected_.ok() ? attempt(group_.client()) : connected_;
    if (status.ok()) return CheckInterrupt();
    RETURN_IF_ERROR(Recover(status, /*has_advanced=*/false, was_stalled));
  }
}

Status Uploader::Probe() {
  RETURN_IF_ERROR(group_.Connect(WasInterrupted).status());
  Status status = Retry([this](auto* node) { return node->Call({"IMPORT", "END", id_}).status(); });
  group_.Close();  // it would be idle while the input is read
  return status;
}

Status Uploader::Begin(int highest_db) {
  return Retry([&](client::Client* node) {
    // With cluster-enabled, clients could not reach the keys of other databases.
    if (highest_db > 0) {
      const std::string db = std::to_string(highest_db);
      const Status selected = node->Call({"SELECT", db}).status();
      if (!selected.ok()) {
        return Status(selected.code(),
                      selected.message() + "; the input has keys in database " + db);
      }
    }
    begun_ = true;
    const int64_t start_ns = SystemClock()->BootNs();
    Status begun = node->Call({"IMPORT", "BEGIN", id_}).status();
    max_window_ = kMaxChunksInFlight * WindowScale(SystemClock()->BootNs() - start_ns);
    return begun;
  });
}

Status Uploader::Add(std::string chunk) {
  Push({std::move(chunk), ++added_});
  // A chunk with one large element takes the place of several.
  while (messages() >= max_window_ || bytes() >= max_window_ * rdb::kChunkBytes) {
    RETURN_IF_ERROR(AwaitOldest());
  }
  return Status::Ok();
}

void Uploader::Transmit(const Message& chunk) {
  if (!connected_.ok()) return;
  group_.client()->Send({"IMPORT", "CHUNK", id_, std::to_string(chunk.end - 1),
                         replace_ ? "REPLACE" : "KEEP", chunk.bytes});
}

Result<uint64_t> Uploader::Receive(const Message& /*oldest*/) {
  RETURN_IF_ERROR(CheckInterrupt());
  RETURN_IF_ERROR(connected_);
  const Result<resp::Value> reply = group_.client()->Receive();
  if (!reply.ok()) return reply.status();
  if (reply->IsError()) return Status(Code::kReply, reply->text);
  if (reply->children.size() < 4) return Status::InvalidArgument("an unexpected reply to IMPORT");
  totals_.stored = static_cast<uint64_t>(reply->children[0].integer);
  totals_.expired = static_cast<uint64_t>(reply->children[1].integer);
  totals_.kept = static_cast<uint64_t>(reply->children[2].integer);
  totals_.first_kept = reply->children[3].text;
  return ++totals_.chunks;
}

}  // namespace metastore::migration

#include "migration/transfer/uploader.h"

#include <algorithm>
#include <chrono>
#include <random>
#include <thread>
#include <utility>

#include "backup/files.h"
#include "base/clock.h"
#include "base/parse.h"
#include "base/window.h"
#include "client/server_info.h"
#include "migration/transfer/progress.h"
#include "migration/transfer/scratch_file.h"
#include "rdb/chunk.h"

namespace metastore::transfer {
namespace {

constexpr size_t kMaxChunksInFlight = 8;  // to a nearby cluster
constexpr auto kRetryPause = std::chrono::milliseconds(200);
constexpr int64_t kEndTimeoutMs = 5000;

std::string NewImportId() {
  std::random_device random;
  return std::to_string(std::uniform_int_distribution<uint64_t>()(random));
}

bool IsOverSharedBudget(const Status& status) {
  return status.message().find("a retry may succeed") != std::string::npos;
}

bool IsTransient(const Status& status) {
  const std::string& error = status.message();
  if (status.code() != Code::kReply) return status.code() != Code::kInvalidArgument;
  return error.starts_with("CLUSTERDOWN") || error.starts_with("UNKNOWNOUTCOME") ||
         error.starts_with("TRYAGAIN") || error.starts_with("LOADING") ||
         IsOverSharedBudget(status);
}

}  // namespace

Uploader::Uploader(client::Members members, bool replace)
    : members_(std::move(members)),
      replace_(replace),
      id_(NewImportId()),
      max_window_(kMaxChunksInFlight) {}

Uploader::~Uploader() {
  if (!begun_) return;
  client_.reset();
  members_.PreferCurrent();
  members_.set_timeout_ms(kEndTimeoutMs);
  const auto client = members_.Connect();
  if (!client.ok() || !(*client)->Call({"IMPORT", "END", id_}).ok()) {
    PrintNotice("cannot end the import; the cluster cleans up after 10 minutes");
  }
}

Status Uploader::Connect() {
  if (client_ != nullptr) return Status::Ok();
  auto client = members_.Connect(backup::WasInterrupted);
  if (client.ok()) client_ = std::move(*client);
  sent_ = 0;
  window_ = 1;
  return client.status();
}

Status Uploader::Retry(const std::function<Status()>& attempt) {
  using Time = std::chrono::steady_clock;
  const int64_t timeout_ms = members_.current().timeout_ms;
  const auto deadline = Time::now() + std::chrono::milliseconds(timeout_ms);
  for (bool first = true;; first = false) {
    Status status = Connect();
    if (status.ok()) status = attempt();
    RETURN_IF_ERROR(CheckInterrupt());
    if (status.ok()) return status;
    client_.reset();
    if (!IsTransient(status) || (timeout_ms != 0 && Time::now() >= deadline)) {
      if (status.code() != Code::kReply) return status;
      return {Code::kReply, members_.current().Name() + " replied: " + status.message()};
    }
    if (IsOverSharedBudget(status)) max_window_ = (max_window_ + 1) / 2;
    if (first) PrintNotice("retrying: " + status.message());
    std::this_thread::sleep_for(kRetryPause);
  }
}

Status Uploader::Probe() {
  RETURN_IF_ERROR(Connect());
  Status status = Retry([this] { return client_->Call({"IMPORT", "END", id_}).status(); });
  client_.reset();  // it would be idle while the input is read
  members_.PreferCurrent();
  return status;
}

Status Uploader::RequireMachineVersion(uint8_t version, const std::string& what) {
  uint64_t supported = 0;
  RETURN_IF_ERROR(Retry([&] {
    const Result<resp::Value> info = client_->Call({"INFO", "raft"});
    if (info.ok())
      ParseUint64(client::InfoField(info->text, "raft_state_machine_version"), &supported);
    return info.status();
  }));
  if (supported >= version) return Status::Ok();
  return Status::InvalidArgument(what + " need state-machine version " + std::to_string(version) +
                                 ": upgrade all members first");
}

Status Uploader::Begin(int highest_db) {
  return Retry([&] {
    // With cluster-enabled, clients could not reach the keys of other databases.
    if (highest_db > 0) {
      const std::string db = std::to_string(highest_db);
      const Status selected = client_->Call({"SELECT", db}).status();
      if (!selected.ok()) {
        return Status(selected.code(),
                      selected.message() + "; the input has keys in database " + db);
      }
    }
    begun_ = true;
    const int64_t start_ns = SystemClock()->BootNs();
    Status begun = client_->Call({"IMPORT", "BEGIN", id_}).status();
    max_window_ = kMaxChunksInFlight * WindowScale(SystemClock()->BootNs() - start_ns);
    return begun;
  });
}

Status Uploader::Add(std::string chunk) {
  unacknowledged_bytes_ += chunk.size();
  unacknowledged_.push_back(std::move(chunk));
  // A chunk with one large element takes the place of several.
  while (unacknowledged_bytes_ >= max_window_ * rdb::kChunkBytes) {
    RETURN_IF_ERROR(WaitUntilAtMost(unacknowledged_.size() - 1));
  }
  return WaitUntilAtMost(max_window_ - 1);
}

Status Uploader::WaitUntilAtMost(size_t chunks) {
  while (unacknowledged_.size() > chunks) RETURN_IF_ERROR(Retry([this] { return AwaitOldest(); }));
  return Status::Ok();
}

Status Uploader::AwaitOldest() {
  for (; sent_ < std::min(window_, unacknowledged_.size()); ++sent_) {
    client_->Send({"IMPORT", "CHUNK", id_, std::to_string(totals_.chunks + sent_),
                   replace_ ? "REPLACE" : "KEEP", unacknowledged_[sent_]});
  }
  RETURN_IF_ERROR(client_->Flush());
  const Result<resp::Value> reply = client_->Receive();
  if (!reply.ok()) return reply.status();
  if (reply->IsError()) return {Code::kReply, reply->text};
  if (reply->children.size() < 4) return Status::InvalidArgument("an unexpected reply to IMPORT");
  totals_.stored = static_cast<uint64_t>(reply->children[0].integer);
  totals_.expired = static_cast<uint64_t>(reply->children[1].integer);
  totals_.kept = static_cast<uint64_t>(reply->children[2].integer);
  totals_.first_kept = reply->children[3].text;
  ++totals_.chunks;
  unacknowledged_bytes_ -= unacknowledged_.front().size();
  unacknowledged_.pop_front();
  --sent_;
  window_ = std::min(window_ + 1, max_window_);
  return Status::Ok();
}

}  // namespace metastore::transfer

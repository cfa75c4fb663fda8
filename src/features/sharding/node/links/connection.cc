#include "features/sharding/node/links/connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "base/parse.h"
#include "base/queue_bytes.h"
#include "features/sharding/node/links/wire.h"
#include "resp/writer.h"

namespace metastore::sharding {
namespace {

// For each step of connecting: while there are other members to try, and for the last one.
constexpr int64_t kQuickDialMs = 500;
constexpr int64_t kPatientDialMs = 3000;
// Small messages are written together, up to this size.
constexpr size_t kLinkWriteBytes = 64 << 10;
constexpr size_t kLinkReadBytes = 16 << 10;

// Deadlines allow for a link that is this slow, and for the round trips of connecting.
constexpr int64_t kSlowLinkBytesPerMs = 1000;
constexpr int64_t kDialRoundTrips = 3;
constexpr int64_t kLongestRoundTripMs = 700;

Status Greet(GreetedSocket* link, shards::ShardId to, const std::string& token) {
  client::Socket* const socket = link->socket.get();
  const int64_t sent_ms = SystemClock()->BootNs() / 1'000'000;
  std::string bytes;
  resp::Writer writer(&bytes, 2);
  writer.Array(3);
  writer.Bulk(kLinkCommand);
  writer.Bulk(std::to_string(to));
  writer.Bulk(token);
  RETURN_IF_ERROR(socket->Write(bytes));
  for (bytes.clear();;) {
    std::array<char, 256> buffer{};
    const Result<size_t> size = socket->Read(buffer.data(), buffer.size());
    RETURN_IF_ERROR(size.status());
    std::string_view input = bytes.append(buffer.data(), *size);
    const std::optional<Result<std::string>> reply = TakeLinkReply(&input);
    if (!reply) continue;
    if (reply->ok()) {
      int64_t theirs_ms = 0;
      if (!ParseInt64(**reply, &theirs_ms)) {
        return Status::IoError(socket->endpoint().Name() +
                               " runs a release before 0.8.0; upgrade that shard first");
      }
      const int64_t now_ms = SystemClock()->BootNs() / 1'000'000;
      link->deadline_offset_ms =
          theirs_ms - now_ms + kDialRoundTrips * std::min(now_ms - sent_ms, kLongestRoundTripMs);
      return Status::Ok();
    }
    // A server that does not know the command quotes the token in its error.
    const std::string& error = reply->status().message();
    return Status::IoError(fmt::format("{} refused the link: {}", socket->endpoint().Name(),
                                       error.substr(0, error.find(", with args"))));
  }
}

Result<GreetedSocket> Dial(shards::ShardId to, const std::string& token,
                           const std::vector<std::string>& reminders,
                           std::vector<client::Endpoint> members,
                           const client::Cancelled& cancelled) {
  Status first_failure = Status::IoError("none of its members has announced an address");
  const size_t count = members.size();
  for (size_t i = 0; i < members.size() && !cancelled(); ++i) {
    const bool is_quick = i + 1 < count;
    members[i].timeout_ms = is_quick ? kQuickDialMs : kPatientDialMs;
    const int64_t start_ns = SystemClock()->BootNs();
    GreetedSocket link = {std::make_unique<client::Socket>(members[i], cancelled)};
    Status greeted = link.socket->Connect();
    if (greeted.ok()) greeted = Greet(&link, to, token);
    if (greeted.ok()) return link;
    if (greeted.message().find("WRONGSHARD") != std::string::npos) {
      for (const std::string& reminder : reminders) std::ignore = Greet(&link, to, reminder);
    }
    if (i == 0) first_failure = greeted;
    // It may only be far away, so it gets a patient attempt after the others.
    if (is_quick && SystemClock()->BootNs() - start_ns >= kQuickDialMs * 1'000'000 / 2) {
      members.push_back(members[i]);
    }
  }
  return first_failure;
}

bool HasTimedOut(const std::shared_ptr<LinkCall>& call) {
  return call->interest == LinkCall::Interest::kTimedOut;
}

}  // namespace

Connection::Connection(shards::ShardId to, std::string token, std::vector<client::Endpoint> members,
                       TaskPool* dialers, std::function<void()> wake, int64_t now_ms,
                       std::vector<std::string> reminders)
    : to_(to), token_(std::move(token)), last_progress_ms_(now_ms) {
  const auto promise = std::make_shared<std::promise<Dialed>>();
  dialed_ = promise->get_future();
  dialers->Run([to, token = token_, members = std::move(members), closed = closed_, promise,
                wake = std::move(wake), reminders = std::move(reminders)] {
    promise->set_value(Dial(to, token, reminders, members, [closed] { return closed->load(); }));
    wake();
  });
}

Connection::~Connection() { Close(Status(Code::kUnavailable, "the connection was closed")); }

Status Connection::Add(std::shared_ptr<LinkCall> call, int64_t now_ms) {
  if (unsent_bytes_ >= QueueBytes(kMaxUnsentBytes) || calls() >= kMaxCalls) {
    return {Code::kUnavailable, "too many messages are waiting for it"};
  }
  if (calls() == 0) last_progress_ms_ = now_ms;
  unsent_bytes_ += call->message.size();
  const auto ahead_bytes = static_cast<int64_t>(unsent_bytes_ + output_.size() - written_);
  if (call->expires_ms != 0) call->expires_ms += ahead_bytes / kSlowLinkBytesPerMs;
  unsent_.push_back(std::move(call));
  return Status::Ok();
}

Status Connection::Advance(int64_t now_ms) {
  if (socket_ == nullptr) {
    if (dialed_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return Status::Ok();
    Dialed dialed = dialed_.get();
    RETURN_IF_ERROR(dialed.status());
    socket_ = std::move(dialed->socket);
    deadline_offset_ms_ = dialed->deadline_offset_ms;
    last_progress_ms_ = now_ms;
  }
  RETURN_IF_ERROR(Read(now_ms));
  if (std::ranges::any_of(sent_, HasTimedOut)) is_suspect_ = true;
  return Write(now_ms);
}

Status Connection::Write(int64_t now_ms) {
  for (;;) {
    // OpenSSL needs an unfinished write to be repeated from the same buffer.
    if (!has_output()) {
      output_.clear();
      written_ = 0;
      for (; !unsent_.empty() && output_.size() < kLinkWriteBytes; unsent_.pop_front()) {
        const std::string message = std::move(unsent_.front()->message);
        unsent_bytes_ -= message.size();
        if (HasTimedOut(unsent_.front())) continue;
        const int64_t expires_ms = unsent_.front()->expires_ms;
        WriteLinkCommand(to_, token_, message, &output_,
                         expires_ms != 0 ? expires_ms + deadline_offset_ms_ : 0);
        unsent_.front()->was_sent = true;
        sent_.push_back(unsent_.front());
      }
    }
    if (!has_output()) break;
    const Result<size_t> size = socket_->WriteSome(std::string_view(output_).substr(written_));
    if (!size.ok() || *size == 0) return size.status();
    written_ += *size;
    if (sent_.size() == 1) last_progress_ms_ = now_ms;
  }
  if (sent_.empty()) output_.shrink_to_fit();
  return Status::Ok();
}

Status Connection::Read(int64_t now_ms) {
  for (;;) {
    std::array<char, kLinkReadBytes> buffer;
    const Result<size_t> size = socket_->ReadWithin(buffer.data(), buffer.size(), /*wait_ms=*/0);
    if (!size.ok() || *size == 0) return size.status();
    last_progress_ms_ = now_ms;
    input_.append(buffer.data(), *size);
    RETURN_IF_ERROR(TakeReplies());
  }
}

Status Connection::TakeReplies() {
  std::string_view rest = input_;
  while (std::optional<Result<std::string>> reply = TakeLinkReply(&rest)) {
    if (reply->code() == Code::kCorruption) return reply->status();
    if (sent_.empty()) return Status::Corruption("it sent a reply that nothing asked for");
    if (!IsAnswer(reply->status())) is_suspect_ = true;
    sent_.front()->done(std::move(*reply));
    sent_.pop_front();
  }
  input_.erase(0, input_.size() - rest.size());
  if (input_.empty()) input_.shrink_to_fit();
  return Status::Ok();
}

void Connection::Close(const Status& cause) {
  *closed_ = true;
  for (const std::shared_ptr<LinkCall>& call : sent_) call->done(cause);
  for (const std::shared_ptr<LinkCall>& call : unsent_) call->done(cause);
  sent_.clear();
  unsent_.clear();
}

bool Connection::Serves(uint64_t caller) const {
  const auto is_of_caller = [caller](const auto& call) { return call->caller == caller; };
  return std::ranges::any_of(sent_, is_of_caller) || std::ranges::any_of(unsent_, is_of_caller);
}

bool Connection::IsAwaited() const {
  const auto is_awaited = [](const auto& call) {
    return call->interest == LinkCall::Interest::kAwaited;
  };
  return std::ranges::any_of(sent_, is_awaited) || std::ranges::any_of(unsent_, is_awaited);
}

}  // namespace metastore::sharding

#include "replica/log_access.h"

#include <chrono>

#include "base/parse.h"
#include "commands/core/budgeted.h"
#include "resp/refusal.h"

namespace metastore::replica {

resp::Value DecodeReply(std::string_view bytes) {
  if (bytes.empty()) return resp::Value::Null();
  const char type = bytes.front();
  const std::string line(bytes.substr(1, bytes.find("\r\n") - 1));
  if (type == '-') return resp::Value::Error(line);
  if (type == '+') return resp::Value::SimpleString(line);
  int64_t number = 0;
  CHECK(ParseInt64(line, &number));
  if (type == ':') return resp::Value::Integer(number);
  if (number < 0) return resp::Value::Null();
  bytes.remove_prefix(line.size() + 3);
  if (type == '$') return resp::Value::Bulk(std::string(bytes.substr(0, number)));
  resp::Value array = resp::Value::Array({});
  while (number-- > 0) array.children.push_back(DecodeReply(resp::TakeEncoded(&bytes)));
  return array;
}

LogAccess::LogAccess(Replica* replica, Lane lane) : replica_(replica), lane_(lane) {
  replica_->SetLane(lane_, this);
}

uint64_t LogAccess::NewTicket(Pending* pending) {
  const MutexLock lock(mutex_);
  *pending = waiting_[++last_ticket_].get_future();
  return last_ticket_;
}

LogAccess::Pending LogAccess::Submit(BatchBuilder batch) {
  CHECK_EQ(batch.count(), 1u);
  Pending pending;
  const uint64_t ticket = NewTicket(&pending);
  if (const uint64_t max_bytes = replica_->intake().max_request_bytes; batch.bytes() > max_bytes) {
    BatchReply refusal;
    refusal.ticket = ticket;
    refusal.bytes = "-" + commands::RequestTooLarge(batch.bytes(), max_bytes).message() + "\r\n";
    Deliver(std::move(refusal));
    return pending;
  }
  replica_->Submit(lane_, ticket, batch.Take(), 1);
  replica_->EndTurn(/*is_idle=*/false);
  return pending;
}

LogAccess::Pending LogAccess::Submit(std::string_view request) {
  BatchBuilder batch;
  batch.Add(ItemKind::kFollow, /*protocol=*/2, /*db=*/0, {&request, 1});
  return Submit(std::move(batch));
}

Result<resp::Value> LogAccess::Await(Pending pending, const client::Cancelled& cancelled) const {
  const Status unknown =
      resp::Refusal{resp::Cause::kUnknownOutcome, "the command may or may not be applied"}.ToStatus(
          Code::kUnavailable);
  const std::chrono::milliseconds interval(client::kCancelPollMs);
  while (pending.wait_for(interval) != std::future_status::ready) {
    if (stopping_ || (cancelled && cancelled())) return unknown;
  }
  const BatchReply reply = pending.get();
  if (reply.outcome == BatchOutcome::kUnknown) return unknown;
  if (reply.outcome == BatchOutcome::kNotApplied) {
    return resp::kNoQuorum.ToStatus(Code::kUnavailable);
  }
  resp::Value value = DecodeReply(reply.bytes);
  if (value.IsError()) return Status(Code::kReply, std::move(value.text));
  return value;
}

Result<std::unique_ptr<engine::View>> LogAccess::Read() {
  Pending pending;
  replica_->RequestRead(lane_, NewTicket(&pending));
  replica_->EndTurn(/*is_idle=*/false);
  RETURN_IF_ERROR(Await(std::move(pending)).status());
  return replica_->NewView();
}

Status LogAccess::CommitEmptyEntry() {
  Pending pending;
  replica_->LogTime(lane_, NewTicket(&pending));
  replica_->EndTurn(/*is_idle=*/false);
  return Await(std::move(pending)).status();
}

void LogAccess::Deliver(BatchReply reply) {
  const MutexLock lock(mutex_);
  auto waiter = waiting_.extract(reply.ticket);
  if (!waiter.empty()) waiter.mapped().set_value(std::move(reply));
}

void LogAccess::Deliver(ReadPermission permission) {
  if (permission.busy != nullptr) return;  // the unrestricted permission follows
  BatchReply reply;
  reply.ticket = permission.ticket;
  reply.outcome = permission.granted ? BatchOutcome::kApplied : BatchOutcome::kNotApplied;
  Deliver(std::move(reply));
}

}  // namespace metastore::replica

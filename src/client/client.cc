#include "client/client.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/parse.h"
#include "resp/writer.h"

namespace metastore::client {
namespace {

constexpr size_t kReadBytes = 64 << 10;
// A buffer that grew beyond this for one large value is freed afterwards.
constexpr size_t kMaxIdleBufferBytes = 8 << 20;

}  // namespace

Client::Client(const Endpoint& endpoint, Cancelled cancelled)
    : socket_(endpoint, std::move(cancelled)) {}

Result<std::unique_ptr<Client>> Client::Connect(const Endpoint& endpoint, Cancelled cancelled,
                                                size_t max_reply_bytes) {
  std::unique_ptr<Client> client(new Client(endpoint, std::move(cancelled)));
  client->max_reply_bytes_ = max_reply_bytes;
  RETURN_IF_ERROR(client->socket_.Connect());
  RETURN_IF_ERROR(client->Authenticate());
  return client;
}

Status Client::Authenticate() {
  const Endpoint& to = endpoint();
  if (to.user.empty() && to.password.empty()) return Status::Ok();
  const Result<resp::Value> reply =
      to.user.empty() ? Call({"AUTH", to.password}) : Call({"AUTH", to.user, to.password});
  if (reply.code() != Code::kReply) return reply.status();
  // A server that does not know AUTH quotes the arguments in its error.
  const std::string& error = reply.status().message();
  return Status::InvalidArgument(fmt::format("{} refused the user or password: {}", to.Name(),
                                             error.substr(0, error.find(", with args"))));
}

Result<resp::Value> Client::Call(Args args) {
  Send(args);
  Result<resp::Value> reply = Receive();
  if (reply.ok() && reply->IsError()) return Status(Code::kReply, std::move(reply->text));
  return reply;
}

void Client::Send(Args args) {
  resp::Writer writer(&output_, 2);
  writer.Array(args.size());
  for (const std::string_view arg : args) writer.Bulk(arg);
}

Status Client::Flush() {
  Status status = socket_.Write(output_);
  output_.clear();
  if (output_.capacity() > kMaxIdleBufferBytes) output_.shrink_to_fit();
  return status;
}

Result<resp::Value> Client::Receive() {
  resp::Value value;
  size_t budget_bytes = max_reply_bytes_;
  RETURN_IF_ERROR(ReadValue(0, &budget_bytes, &value));
  return value;
}

Status Client::ReadValue(size_t depth, size_t* budget_bytes, resp::Value* value) {
  const Result<std::string> line = ReadLine();
  RETURN_IF_ERROR(line.status());
  const char type = line->empty() ? '\0' : line->front();
  const bool is_text = type == '+' || type == '-';
  int64_t number = 0;
  if (!is_text && ((type != ':' && type != '$' && type != '*') ||
                   !ParseInt64(std::string_view(*line).substr(1), &number))) {
    return ProtocolError("it is not RESP2; check the port, and whether it needs TLS");
  }
  const size_t bulk_bytes = type == '$' && number > 0 ? static_cast<size_t>(number) : 0;
  const size_t bytes = sizeof *value + line->size() + bulk_bytes;
  if (bytes > *budget_bytes || depth > resp::kMaxValueDepth) {
    return ProtocolError("it is too large or too deeply nested");
  }
  *budget_bytes -= bytes;
  if (is_text) {
    value->type = type == '+' ? resp::Type::kSimpleString : resp::Type::kError;
    value->text = line->substr(1);
  } else if (type == ':') {
    *value = resp::Value::Integer(number);
  } else if (number < 0) {
    value->type = type == '$' ? resp::Type::kNull : resp::Type::kNullArray;
  } else if (type == '$') {
    value->type = resp::Type::kBulk;
    RETURN_IF_ERROR(ReadExactly(bulk_bytes + 2, &value->text));
    if (!value->text.ends_with("\r\n")) return ProtocolError("a string lacks its CRLF");
    value->text.resize(bulk_bytes);
  } else {
    value->type = resp::Type::kArray;
    for (int64_t i = 0; i < number; ++i) {
      RETURN_IF_ERROR(ReadValue(depth + 1, budget_bytes, &value->children.emplace_back()));
    }
  }
  return Status::Ok();
}

Result<std::string> Client::ReadLine() {
  RETURN_IF_ERROR(Flush());
  size_t end = 0;
  while ((end = buffered().find('\n')) == std::string_view::npos) {
    if (buffered().size() > kMaxLineBytes) return ProtocolError("a line is too long");
    RETURN_IF_ERROR(Fill());
  }
  std::string line(buffered().substr(0, end));
  Consume(end + 1);
  if (line.ends_with('\r')) line.pop_back();
  return line;
}

Result<size_t> Client::Read(char* to, size_t size) {
  RETURN_IF_ERROR(Flush());
  if (buffered().empty()) return socket_.Read(to, size);
  const size_t copied = buffered().copy(to, size);
  Consume(copied);
  return copied;
}

Status Client::ReadExactly(size_t size, std::string* out) {
  while (size > 0) {
    if (buffered().empty()) RETURN_IF_ERROR(Fill());
    const std::string_view part = buffered().substr(0, size);
    out->append(part);
    Consume(part.size());
    size -= part.size();
  }
  return Status::Ok();
}

void Client::Consume(size_t size) {
  CHECK_LE(size, input_.size() - consumed_);
  consumed_ += size;
}

Status Client::Fill() {
  RETURN_IF_ERROR(Flush());
  char bytes[kReadBytes];
  const Result<size_t> size = socket_.Read(bytes, sizeof bytes);
  if (size.ok()) Append({bytes, *size});
  return size.status();
}

Result<bool> Client::FillWithin(int64_t wait_ms) {
  RETURN_IF_ERROR(Flush());
  char bytes[kReadBytes];
  const Result<size_t> size = socket_.ReadWithin(bytes, sizeof bytes, wait_ms);
  RETURN_IF_ERROR(size.status());
  Append({bytes, *size});
  return *size > 0;
}

void Client::Append(std::string_view received) {
  input_.erase(0, std::exchange(consumed_, 0));
  if (input_.size() <= kReadBytes && input_.capacity() > kMaxIdleBufferBytes) {
    input_.shrink_to_fit();
  }
  input_.append(received);
}

Status Client::ProtocolError(std::string_view cause) const {
  return Status::IoError(fmt::format("cannot parse the reply of {}: {}", endpoint().Name(), cause));
}

}  // namespace metastore::client

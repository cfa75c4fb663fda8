// A blocking RESP2 client, for subcommands, REPLICAOF and MIGRATE. One thread at a time; never an
// I/O thread. After any failure other than kReply the connection is unusable.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/status.h"
#include "client/endpoint.h"
#include "client/socket.h"
#include "resp/value.h"

namespace metastore::client {

inline constexpr size_t kMaxLineBytes = 64 << 10;
// The default limit on the memory of one parsed reply.
inline constexpr size_t kMaxReplyBytes = size_t{2} << 30;

class Client {
 public:
  using Args = std::span<const std::string_view>;
  using ArgList = std::initializer_list<std::string_view>;

  // Also authenticates, if the endpoint has a user or a password.
  static Result<std::unique_ptr<Client>> Connect(const Endpoint& endpoint,
                                                 Cancelled cancelled = nullptr,
                                                 size_t max_reply_bytes = kMaxReplyBytes);

  // Runs one command. An error reply becomes a kReply status whose message is the error line.
  Result<resp::Value> Call(Args args);
  Result<resp::Value> Call(ArgList args) { return Call(Args(args.begin(), args.size())); }

  // Queues a command until Flush or the next read. The caller bounds the pipeline: nothing is read
  // during a flush, so the replies must fit in the server's output buffer.
  void Send(Args args);
  void Send(ArgList args) { Send(Args(args.begin(), args.size())); }
  void SendRaw(std::string_view bytes) { output_.append(bytes); }
  Status Flush();
  // The next reply. An error reply is returned as a value.
  Result<resp::Value> Receive();

  // For streams that are not replies, such as that of SYNC.
  // A line without its LF or CRLF; it may be empty.
  Result<std::string> ReadLine();
  // Reads between 1 and `size` bytes. The end of the stream is an error.
  Result<size_t> Read(char* to, size_t size);
  // Appends exactly `size` bytes.
  Status ReadExactly(size_t size, std::string* out);

  // Received bytes that were not consumed yet. The view is valid until the next read or Fill.
  std::string_view buffered() const { return std::string_view(input_).substr(consumed_); }
  void Consume(size_t size);
  // Adds at least one byte to buffered().
  Status Fill();
  // Like Fill, but returns false if nothing arrives within `wait_ms`.
  Result<bool> FillWithin(int64_t wait_ms);

  const Endpoint& endpoint() const { return socket_.endpoint(); }
  void set_timeout_ms(int64_t timeout_ms) { socket_.set_timeout_ms(timeout_ms); }

 private:
  Client(const Endpoint& endpoint, Cancelled cancelled);
  Status Authenticate();
  void Append(std::string_view received);
  Status ReadValue(size_t depth, size_t* budget_bytes, resp::Value* value);
  Status ProtocolError(std::string_view cause) const;

  Socket socket_;
  std::string output_;
  std::string input_;
  size_t consumed_ = 0;
  size_t max_reply_bytes_ = kMaxReplyBytes;
};

}  // namespace metastore::client

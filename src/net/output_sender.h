// OutputSender: sends an OutputBuffer, of which parts may be on disk, to a client's socket. It
// never waits for the disk. Owning loop only.
#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <string_view>

#include "server/session/output_buffer.h"

namespace metastore::net {

class IoLoop;
class TlsStream;

class OutputSender {
 public:
  // `retry` is called when a read from the disk has ended, and should call Send.
  OutputSender(IoLoop* loop, std::function<void()> retry) : loop_(loop), retry_(std::move(retry)) {}

  // Sends from the front of `output`, and consumes that. Returns the number of bytes, or -1 if the
  // connection must be closed.
  ssize_t Send(int fd, TlsStream* tls, server::OutputBuffer* output);
  // Nothing is sent meanwhile, so the socket need not be watched.
  bool waits_for_disk() const { return reading_back_ != nullptr; }

 private:
  void ReadBack(const server::OutputBuffer& output);

  IoLoop* const loop_;
  const std::function<void()> retry_;
  // The result of ReadBack finds this object through a weak pointer.
  std::shared_ptr<OutputSender*> reading_back_;
  const std::string* front_ = nullptr;  // that result, during `retry`
};

}  // namespace metastore::net

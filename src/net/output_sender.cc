#include "net/output_sender.h"

#include <cerrno>

#include "base/log.h"
#include "net/io_loop.h"
#include "net/tls.h"
#include "server/node/disk_readers.h"

namespace metastore::net {

constexpr int kMaxSentPieces = 64;

ssize_t OutputSender::Send(int fd, TlsStream* tls, server::OutputBuffer* output) {
  if (waits_for_disk()) return 0;
  iovec pieces[kMaxSentPieces];
  int count = 1;
  if (const std::string* front = std::exchange(front_, nullptr); front == nullptr) {
    count = output->Gather(pieces, kMaxSentPieces, {loop_->receive_buffer(), kReceiveBytes});
  } else if (front->empty()) {
    log::warn("a client was closed: its replies could not be read back from disk");
    return -1;
  } else {
    pieces[0] = {const_cast<char*>(front->data()), front->size()};
  }
  if (count < 0) ReadBack(*output);
  if (count <= 0) return 0;
  const ssize_t sent = net::Send(fd, tls, pieces, count);
  if (sent < 0) return errno == EAGAIN || errno == EINTR ? 0 : -1;
  output->Consume(static_cast<size_t>(sent));
  loop_->stats().CountSent(static_cast<uint64_t>(sent));
  return sent;
}

void OutputSender::ReadBack(const server::OutputBuffer& output) {
  reading_back_ = std::make_shared<OutputSender*>(this);
  // The bounds are those of Send, because TLS must be offered an unfinished record again in full.
  loop_->server().disk_readers().Run([loop = loop_, weak = std::weak_ptr(reading_back_),
                                      read = output.FrontReader(kMaxSentPieces, kReceiveBytes)] {
    loop->Post([weak, bytes = read()] {
      const std::shared_ptr<OutputSender*> kept = weak.lock();
      if (kept == nullptr) return;
      OutputSender& sender = **kept;
      sender.reading_back_.reset();
      sender.front_ = &bytes;
      sender.retry_();
      sender.front_ = nullptr;
    });
  });
}

}  // namespace metastore::net

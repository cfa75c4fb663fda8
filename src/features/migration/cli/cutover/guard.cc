#include "features/migration/cli/cutover/guard.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <string>

namespace metastore::cutover {
namespace {

constexpr char kMark = 'm';
constexpr char kDismissal = 'd';

bool SendByte(int socket, char byte) { return ::send(socket, &byte, 1, MSG_NOSIGNAL) == 1; }

// Returns 0 at the end of the stream, or after the timeout if that is not negative.
char ReceiveByte(int socket, int timeout_ms) {
  pollfd readable = {socket, POLLIN, 0};
  int ready = 0;
  do {
    ready = ::poll(&readable, 1, timeout_ms);
  } while (ready < 0 && errno == EINTR);
  char byte = 0;
  return ready == 1 && ::recv(socket, &byte, 1, 0) == 1 ? byte : '\0';
}

[[noreturn]] void Watch(int socket, int patience_ms, const Guard::CleanUp& clean_up) {
  ::setsid();
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGPIPE}) std::signal(number, SIG_IGN);
  bool was_marked = false;
  SendByte(socket, kMark);
  char byte = 0;
  while ((byte = ReceiveByte(socket, patience_ms)) == kMark) {
    was_marked = true;
    SendByte(socket, kMark);
  }
  ::close(socket);
  if (byte != kDismissal) clean_up(was_marked);
  ::_exit(0);
}

Status CannotStart() {
  return Status::IoError(std::string("cannot start the process that guards the cutover: ") +
                         std::strerror(errno));
}

}  // namespace

Status Guard::Start(std::chrono::milliseconds patience, const CleanUp& clean_up) {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return CannotStart();
  socket_ = ends[0];
  child_ = ::fork();
  if (child_ == 0) {
    ::close(socket_);
    Watch(ends[1], static_cast<int>(patience.count()), clean_up);
  }
  Status forked = child_ < 0 ? CannotStart() : Status::Ok();
  ::close(ends[1]);
  RETURN_IF_ERROR(forked);
  return ReceiveByte(socket_, -1) == kMark ? Status::Ok() : CannotStart();
}

Status Guard::Mark() const {
  if (SendByte(socket_, kMark) && ReceiveByte(socket_, -1) == kMark) return Status::Ok();
  return Status::IoError("the process that guards the cutover has ended");
}

Guard::~Guard() {
  if (socket_ < 0) return;
  SendByte(socket_, kDismissal);
  ::close(socket_);
  if (child_ > 0) ::waitpid(child_, nullptr, 0);
}

}  // namespace metastore::cutover

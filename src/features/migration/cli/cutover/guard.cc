#include "features/migration/cli/cutover/guard.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <string>

#include "base/os/sockets.h"

namespace metastore::migration {
namespace {

using std::chrono::steady_clock;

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

[[noreturn]] void Watch(int socket, steady_clock::time_point deadline,
                        const Guard::Settle& settle) {
  ::setsid();
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGPIPE}) std::signal(number, SIG_IGN);
  bool was_marked = false;
  SendByte(socket, kMark);
  char byte = 0;
  const auto left_ms = [deadline] {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - steady_clock::now());
    return std::max(0, static_cast<int>(left.count()));
  };
  while ((byte = ReceiveByte(socket, left_ms())) == kMark) {
    was_marked = true;
    SendByte(socket, kMark);
  }
  ::close(socket);
  ::_exit(byte == kDismissal || settle(was_marked) ? 0 : 1);
}

Status CannotStart() {
  return Status::IoError(std::string("cannot start the process that guards the cutover: ") +
                         std::strerror(errno));
}

}  // namespace

Status Guard::Start(steady_clock::time_point deadline, const Settle& settle) {
  int ends[2];
  if (!os::OpenSocketPair(ends)) return CannotStart();
  socket_ = ends[0];
  std::signal(SIGCHLD, SIG_DFL);  // If it is ignored, the exit code is lost.
  child_ = ::fork();
  if (child_ == 0) {
    ::close(socket_);
    Watch(ends[1], deadline, settle);
  }
  Status forked = child_ < 0 ? CannotStart() : Status::Ok();
  ::close(ends[1]);
  RETURN_IF_ERROR(forked);
  return ReceiveByte(socket_, -1) == kMark ? Status::Ok() : CannotStart();
}

Status Guard::Mark() const {
  if (SendByte(socket_, kMark) && ReceiveByte(socket_, -1) == kMark) return Status::Ok();
  return Status::IoError("--max-pause ran out, or the process that guards the cutover was killed");
}

std::optional<bool> Guard::Finish(bool has_succeeded) {
  if (has_succeeded) SendByte(socket_, kDismissal);
  ::shutdown(socket_, SHUT_WR);
  int status = 0;
  if (::waitpid(child_, &status, 0) < 0 || !WIFEXITED(status)) return std::nullopt;
  return WEXITSTATUS(status) == 0;
}

Guard::~Guard() {
  if (socket_ >= 0) ::close(socket_);
}

}  // namespace metastore::migration

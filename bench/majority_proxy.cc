// majority_proxy: makes the clients of a Redis primary wait until one replica has synced too.
//
//   majority_proxy PORT SERVER_PORT (wait | pass) WRITE_COMMAND...
//
// With `wait`, it appends WAIT 1 0 and WAITAOF 1 1 0 to each batch of requests that has a write,
// holds the replies from that write on until both are answered, and removes their own replies. A
// batch is all that has arrived on a connection when the previous batch is answered. With `pass`,
// it does the same parsing but appends nothing, so that a server that needs no such commands pays
// for the proxy as well.
//
// WAITAOF alone can take a second: a replica answers the primary's request for its offsets before
// it syncs, and then reports only once a second. After WAIT, the request finds the write synced.
//
// It serves benchmarks on 127.0.0.1, and exits on anything that it cannot handle.

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <list>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace {

constexpr size_t kReadBytes = 1 << 18;
constexpr size_t kMaxBufferBytes = 1 << 28;
constexpr std::string_view kWaits =
    "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n"
    "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n";

struct Options {
  bool appends_waits = false;
  std::set<std::string> writes;  // in lower case
};

[[noreturn]] void Fail(const std::string& what) {
  std::fprintf(stderr, "majority_proxy: %s\n", what.c_str());
  std::exit(1);
}

// Returns the RESP2 or RESP3 value that `bytes` start with, or nothing if it is incomplete.
std::string_view FirstValue(std::string_view bytes) {
  size_t end = 0;
  for (int64_t parts = 1; parts > 0; --parts) {
    const size_t line_end = bytes.find('\n', end);
    if (line_end == std::string_view::npos) return {};
    const char type = bytes[end];
    const int64_t length = std::atoll(bytes.data() + end + 1);
    end = line_end + 1;
    if ((type == '$' || type == '=') && length >= 0) end += static_cast<size_t>(length) + 2;
    if ((type == '*' || type == '~' || type == '>') && length > 0) parts += length;
    if (type == '%') parts += 2 * length;
  }
  return end <= bytes.size() ? bytes.substr(0, end) : std::string_view();
}

std::string CommandName(std::string_view request) {
  if (!request.starts_with('*')) Fail("inline commands are not supported");
  const size_t start = request.find('\n', request.find('\n') + 1) + 1;
  std::string name(request.substr(start, request.find('\r', start) - start));
  for (char& letter : name) letter = static_cast<char>(std::tolower(letter));
  return name;
}

class Socket {
 public:
  explicit Socket(int fd) : fd_(fd) {
    const int on = 1;
    setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;
  ~Socket() { close(fd_); }

  pollfd Interest() const {
    return {fd_, static_cast<int16_t>(output.empty() ? POLLIN : POLLIN | POLLOUT), 0};
  }

  // Both return false once the connection is closed.
  bool Receive() {
    static std::array<char, kReadBytes> buffer;
    const ssize_t got = recv(fd_, buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (got <= 0) return got < 0 && errno == EAGAIN;
    input.append(buffer.data(), static_cast<size_t>(got));
    return true;
  }
  bool Send() {
    if (std::max(input.size(), output.size()) > kMaxBufferBytes) Fail("a buffer is full");
    if (output.empty()) return true;
    const ssize_t sent = send(fd_, output.data(), output.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0) return errno == EAGAIN;
    output.erase(0, static_cast<size_t>(sent));
    return true;
  }

  std::string input;
  std::string output;

 private:
  int fd_;
};

// A client's connection and its own connection to the server.
class Link {
 public:
  Link(const Options& options, int client_fd, int server_fd)
      : options_(options), client_(client_fd), server_(server_fd) {}

  void AddInterests(std::vector<pollfd>& fds) const {
    fds.push_back(client_.Interest());
    fds.push_back(server_.Interest());
  }

  // Returns false once either side has closed its connection.
  bool Serve(const pollfd& client, const pollfd& server) {
    if (client.revents != 0) {
      if (!client_.Receive()) return false;
      ForwardRequests();
    }
    if (server.revents != 0) {
      if (!server_.Receive()) return false;
      ForwardReplies();
    }
    CloseBatch();
    return server_.Send() && client_.Send();
  }

 private:
  // Requests and replies are numbered from 0, including the appended ones.
  struct Batch {
    uint64_t first_write;
    std::optional<uint64_t> wait;  // the number of its WAIT, once that is sent
  };

  // A transaction writes at its EXEC.
  bool IsWrite(const std::string& name) {
    if (name.ends_with("subscribe")) has_subscribed_ = true;
    if (name == "multi") {
      in_transaction_ = true;
      transaction_writes_ = false;
    } else if (name == "exec" || name == "discard") {
      in_transaction_ = false;
      return transaction_writes_;
    } else if (options_.writes.contains(name)) {
      transaction_writes_ = true;
      return !in_transaction_;
    }
    return false;
  }

  bool HasOpenBatch() const { return !batches_.empty() && !batches_.back().wait; }

  void ForwardRequests() {
    std::string_view rest = client_.input;
    for (std::string_view request; !(request = FirstValue(rest)).empty(); ++requests_) {
      if (IsWrite(CommandName(request)) && options_.appends_waits && !HasOpenBatch()) {
        if (has_subscribed_) Fail("the replies of a subscriber that writes cannot be counted");
        batches_.push_back({requests_, std::nullopt});
      }
      server_.output += request;
      rest.remove_prefix(request.size());
    }
    client_.input.erase(0, client_.input.size() - rest.size());
  }

  // Redis runs nothing on a connection that waits, so a batch grows until the one before it is
  // answered. A wait for each read would make a busy connection sync one request at a time.
  void CloseBatch() {
    if (batches_.size() != 1 || !HasOpenBatch() || !client_.input.empty() || in_transaction_)
      return;
    batches_.back().wait = requests_;
    server_.output += kWaits;
    requests_ += 2;
  }

  void ForwardReplies() {
    std::string_view rest = server_.input;
    for (std::string_view value; !(value = FirstValue(rest)).empty();) {
      ForwardReply(value);
      rest.remove_prefix(value.size());
    }
    server_.input.erase(0, server_.input.size() - rest.size());
  }

  void ForwardReply(std::string_view value) {
    if (value.starts_with('>')) {  // A push answers no request, but must keep its place.
      (held_.empty() ? client_.output : held_) += value;
      return;
    }
    const uint64_t number = replies_++;
    if (batches_.empty() || number < batches_.front().first_write) {
      client_.output += value;
      return;
    }
    const uint64_t wait = batches_.front().wait.value_or(UINT64_MAX);
    if (number < wait) {
      held_ += value;
    } else if (number > wait) {
      if (value != "*2\r\n:1\r\n:1\r\n" && value != "*2\r\n:1\r\n:2\r\n") {
        Fail("the server answers WAITAOF with " + std::string(value));
      }
      client_.output += held_;
      held_.clear();
      batches_.pop_front();
    }
  }

  const Options& options_;
  Socket client_;
  Socket server_;
  uint64_t requests_ = 0;
  uint64_t replies_ = 0;
  std::deque<Batch> batches_;  // those with writes whose WAITAOF is not answered yet
  std::string held_;
  bool in_transaction_ = false;
  bool transaction_writes_ = false;
  bool has_subscribed_ = false;
};

// `attach` is bind or connect.
int OpenSocket(const char* port, int (*attach)(int, const sockaddr*, socklen_t)) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(std::atoi(port)));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  const int on = 1;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  if (attach(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) != 0) {
    Fail(std::string("port ") + port + ": " + std::strerror(errno));
  }
  return fd;
}

}  // namespace

int main(int argc, char** argv) {
  const std::string_view mode = argc > 4 ? argv[3] : "";
  if (mode != "wait" && mode != "pass") {
    Fail("usage: majority_proxy PORT SERVER_PORT (wait | pass) WRITE_COMMAND...");
  }
  const Options options{mode == "wait", {argv + 4, argv + argc}};
  const int listener = OpenSocket(argv[1], bind);
  if (listen(listener, SOMAXCONN) != 0) Fail(std::string("listen: ") + std::strerror(errno));

  std::list<Link> links;
  std::vector<pollfd> fds;
  while (true) {
    fds.assign(1, {listener, POLLIN, 0});
    for (const Link& link : links) link.AddInterests(fds);
    if (poll(fds.data(), fds.size(), -1) < 0) continue;
    size_t at = 1;
    for (auto link = links.begin(); link != links.end(); at += 2) {
      link = link->Serve(fds[at], fds[at + 1]) ? std::next(link) : links.erase(link);
    }
    if (fds[0].revents != 0) {
      const int client = accept(listener, nullptr, nullptr);
      if (client < 0) Fail(std::string("accept: ") + std::strerror(errno));
      links.emplace_back(options, client, OpenSocket(argv[2], connect));
    }
  }
}

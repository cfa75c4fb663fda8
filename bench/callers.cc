// callers: many callers that share one connection, as the threads of an application do.
//
//   callers --port 6379 --setup 'HELLO 3' '9 HGETALL h:{key}' '1 SET k:{key} {value}'
//
// Each caller picks a call at random, by the weights that lead them, and picks the next one as soon
// as its own replies have arrived. All requests that are ready then are written together.
//
// Within a call, commands separated by a lone comma are sent at once, and those after a lone
// semicolon when the earlier ones are answered. {key} becomes a random number below `keys` that is
// the same throughout the call, {any} another one each time, and {value} `size` letters. Numbers
// end a word and have 12 digits, as in load.cc. Each `setup` command is sent once, at the start.
//
// Prints one line of JSON, in which a call counts as one reply. An error, a null or an empty
// collection in a reply ends the program with exit code 1.

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <map>
#include <optional>
#include <random>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace {

constexpr size_t kReadBytes = 1 << 16;
constexpr size_t kDigits = 12;
constexpr int kSilenceSeconds = 20;  // without a reply, after which the server counts as hung

[[noreturn]] void Fail(const std::string& what) {
  std::fprintf(stderr, "callers: %s\n", what.c_str());
  std::exit(1);
}

int64_t NowNs() { return std::chrono::steady_clock::now().time_since_epoch().count(); }

std::map<std::string, double, std::less<>> options = {
    {"port", 6379},  // of 127.0.0.1
    {"callers", 100}, {"seconds", 4}, {"keys", 1000}, {"size", 64},
};

// The commands that a caller sends at once, and the offsets of the numbers in them.
struct Request {
  std::string bytes;
  std::vector<size_t> keys;
  std::vector<size_t> others;
  int commands = 0;

  void Append(const std::vector<std::string>& command) {
    if (command.empty()) Fail("a command is empty");
    ++commands;
    bytes += "*" + std::to_string(command.size()) + "\r\n";
    for (std::string word : command) {
      if (word == "{value}") word.assign(static_cast<size_t>(options["size"]), 'v');
      std::vector<size_t>* numbers = word.ends_with("{key}")   ? &keys
                                     : word.ends_with("{any}") ? &others
                                                               : nullptr;
      if (numbers != nullptr) word.replace(word.rfind('{'), std::string::npos, kDigits, '0');
      bytes += "$" + std::to_string(word.size()) + "\r\n" + word;
      if (numbers != nullptr) numbers->push_back(bytes.size() - kDigits);
      bytes += "\r\n";
    }
  }
};

using Call = std::vector<Request>;

Call ParseCall(std::istream& words) {
  Call call(1);
  std::vector<std::string> command;
  for (std::string word; words >> word;) {
    if (word != "," && word != ";") {
      command.push_back(word);
      continue;
    }
    call.back().Append(std::exchange(command, {}));
    if (word == ";") call.emplace_back();
  }
  call.back().Append(command);
  return call;
}

// Returns the length of the RESP2 or RESP3 value that `bytes` start with, if all of it is there.
std::optional<size_t> MeasureValue(std::string_view bytes, bool may_be_empty) {
  size_t end = 0;
  for (int64_t parts = 1; parts > 0; --parts) {
    const size_t line_end = bytes.find('\n', end);
    if (line_end == std::string_view::npos) return std::nullopt;
    const std::string_view line = bytes.substr(end, line_end - end);
    end = line_end + 1;
    const bool is_string = line.starts_with('$') || line.starts_with('=');
    const bool is_collection = line.find_first_of("*~>%") == 0;
    const int64_t length = is_string || is_collection ? std::atoll(line.data() + 1) : 0;
    const bool is_empty = line.starts_with('_') || length < 0 || (is_collection && length == 0);
    if (line.starts_with('-') || (is_empty && !may_be_empty)) {
      Fail("the server answers " + std::string(line));
    }
    if (is_string && length >= 0) end += static_cast<size_t>(length) + 2;
    if (is_collection && length > 0) parts += line.starts_with('%') ? 2 * length : length;
  }
  return end <= bytes.size() ? std::optional(end) : std::nullopt;
}

// Under RESP3, a push answers SUBSCRIBE and UNSUBSCRIBE. Other pushes answer no command.
bool IsReply(std::string_view value) {
  return !value.starts_with('>') || value.starts_with(">3\r\n$9\r\nsubscribe\r\n") ||
         value.starts_with(">3\r\n$11\r\nunsubscribe\r\n");
}

class Connection {
 public:
  explicit Connection(uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (connect(fd_, reinterpret_cast<sockaddr*>(&address), sizeof(address)) != 0) {
      Fail(std::string("connect: ") + std::strerror(errno));
    }
    const int on = 1;
    setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    const timeval silence{kSilenceSeconds, 0};
    setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &silence, sizeof(silence));
    setsockopt(fd_, SOL_SOCKET, SO_SNDTIMEO, &silence, sizeof(silence));
  }

  // Sends `requests`, waits for input, and returns the number of replies that it completes.
  int Exchange(std::string_view requests, bool may_be_empty) {
    while (!requests.empty()) {
      const ssize_t sent = send(fd_, requests.data(), requests.size(), MSG_NOSIGNAL);
      if (sent < 0) Fail(std::string("send: ") + std::strerror(errno));
      requests.remove_prefix(static_cast<size_t>(sent));
    }
    const ssize_t got = recv(fd_, buffer_.data(), buffer_.size(), 0);
    if (got == 0) Fail("the server has closed the connection");
    if (got < 0) Fail(std::string("the server does not answer: ") + std::strerror(errno));
    input_.append(buffer_.data(), static_cast<size_t>(got));

    int replies = 0;
    std::string_view rest = input_;
    while (const auto length = MeasureValue(rest, may_be_empty || rest.starts_with('>'))) {
      if (IsReply(rest)) ++replies;
      rest.remove_prefix(*length);
    }
    input_.erase(0, input_.size() - rest.size());
    return replies;
  }

 private:
  int fd_ = socket(AF_INET, SOCK_STREAM, 0);
  std::array<char, kReadBytes> buffer_{};
  std::string input_;  // the start of a value
};

class Callers {
 public:
  Callers(std::vector<Call> calls, const std::vector<double>& weights)
      : calls_(std::move(calls)), pick_call_(weights.begin(), weights.end()) {}

  // Calls that are in flight at the end still finish, so the slowest ones are not left out.
  void Run(Connection& connection) {
    const int64_t start_ns = NowNs();
    const int64_t end_ns = start_ns + static_cast<int64_t>(options["seconds"] * 1e9);
    for (int i = 0; i < options["callers"]; ++i) StartCall(start_ns);
    int64_t now_ns = start_ns;
    while (!waiting_.empty()) {
      int replies = connection.Exchange(output_, /*may_be_empty=*/false);
      output_.clear();
      now_ns = NowNs();
      for (; replies > 0; --replies) OnReply(now_ns, now_ns < end_ns);
    }
    std::printf("{\"seconds\": %.6f, \"replies\": %zu, \"p50_ms\": %.4f, \"p99_ms\": %.4f}\n",
                static_cast<double>(now_ns - start_ns) / 1e9, latencies_ns_.size(),
                PercentileMs(50), PercentileMs(99));
  }

 private:
  struct Caller {
    const Call* call;
    uint64_t key;
    int64_t start_ns;
    size_t next_request = 0;
    int missing_replies = 0;
  };

  void StartCall(int64_t now_ns) {
    QueueRequest({&calls_[pick_call_(random_)], pick_key_(random_), now_ns});
  }

  void QueueRequest(Caller caller) {
    const Request& request = (*caller.call)[caller.next_request++];
    const size_t start = output_.size();
    output_ += request.bytes;
    for (size_t offset : request.keys) WriteNumber(start + offset, caller.key);
    for (size_t offset : request.others) WriteNumber(start + offset, pick_key_(random_));
    caller.missing_replies = request.commands;
    waiting_.push_back(caller);
  }

  void WriteNumber(size_t offset, uint64_t number) {
    for (size_t i = kDigits; i > 0 && number > 0; --i, number /= 10) {
      output_[offset + i - 1] = static_cast<char>('0' + number % 10);
    }
  }

  void OnReply(int64_t now_ns, bool call_again) {
    if (waiting_.empty()) Fail("there are more replies than requests");
    if (--waiting_.front().missing_replies > 0) return;
    const Caller caller = waiting_.front();
    waiting_.pop_front();
    if (caller.next_request < caller.call->size()) return QueueRequest(caller);
    latencies_ns_.push_back(now_ns - caller.start_ns);
    if (call_again) StartCall(now_ns);
  }

  double PercentileMs(size_t percent) {
    const auto rank = static_cast<ptrdiff_t>(latencies_ns_.size() * percent / 100);
    std::nth_element(latencies_ns_.begin(), latencies_ns_.begin() + rank, latencies_ns_.end());
    return static_cast<double>(latencies_ns_.begin()[rank]) / 1e6;
  }

  std::vector<Call> calls_;
  std::mt19937_64 random_;
  std::discrete_distribution<size_t> pick_call_;
  std::uniform_int_distribution<uint64_t> pick_key_{0, static_cast<uint64_t>(options["keys"]) - 1};
  std::deque<Caller> waiting_;  // in the order of their requests
  std::string output_;
  std::deque<int64_t> latencies_ns_;
};

}  // namespace

int main(int argc, char** argv) {
  char** word = argv + 1;
  char** const end = argv + argc;
  std::vector<Request> setup;
  for (; end - word >= 2 && std::string_view(*word).starts_with("--"); word += 2) {
    const std::string_view name = std::string_view(*word).substr(2);
    if (name == "setup") {
      std::istringstream words(word[1]);
      for (const Request& request : ParseCall(words)) setup.push_back(request);
    } else if (const auto option = options.find(name); option != options.end()) {
      option->second = std::atof(word[1]);
    } else {
      Fail(std::string("unknown option ") + *word);
    }
  }
  if (word == end) Fail("usage: callers [--option number] [--setup COMMAND] 'WEIGHT CALL' ...");
  for (const char* name : {"callers", "keys", "size"}) {
    if (options[name] < 1) Fail(std::string("--") + name + " must be at least 1");
  }
  std::vector<Call> calls;
  std::vector<double> weights;
  for (; word != end; ++word) {
    std::istringstream words(*word);
    if (!(words >> weights.emplace_back()) || weights.back() <= 0) {
      Fail(std::string("a call must start with a positive weight: ") + *word);
    }
    calls.push_back(ParseCall(words));
  }

  Connection connection(static_cast<uint16_t>(options["port"]));
  for (const Request& request : setup) {
    int replies = connection.Exchange(request.bytes, /*may_be_empty=*/true);
    while (replies < request.commands) replies += connection.Exchange("", /*may_be_empty=*/true);
  }
  Callers(std::move(calls), weights).Run(connection);
}

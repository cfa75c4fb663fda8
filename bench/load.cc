// load: many clients against one server that speaks RESP, from one thread.
//
//   load --port 6379 --clients 50 --depth 16 --seconds 4 GET key:{key} , SET key:{key} {value}
//
// Each client sends `depth` requests at once and the next ones when all of these are answered. The
// commands, separated by a lone comma, follow each other over all clients together, so that a mix
// keeps its shares however fast each is. {key} becomes a random number below `keys`, {group} one
// below a thousandth of that (collections of about 1000 members), {value} `size` random letters.
// {random} becomes `size` random bytes that differ in every request, so they do not compress.
// {json} becomes a JSON document of `size` bytes that differs in every request.
// {next} counts up from `start`, {last} repeats its latest value, and {past} is `keys` less.
// {tag} becomes one of `tags` hash tags, the same throughout a client's `depth` requests. Such
// requests follow MOVED to other ports of this machine, and their latency includes the redirect.
//
// With `shuffled`, {key} takes every number from `start` to below `keys` once, in random order. The
// last pipeline repeats some unless their count is a multiple of the keys in a pipeline. With
// `spread`, a fixed permutation maps each {key} to a number below `spread`. Loads of successive
// ranges then overlap in key order, and a later run with the same `spread` finds their keys.
//
// With `rate` the loop is open: requests are due at fixed intervals, and each goes to a client that
// is free. Latency counts from the time at which a request was due, so it includes any wait for a
// free client, and a stall shows in every request that it delays.
//
// The requests are written once; before each is sent again only its numbers change. That keeps this
// program cheaper than the servers it loads, with which it may have to share the processor.
//
// Prints one line of JSON. A reply that is an error ends the program with exit code 1.
// With `interval`, a line for each complete interval of so many seconds precedes it.

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "json_document.h"

namespace {

constexpr size_t kReadBytes = 1 << 18;
constexpr int kDigits = 12;
constexpr uint64_t kGroupMembers = 1000;

[[noreturn]] void Fail(std::string_view what) {
  std::fprintf(stderr, "load: %.*s\n", static_cast<int>(what.size()), what.data());
  std::exit(1);
}

int64_t NowNs() { return std::chrono::steady_clock::now().time_since_epoch().count(); }

// Every option is a number.
std::map<std::string, double, std::less<>> options = {
    {"port", 6379},   // of 127.0.0.1
    {"clients", 50},  //
    {"depth", 1},     // requests that a client sends at once
    {"seconds", 4},   //
    {"keys", 1e6},    //
    {"size", 64},     // bytes of a value
    {"zipf", 0},      // exponent of Zipf's law for the keys; 0: all are as likely
    {"in-order", 0},  // 1: every key once, from the first to the last, instead of `seconds`
    {"shuffled", 0},  // 1: every key from `start` on once, in random order, instead of `seconds`
    {"spread", 0},    // if not 0: the size of the range over which the keys are scattered
    {"requests", 0},  // if not 0: about so many requests, instead of `seconds`
    {"rate", 0},      // if not 0: requests per second, whether or not the server keeps up
    {"interval", 0},  // if not 0: seconds between lines of progress
    {"silence", 20},  // seconds without any reply after which the server counts as hung
    {"start", 0},    {"seed", 1}, {"tags", 1024},
};

// Latencies in buckets that are at most 1/128 of their value wide.
class Histogram {
 public:
  void Add(uint64_t ns, uint64_t count) {
    auto shift = static_cast<size_t>(std::bit_width(ns | 255)) - 8;
    buckets_[shift * 128 + (ns >> shift)] += count;
    total_ += count;
  }

  uint64_t total() const { return total_; }

  double PercentileMs(double percent) const {
    double rank = percent / 100 * static_cast<double>(total_);
    uint64_t below = 0;
    size_t i = 0;
    while (i + 1 < buckets_.size() && (below += buckets_[i]) < rank) ++i;
    uint64_t shift = i < 256 ? 0 : i / 128 - 1;
    return (static_cast<double>((i - shift * 128) << shift) + std::ldexp(0.5, shift)) / 1e6;
  }

 private:
  std::array<uint64_t, 58 * 128> buckets_{};
  uint64_t total_ = 0;
};

uint64_t Mix(uint64_t x) {  // the finalizer of splitmix64
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
  x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
  return x ^ (x >> 31);
}

// Maps the numbers below `count` to each other one to one, in a pseudo-random order. A Feistel
// network permutes the numbers of as many bits, and is applied until the result is below `count`.
uint64_t Permute(uint64_t number, uint64_t count) {
  constexpr uint64_t kRounds = 4;
  const auto bits = static_cast<int>(std::bit_width(count - 1));
  const int low_bits = bits / 2;
  const uint64_t low_mask = (uint64_t{1} << low_bits) - 1;
  const uint64_t high_mask = (uint64_t{1} << (bits - low_bits)) - 1;
  do {
    uint64_t low = number & low_mask;
    uint64_t high = number >> low_bits;
    for (uint64_t round = 1; round <= kRounds; round += 2) {
      high ^= Mix(low + (round << 32)) & high_mask;
      low ^= Mix(high + ((round + 1) << 32)) & low_mask;
    }
    number = high << low_bits | low;
  } while (number >= count);
  return number;
}

// Which key is next.
class Keys {
 public:
  Keys()
      : count_(static_cast<uint64_t>(options["keys"])),
        in_order_(options["in-order"] != 0),
        shuffled_(options["shuffled"] != 0),
        zipf_(options["zipf"]),
        state_(static_cast<uint64_t>(options["seed"])) {
    if (zipf_ == 1) zipf_ = 0.9999;  // where the formula below has no value
    span_ = std::pow(static_cast<double>(count_ + 1), 1 - zipf_) - 1;
  }

  bool EachOnce() const { return in_order_ || shuffled_; }
  bool Done() const { return EachOnce() && next_ >= count_ - first_; }

  uint64_t Next() {
    if (shuffled_) return first_ + Permute(next_++ % (count_ - first_), count_ - first_);
    if (in_order_) return next_++ % count_;
    uint64_t random = Random();
    if (zipf_ == 0)
      return static_cast<uint64_t>((static_cast<unsigned __int128>(random) * count_) >> 64);
    // The inverse of the integral of x^-zipf from 1 to count + 1, at a random height.
    double height = static_cast<double>(random >> 11) * 0x1p-53;
    auto rank = static_cast<uint64_t>(std::pow(1 + height * span_, 1 / (1 - zipf_))) - 1;
    // Keys that are used often are no neighbours: a prime above `keys` scatters them one to one.
    return std::min(rank, count_ - 1) * 2'654'435'761 % count_;
  }

  uint64_t Number(char kind) {
    if (kind == 'n') return counter_++;
    if (kind == 'l') return counter_ - 1;
    if (kind == 'p') return counter_ - std::min(counter_, count_ + 1);
    if (kind == 'g') return Next() / kGroupMembers;
    return spread_ == 0 ? Next() : Permute(Next(), spread_);
  }

  uint64_t Random() { return Mix(state_ += 0x9e3779b97f4a7c15); }

  void FillJson(char* out, size_t size) { documents_.Write(out, size); }

  void FillRandom(char* out, size_t size) {
    for (; size >= sizeof(uint64_t); size -= sizeof(uint64_t), out += sizeof(uint64_t)) {
      const uint64_t word = Random();
      std::memcpy(out, &word, sizeof(word));
    }
    const uint64_t rest = Random();
    std::memcpy(out, &rest, size);
  }

 private:
  uint64_t count_;
  bool in_order_;
  bool shuffled_;
  double zipf_;
  double span_ = 0;
  uint64_t state_;
  uint64_t next_ = 0;
  uint64_t counter_ = static_cast<uint64_t>(options["start"]);
  uint64_t first_ = shuffled_ ? counter_ : 0;
  uint64_t spread_ = static_cast<uint64_t>(options["spread"]);
  JsonDocuments documents_{Mix(state_)};
};

// What a client sends at once, and where in it numbers stand.
struct Batch {
  struct Number {
    size_t offset;
    char kind;  // the first letter of its name
  };
  std::string bytes;
  std::vector<Number> numbers;
  bool has_tag = false;
  size_t value_bytes = static_cast<size_t>(options["size"]);

  void Append(const std::vector<std::string_view>& command, Keys& keys) {
    bytes += "*" + std::to_string(command.size()) + "\r\n";
    for (std::string_view argument : command) {
      std::string text;
      std::vector<Number> found;
      while (!argument.empty()) {
        if (argument.starts_with("{key}") || argument.starts_with("{group}") ||
            argument.starts_with("{next}") || argument.starts_with("{last}") ||
            argument.starts_with("{past}")) {
          found.push_back({text.size(), argument[1]});
          text.append(kDigits, '0');
        } else if (argument.starts_with("{tag}")) {
          found.push_back({text.size() + 1, 't'});
          text += '{' + std::string(kDigits, '0') + '}';
          has_tag = true;
        } else if (argument.starts_with("{random}")) {
          found.push_back({text.size(), 'r'});
          text.append(value_bytes, '0');
        } else if (argument.starts_with("{json}")) {
          if (value_bytes < JsonDocuments::kMinBytes) Fail("the size is too small for {json}");
          found.push_back({text.size(), 'j'});
          text.append(value_bytes, '0');
        } else if (argument.starts_with("{value}")) {
          for (int i = 0; i < options["size"]; ++i)
            text += static_cast<char>('a' + keys.Random() % 26);
        } else {
          text += argument[0];
          argument.remove_prefix(1);
          continue;
        }
        argument.remove_prefix(argument.find('}') + 1);
      }
      bytes += "$" + std::to_string(text.size()) + "\r\n";
      for (Number number : found) numbers.push_back({bytes.size() + number.offset, number.kind});
      bytes += text + "\r\n";
    }
  }

  void DrawNumbers(Keys& keys, size_t tag) {
    for (Number number : numbers) {
      if (number.kind == 'r') {
        keys.FillRandom(&bytes[number.offset], value_bytes);
        continue;
      }
      if (number.kind == 'j') {
        keys.FillJson(&bytes[number.offset], value_bytes);
        continue;
      }
      uint64_t key = number.kind == 't' ? tag : keys.Number(number.kind);
      for (int i = kDigits - 1; i >= 0; --i, key /= 10)
        bytes[number.offset + i] = static_cast<char>('0' + key % 10);
    }
  }
};

// As many batches as there are commands: after these the commands fall on the same places again.
std::vector<Batch> WriteBatches(char** words, char** end, Keys& keys) {
  std::vector<std::vector<std::string_view>> commands(1);
  for (; words != end; ++words) {
    if (std::string_view(*words) == ",") {
      commands.emplace_back();
    } else {
      commands.back().emplace_back(*words);
    }
  }
  std::vector<Batch> batches(commands.size());
  size_t next = 0;
  for (Batch& batch : batches) {
    for (int i = 0; i < options["depth"]; ++i)
      batch.Append(commands[next++ % commands.size()], keys);
  }
  return batches;
}

struct Client {
  int fd = -1;
  std::map<int, int> connections;  // by port
  size_t tag = 0;
  std::string requests;  // kept if they have a tag
  bool moved = false;
  int waiting = 0;     // replies to come
  int64_t due_ns = 0;  // when their requests were to be sent
  std::string unsent;  // what the socket did not take at once
  // Where the reply that comes just now stands.
  std::string line;       // its beginning, without the end of the line
  size_t bulk_bytes = 0;  // to come of a bulk string, its line end included
  int64_t parts = 1;      // to come, this one included; more than one in arrays
};

class Load {
 public:
  Load(std::vector<Batch> batches, Keys keys) : batches_(std::move(batches)), keys_(keys) {
    clients_.resize(static_cast<size_t>(options["clients"]));
    for (Client& client : clients_) Connect(client, first_port_);
    if (rate_ == 0) return;
    if (requests_ == 0) requests_ = static_cast<size_t>(std::ceil(rate_ * options["seconds"]));
    // Setting the timer again clears it, so it is never read.
    epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.ptr = nullptr}};
    if (epoll_ctl(epoll_, EPOLL_CTL_ADD, timer_, &event) != 0) Fail("epoll_ctl");
  }

  void Run() {
    int64_t start_ns = NowNs();
    int64_t end_ns = keys_.EachOnce() || requests_ != 0
                         ? INT64_MAX
                         : start_ns + static_cast<int64_t>(options["seconds"] * 1e9);
    if (interval_ns_ > 0) interval_end_ns_ = start_ns + interval_ns_;
    for (Client& client : clients_) OnFree(client);
    if (rate_ != 0) SendDue(start_ns);
    std::array<epoll_event, 256> events;
    int64_t now_ns = start_ns;
    while ((busy_ > 0 || HasMore()) && now_ns < end_ns) {
      int count = epoll_wait(epoll_, events.data(), events.size(), silence_ms_);
      if (count <= 0) Fail("the server does not answer");
      for (int i = 0; i < count; ++i) {
        if (events[i].data.ptr == nullptr) continue;  // the timer
        auto& client = *static_cast<Client*>(events[i].data.ptr);
        if (events[i].events & EPOLLOUT) SendRest(client);
        if (events[i].events & ~EPOLLOUT) now_ns = Receive(client);
      }
      if (rate_ != 0) SendDue(start_ns);
    }
    std::printf("{\"seconds\": %.6f, \"replies\": %llu, \"nulls\": %llu, ",
                static_cast<double>(now_ns - start_ns) / 1e9,
                static_cast<unsigned long long>(latencies_.total()),
                static_cast<unsigned long long>(nulls_));
    std::printf("\"p50_ms\": %.4f, \"p99_ms\": %.4f, \"p999_ms\": %.4f, \"max_ms\": %.4f}\n",
                latencies_.PercentileMs(50), latencies_.PercentileMs(99),
                latencies_.PercentileMs(99.9), latencies_.PercentileMs(100));
  }

 private:
  // An interval that falls within a stall gets its line too, with no replies.
  void PrintIntervals(int64_t now_ns) {
    for (; interval_end_ns_ <= now_ns; interval_end_ns_ += interval_ns_) {
      std::printf("{\"interval_replies\": %llu, \"p999_ms\": %.4f}\n",
                  static_cast<unsigned long long>(interval_latencies_.total()),
                  interval_latencies_.PercentileMs(99.9));
      std::fflush(stdout);
      interval_latencies_ = {};
    }
  }

  void Connect(Client& client, int port) {
    if (const auto open = client.connections.find(port); open != client.connections.end()) {
      client.fd = open->second;
      return;
    }
    client.fd = client.connections[port] = socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<uint16_t>(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (connect(client.fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) != 0) {
      Fail(std::string("connect: ") + std::strerror(errno));
    }
    int on = 1;
    setsockopt(client.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    Watch(client, EPOLL_CTL_ADD, EPOLLIN);
  }

  void Watch(Client& client, int operation, uint32_t events) {
    epoll_event event{.events = events, .data = {.ptr = &client}};
    if (epoll_ctl(epoll_, operation, client.fd, &event) != 0) Fail("epoll_ctl");
  }

  bool HasMore() const {
    return !keys_.Done() && (requests_ == 0 || next_batch_ * depth_ < requests_);
  }

  void OnFree(Client& client) {
    if (rate_ != 0) {
      free_.push_back(&client);
    } else if (HasMore()) {
      SendBatch(client, NowNs());
    }
  }

  // Sends the requests that are due, and sets the timer for the next ones.
  void SendDue(int64_t start_ns) {
    for (; !free_.empty() && HasMore(); free_.pop_front()) {
      const double due_s = static_cast<double>(next_batch_ * depth_) / rate_;
      const int64_t due_ns = start_ns + static_cast<int64_t>(due_s * 1e9);
      if (due_ns > NowNs()) return SetTimer(due_ns);
      SendBatch(*free_.front(), due_ns);
    }
  }

  void SetTimer(int64_t at_ns) {
    if (std::exchange(timer_ns_, at_ns) == at_ns) return;
    const itimerspec time{{}, {at_ns / 1'000'000'000, at_ns % 1'000'000'000}};
    if (timerfd_settime(timer_, TFD_TIMER_ABSTIME, &time, nullptr) != 0) Fail("timerfd_settime");
  }

  void SendBatch(Client& client, int64_t due_ns) {
    Batch& batch = batches_[next_batch_++ % batches_.size()];
    if (batch.has_tag) client.tag = keys_.Random() % ports_.size();
    batch.DrawNumbers(keys_, client.tag);
    if (batch.has_tag) client.requests = batch.bytes;
    ++busy_;
    client.due_ns = due_ns;
    SendRequests(client, batch.bytes);
  }

  void SendRequests(Client& client, const std::string& bytes) {
    if (!client.requests.empty()) Connect(client, ports_[client.tag]);
    client.waiting = static_cast<int>(depth_);
    size_t sent = Send(client, bytes);
    if (sent < bytes.size()) {
      client.unsent = bytes.substr(sent);
      Watch(client, EPOLL_CTL_MOD, EPOLLIN | EPOLLOUT);
    }
  }

  void SendRest(Client& client) {
    client.unsent.erase(0, Send(client, client.unsent));
    if (client.unsent.empty()) Watch(client, EPOLL_CTL_MOD, EPOLLIN);
  }

  size_t Send(Client& client, std::string_view bytes) {
    ssize_t sent = send(client.fd, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0 && errno != EAGAIN) Fail(std::string("send: ") + std::strerror(errno));
    return sent < 0 ? 0 : static_cast<size_t>(sent);
  }

  // Returns the time at which the bytes were there.
  int64_t Receive(Client& client) {
    ssize_t got = recv(client.fd, read_.data(), read_.size(), MSG_DONTWAIT);
    if (got <= 0) Fail("the server has closed a connection");
    int64_t now_ns = NowNs();
    int replies = CountReplies(client, {read_.data(), static_cast<size_t>(got)});
    if (replies > client.waiting) Fail("there are more replies than requests");
    PrintIntervals(now_ns);
    if (!client.moved) {
      const auto latency_ns = static_cast<uint64_t>(now_ns - client.due_ns);
      latencies_.Add(latency_ns, static_cast<uint64_t>(replies));
      if (interval_ns_ > 0) interval_latencies_.Add(latency_ns, static_cast<uint64_t>(replies));
    }
    client.waiting -= replies;
    if (client.waiting > 0 || replies == 0) return now_ns;
    if (std::exchange(client.moved, false)) {
      SendRequests(client, client.requests);
    } else {
      --busy_;
      OnFree(client);
    }
    return now_ns;
  }

  // How many replies end in these bytes.
  int CountReplies(Client& client, std::string_view bytes) {
    int replies = 0;
    while (!bytes.empty()) {
      if (client.bulk_bytes > 0) {
        size_t part = std::min(client.bulk_bytes, bytes.size());
        bytes.remove_prefix(part);
        client.bulk_bytes -= part;
        if (client.bulk_bytes > 0) break;
      } else {
        size_t end = bytes.find('\n');
        client.line += bytes.substr(0, end);
        if (end == std::string_view::npos) break;
        bytes.remove_prefix(end + 1);
        ReadLine(client);
        client.line.clear();
        if (client.bulk_bytes > 0) continue;
      }
      if (--client.parts == 0) {
        client.parts = 1;
        ++replies;
      }
    }
    return replies;
  }

  void ReadLine(Client& client) {
    char type = client.line[0];
    if (client.line.starts_with("-MOVED ") && !client.requests.empty()) {
      ports_[client.tag] = std::atoi(client.line.c_str() + client.line.rfind(':') + 1);
      client.moved = true;
      return;
    }
    if (type == '-') Fail("the server answers " + client.line);
    if (type != '$' && type != '*') return;
    int64_t length = std::atoll(client.line.c_str() + 1);
    if (length < 0) {
      ++nulls_;
    } else if (type == '$') {
      client.bulk_bytes = static_cast<size_t>(length) + 2;
    } else {
      client.parts += length;
    }
  }

  std::vector<Batch> batches_;
  Keys keys_;
  size_t depth_ = static_cast<size_t>(options["depth"]);
  size_t requests_ = static_cast<size_t>(options["requests"]);
  double rate_ = options["rate"];
  int first_port_ = static_cast<int>(options["port"]);
  std::vector<int> ports_ = std::vector<int>(static_cast<size_t>(options["tags"]), first_port_);
  size_t next_batch_ = 0;
  int epoll_ = epoll_create1(0);
  int timer_ = timerfd_create(CLOCK_MONOTONIC, 0);
  int64_t timer_ns_ = 0;
  std::vector<Client> clients_;
  std::deque<Client*> free_;  // only with a rate
  int busy_ = 0;              // clients that wait for replies
  std::vector<char> read_ = std::vector<char>(kReadBytes);
  int silence_ms_ = static_cast<int>(options["silence"] * 1000);
  int64_t interval_ns_ = static_cast<int64_t>(options["interval"] * 1e9);
  int64_t interval_end_ns_ = INT64_MAX;
  Histogram interval_latencies_;
  Histogram latencies_;
  uint64_t nulls_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  char** word = argv + 1;
  char** end = argv + argc;
  for (; end - word >= 2 && std::string_view(*word).starts_with("--"); word += 2) {
    auto option = options.find(std::string_view(*word).substr(2));
    if (option == options.end()) Fail(std::string("unknown option ") + *word);
    option->second = std::atof(word[1]);
  }
  if (word == end) Fail("usage: load [--option number] ... COMMAND [, COMMAND] ...");
  for (const char* name : {"clients", "depth", "keys", "tags"}) {
    if (options[name] < 1) Fail(std::string("too few ") + name);
  }
  if (options["rate"] < 0) Fail("the rate is negative");
  if (options["shuffled"] != 0 && options["start"] >= options["keys"]) {
    Fail("start must be below keys");
  }
  if (options["spread"] != 0 && options["spread"] < options["keys"]) {
    Fail("spread must be at least keys");
  }
  Keys keys;
  std::vector<Batch> batches = WriteBatches(word, end, keys);
  Load(std::move(batches), keys).Run();
}

#include "tests/cluster/retrying_client.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <optional>
#include <thread>

#include "tests/cluster/clients.h"

namespace metastore::cluster_test {

struct RetryingClient::Connection {
  explicit Connection(int port) : fd(ConnectRaw(port)), lost(fd < 0) {}
  ~Connection() {
    if (fd >= 0) ::close(fd);
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  const int fd;
  bool lost;
  bool pipeline_refused = false;
  std::string input;
  // For each unanswered command, its index in attempts_, or nothing for a read.
  std::deque<std::optional<size_t>> unanswered;
};

RetryingClient::RetryingClient(Options options, const std::atomic<const char*>* event)
    : options_(std::move(options)),
      event_(event),
      random_(options_.seed),
      node_(random_.Uniform(options_.ports.size())),
      pool_(options_.ports.size()) {}

RetryingClient::~RetryingClient() = default;

void RetryingClient::Run(const std::atomic<bool>& stop) {
  std::vector<std::string> writes;
  for (int64_t count = 0; !stop;) {
    if (writes.empty()) {
      writes.resize(random_.OneIn(4) ? 3 : 1);
      for (std::string& write : writes) write = options_.name + "." + std::to_string(count++);
    }
    writes = Try(writes);
    // Moving without a failure brings new attempts to a faulty node throughout its fault.
    if (!writes.empty() || random_.OneIn(20)) MoveToAnotherNode();
    std::erase_if(abandoned_, [this](const auto& old) { return Receive(old.get(), NowMs()); });
    std::this_thread::sleep_for(Millis(random_.Uniform(20)));
  }
}

std::vector<std::string> RetryingClient::Try(const std::vector<std::string>& writes) {
  std::unique_ptr<Connection>& connection = pool_[node_];
  if (!connection || connection->lost) {
    connection = std::make_unique<Connection>(options_.ports[node_]);
    if (connection->lost) return writes;
  }
  const size_t first = attempts_.size();
  Send(writes, connection.get());
  if (!Receive(connection.get(), NowMs() + options_.timeout.count())) {
    if (!options_.closes) abandoned_.push_back(std::move(connection));
    connection = nullptr;
  }
  std::vector<std::string> retries;
  for (size_t i = first; i < attempts_.size(); ++i) {
    Attempt& attempt = attempts_[i];
    attempt.event = event_->load();
    // Libraries pass UNKNOWNOUTCOME to the application instead of retrying.
    if (attempt.reply_ms == 0 || attempt.outcome == Attempt::Outcome::kRefused) {
      retries.push_back(attempt.write);
    }
  }
  return retries;
}

void RetryingClient::Send(const std::vector<std::string>& writes, Connection* connection) {
  const size_t first = attempts_.size();
  std::string pipeline;
  for (const std::string& write : writes) {
    if (random_.OneIn(3)) {
      pipeline += Encode({"LLEN", kListKey});
      connection->unanswered.emplace_back();
    }
    const std::string id =
        write + "#" + std::to_string(attempts_.size()) + "@node" + std::to_string(node_ + 1);
    pipeline += Encode({"RPUSH", kListKey, id});
    connection->unanswered.emplace_back(attempts_.size());
    attempts_.push_back({id, write, "", NowMs()});
  }
  connection->pipeline_refused = false;
  // One segment, so that the node has received the whole pipeline when it refuses a part of it.
  connection->lost = ::send(connection->fd, pipeline.data(), pipeline.size(), MSG_NOSIGNAL) !=
                     std::ssize(pipeline);
  for (size_t i = first; i < attempts_.size(); ++i) attempts_[i].send_end_ms = NowMs();
}

bool RetryingClient::Receive(Connection* connection, int64_t deadline_ms) {
  while (!connection->lost && !connection->unanswered.empty()) {
    // Every reply is an integer or an error, and so a single line.
    if (const size_t end = connection->input.find("\r\n"); end != std::string::npos) {
      RecordReply(connection->input.substr(0, end), connection);
      connection->input.erase(0, end + 2);
      continue;
    }
    pollfd readable = {connection->fd, POLLIN, 0};
    const int wait_ms = static_cast<int>(std::max<int64_t>(deadline_ms - NowMs(), 0));
    if (::poll(&readable, 1, wait_ms) <= 0) return false;
    char buffer[1024];
    const ssize_t size = ::read(connection->fd, buffer, sizeof buffer);
    connection->lost = size <= 0;
    if (size > 0) connection->input.append(buffer, static_cast<size_t>(size));
  }
  return true;
}

void RetryingClient::RecordReply(const std::string& reply, Connection* connection) {
  const bool succeeded = reply.starts_with(':');
  if (reply.starts_with("-CLUSTERDOWN")) {
    connection->pipeline_refused = true;
    for (const std::optional<size_t>& index : connection->unanswered) {
      if (index) attempts_[*index].outcome = Attempt::Outcome::kRefused;
    }
  } else if (!succeeded && !reply.starts_with("-UNKNOWNOUTCOME") && unexpected_reply_.empty()) {
    unexpected_reply_ = reply;
  }
  if (const std::optional<size_t> index = connection->unanswered.front()) {
    Attempt& attempt = attempts_[*index];
    attempt.reply_ms = NowMs();
    if (succeeded && !connection->pipeline_refused)
      attempt.outcome = Attempt::Outcome::kAcknowledged;
  }
  connection->unanswered.pop_front();
}

void RetryingClient::MoveToAnotherNode() {
  // A pool also holds idle connections that have never sent a write.
  if (random_.OneIn(4)) pool_[node_] = std::make_unique<Connection>(options_.ports[node_]);
  node_ = (node_ + 1 + random_.Uniform(pool_.size() - 1)) % pool_.size();
}

}  // namespace metastore::cluster_test

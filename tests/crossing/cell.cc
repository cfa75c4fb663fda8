#include "tests/crossing/cell.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "base/log.h"

namespace metastore::crossing {
namespace {

constexpr int64_t kClientTimeoutNs = 600 * kMs;
constexpr int64_t kLateNs = 2 * kSecond;
constexpr int kReadKeys = 8;

bool Contains(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

// EXEC has its commands' errors inside its reply.
bool IsRefusal(std::string_view reply) {
  return std::ranges::any_of(
      std::array{"-CLUSTERDOWN ", "was not applied", "nothing was run", "-LOADING ", "-TRYAGAIN ",
                 "-MOVED ", "-NOPERM ", "-NOAUTH ", "-OOM ", "-UNBLOCKED ", "-EXECABORT "},
      [reply](const char* prefix) { return Contains(reply, prefix); });
}

std::string Shorten(const std::string& reply) {
  std::string line = reply.substr(0, 100);
  std::ranges::replace_if(
      line, [](char each) { return each == '\r' || each == '\n'; }, ' ');
  return line;
}

}  // namespace

Cell::Cell(const Column& column, Variant variant)
    : cluster(variant.leads),
      client(&cluster, variant.http_delay_ns.has_value()),
      column_(column),
      variant_(variant) {
  if ((column.traits & Column::kSharded) != 0) cluster.BecomeShard();
  Line values = "MSET";
  for (int i = 0; i < kReadKeys; ++i) values += fmt::format(" {{a}}r{0} value{0}", i);
  cluster.WriteNow(values);
  admin.Ask("ACL SETUSER app on >secret ~* &* +@all");
  if (variant.http_delay_ns) return;
  client.Ask(fmt::format("HELLO {} AUTH app secret", variant.protocol));
  client_id_ = std::stoull(client.Ask("CLIENT ID").substr(1));
}

Command Cell::Write() {
  const int64_t amount = 1000 + next_number_++;
  const std::string key = fmt::format("{{a}}w{}", amount);
  return {fmt::format("INCRBY {} {}", key, amount),
          {fmt::format(":{}\r", amount)},
          "GET " + key,
          amount};
}

Command Cell::Read() {
  const int64_t number = next_number_++ % kReadKeys;
  return {fmt::format("GET {{a}}r{}", number), {fmt::format("value{}", number)}};
}

std::vector<Command> Cell::Behind() {
  return {Read(), Write(), {"ECHO behind", {"behind"}}, Write()};
}

void Cell::ChangeLimits(const std::function<void(server::Settings&)>& change) {
  cluster.front().server().config().Change([&change](server::Settings* written) {
    written->relative_sizes.erase("maxmemory-clients");
    change(*written);
  });
}

void Cell::Send(const std::vector<Command>& commands) {
  std::vector<Line> lines;
  for (const Command& command : commands) {
    if (client.CanSend(command.line)) lines.push_back(sent_.emplace_back(command).line);
  }
  client.Send(lines);
  if (received_ == 0 || !interrupted_ns_) received_ = sent_.size();
}

void Cell::Pipeline(const std::vector<Command>& commands, Condition reached) {
  std::vector<Command> all = {Write(), Read()};
  std::ranges::copy(commands, std::back_inserter(all));
  std::ranges::copy(Behind(), std::back_inserter(all));
  Cross(all, /*is_alone=*/false, std::move(reached));
}

void Cell::Alone(const std::vector<Command>& commands, Condition reached) {
  Alone([] {}, commands, std::move(reached));
}

void Cell::Alone(const std::function<void()>& just_before, const std::vector<Command>& commands,
                 Condition reached) {
  Send({Write(), Read()});
  CHECK(cluster.RunUntil([this] { return client.Receive(), !is_waiting(); }));
  pipeline_begins_ = sent_.size();
  received_ = 0;
  just_before();
  Cross(commands, /*is_alone=*/true, std::move(reached));
}

void Cell::Observe(const Condition& reached) {
  if (has_reached_) return;
  if (variant_.http_delay_ns) {
    const net::HttpServer* const http = cluster.front().loop().http();
    if (http == nullptr) return;
    // A request's session ends with its answer, which can come in the turn that reaches the state.
    const server::Session ended(0, server::SessionKind::kHttp, 0);
    has_reached_ = reached(ended) ||
                   std::ranges::any_of(http->Sessions(),
                                       [&](const auto* session) { return reached(*session); });
    return;
  }
  cluster.front().server().clients().Visit(
      client_id_,
      [&](server::Session* session, auto* /*waker*/) { has_reached_ = reached(*session); });
}

void Cell::Cross(const std::vector<Command>& commands, bool is_alone, Condition reached) {
  Front& front = cluster.front();
  front.routes.clear();
  front.in_turn = [this, reached = std::move(reached)] { Observe(reached); };
  front.after_turn = [this] { client.Receive(); };
  if (variant_.is_early) Interrupt();
  Send(commands);
  // A state that needs a follower, for example, is never reached on the leader.
  cluster.RunUntil([this] { return has_reached_ || !is_waiting(); },
                   variant_.http_delay_ns.value_or(is_alone ? 20 * kMs : kSecond));
  if (variant_.http_delay_ns) client_id_ = front.server().clients().NextId() - 1;
  front.in_turn = [] {};
  if (is_alone && is_waiting()) Send(Behind());
  if (!variant_.is_early) Interrupt();
}

void Cell::Interrupt() {
  interrupted_ns_ = cluster.now_ns();
  column_.begin(*this);
  After(kClientTimeoutNs, [this] { GiveUp(); });
}

void Cell::GiveUp() {
  has_given_up_ = variant_.gives_up && is_waiting();
  if (has_given_up_) client.Close();
  if (client.is_open() && (column_.traits & Column::kAway) == 0) return;
  awaits_bound_ = true;
  cluster.Write("SET {a}elsewhere 1", [this] {
    After(kLateNs, [this] {
      runs_at_bound_ = CountRuns();
      awaits_bound_ = false;
    });
  });
}

std::vector<int64_t> Cell::CountRuns() {
  std::vector<int64_t> runs;
  for (const Command& command : sent_) {
    runs.push_back(command.probe.empty() ? 0 : cluster.Read(command.probe) / command.unit);
  }
  return runs;
}

std::vector<std::string> Cell::Run(const Row& row) {
  row.play(*this);
  const int64_t end_ns =
      *interrupted_ns_ + std::max(column_.lasts_ns + kSecond, kSecond + 200 * kMs);
  const bool has_ended = cluster.RunUntil([&] {
    return cluster.now_ns() >= end_ns && !is_waiting() && !awaits_bound_ && !cluster.has_writes();
  });
  if (!has_ended) Fail(client.replies().size(), "is never answered");
  for (const std::string& reply : client.replies()) log::info("reply {}", Shorten(reply));
  const std::vector<int64_t> runs = CountRuns();
  CheckReplies(runs);
  CheckRepeats(runs);
  for (size_t i = 0; runs_at_bound_ && i < runs_at_bound_->size(); ++i) {
    if (runs[i] != (*runs_at_bound_)[i]) Fail(i, "runs late");
  }
  return faults_;
}

void Cell::CheckReplies(const std::vector<int64_t>& runs) {
  const std::vector<std::string>& replies = client.replies();
  const bool is_harmless = (column_.traits & Column::kHarmless) != 0;
  if (replies.size() > sent_.size()) Fail(sent_.size(), "gets a reply");
  if (is_harmless && !client.is_open() && !has_given_up_) Fail(replies.size(), "is cut off");
  for (size_t i = 0; i < sent_.size(); ++i) {
    if (runs[i] > 1) Fail(i, "runs twice");
    if (i >= replies.size()) continue;
    const std::vector<std::string>& expected = sent_[i].replies;
    const auto found = std::ranges::find_if(expected, std::bind_front(Contains, replies[i]));
    const bool is_unknown = replies[i].starts_with("-UNKNOWNOUTCOME ") && !IsRefusal(replies[i]);
    // Only a row that moves the slot redirects.
    const bool is_redirect = replies[i].starts_with("-MOVED ");
    if (found == expected.end() && !is_unknown && !IsRefusal(replies[i])) {
      Fail(i, "gets another command's reply");
    } else if (found == expected.end() && is_harmless && !is_redirect) {
      Fail(i, "fails");
    } else if (!sent_[i].probe.empty() && !is_unknown &&
               (found == expected.begin()) != (runs[i] > 0)) {
      Fail(i, runs[i] > 0 ? "is refused, and runs" : "succeeds, and does not run");
    }
  }
}

// Libraries send the whole pipeline again after a closed connection or LOADING, and go-redis also
// after CLUSTERDOWN or TRYAGAIN for its first command.
void Cell::CheckRepeats(const std::vector<int64_t>& runs) {
  // Over HTTP, they repeat only a request that has got no response.
  if (variant_.http_delay_ns) {
    pipeline_begins_ = client.replies().size();
    received_ = sent_.size();
  }
  const auto has_run = [](int64_t count) { return count > 0; };
  if (std::ranges::none_of(std::span(runs).subspan(pipeline_begins_), has_run)) return;
  const std::vector<std::string>& replies = client.replies();
  if (replies.size() < received_ && !client.is_open() && !has_given_up_ &&
      (column_.traits & Column::kCutsOff) == 0) {
    Fail(replies.size(), "gets no reply, although its pipeline has taken effect");
  }
  for (size_t i = pipeline_begins_; i < std::min(replies.size(), received_); ++i) {
    const bool is_retried =
        replies[i].starts_with("-CLUSTERDOWN ") || replies[i].starts_with("-TRYAGAIN ");
    if (replies[i].starts_with("-LOADING ") || (is_retried && i == pipeline_begins_)) {
      Fail(i, "makes libraries repeat a pipeline that has taken effect");
    }
  }
}

void Cell::Fail(size_t command, std::string_view what) {
  const std::vector<std::string>& replies = client.replies();
  const std::string reply = command < replies.size() ? Shorten(replies[command]) : "no reply";
  faults_.push_back(fmt::format("command {} ({}) {}: {}", command,
                                command < sent_.size() ? sent_[command].line : "none", what,
                                reply));
}

}  // namespace metastore::crossing

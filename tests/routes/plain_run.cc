#include "tests/routes/plain_run.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "base/parse.h"
#include "machine/prefix.h"
#include "machine/settings_item.h"
#include "replica/jobs/all_jobs.h"

namespace metastore::routes {
namespace {

constexpr int64_t kStartMs = 1'000'000'000'000;
constexpr uint64_t kCommandMemoryBytes = 8 << 20;
constexpr uint64_t kReadPoolBytes = 2 << 20;

const PlainRun* current_run = nullptr;

// Shows both from shortly before their first difference.
std::string Contrast(std::string_view plain, std::string_view route) {
  constexpr size_t kContextBytes = 40;
  const auto same = static_cast<size_t>(std::ranges::mismatch(plain, route).in1 - plain.begin());
  const size_t from = same - std::min(same, kContextBytes);
  return "\nplain: " + Show(plain.substr(from)) + "\nroute: " + Show(route.substr(from));
}

// The first action of each kind, out of 256.
enum Action : uint8_t {
  kCommand = 0,
  kUnderCondition = 116,
  kCommandInSameEntry = 128,
  kRepeat = 176,
  kTransaction = 194,
  kUnderOnce = 204,
  kPassTime = 214,
  kRunJobs = 232,
  kSwitchClient = 240,
  kChangeSetting = 247,
};

}  // namespace

PlainRun::PlainRun(std::string_view input, Shape shape)
    : shape_(std::move(shape)),
      random_(XXH3_64bits(input.data(), input.size())),
      node_(shape_.storage),
      generator_([this](const Words& read) {
        return Parse(RunRead(*node_.NewView(), {client_.db, 2, {}}, *Call::Of(read), &scripting_));
      }),
      entry_{kStartMs, kCommandMemoryBytes, {}} {
  current_run = this;
  MemoryBudget::SetReadPoolBytes(kReadPoolBytes);
  EndEntry();
  input = input.substr(std::min(input.size(), kSetupBytes), kMaxSteps * kStepBytes);
  for (; input.size() >= kStepBytes; input.remove_prefix(kStepBytes)) {
    Take(Choices(input.substr(0, kStepBytes)));
  }
  EndTransaction();
  EndEntry();
  const std::string damage = node_.Damage();
  Expect(damage.empty(), "check is clean", damage);
}

PlainRun::PlainRun(const std::vector<std::string>& lines, uint64_t seed) : PlainRun("", Shape()) {
  random_ = Random(seed);
  for (const std::string& line : lines) {
    Words words;
    CHECK(SplitWords(line, &words));
    if (int64_t ms = 0; ParseInt64(line, &ms)) {
      entry_.now_ms += ms;
    } else {
      Add(Request::Command(client_, Call::Of(std::move(words)).value()));
    }
    EndEntry();
  }
}

PlainRun::~PlainRun() { current_run = nullptr; }

void PlainRun::Take(Choices choices) {
  const uint8_t action = choices.action();
  if (action < kPassTime) {
    const bool repeats = action >= kRepeat && action < kTransaction && !history_.empty();
    const size_t back = repeats && choices.OneIn(3) ? choices.Below(history_.size()) : 0;
    Words words = repeats ? history_[history_.size() - 1 - back].words
                          : generator_.Next(choices, entry_.now_ms);
    if (action >= kUnderCondition && action < kCommandInSameEntry) generator_.AddCondition(&words);
    if (action >= kUnderOnce) words.insert(words.begin(), {"once", "t" + std::to_string(action)});
    if (action >= kTransaction && action < kUnderOnce) to_queue_ += 1 + action % 5;
    const std::optional<Call> call = Call::Of(std::move(words));
    if (call) AddCall(*call, action >= kCommandInSameEntry && action < kRepeat);
    return;
  }
  EndTransaction();
  if (!entry_.requests.empty()) EndEntry();
  if (action < kRunJobs) {
    entry_.now_ms += choices.Among(std::array{1, 10, 60, 1000, 2500, 101'000, 1'000'000});
    EndEntry();
  } else if (action < kSwitchClient) {
    RunJobs();
  } else if (action < kChangeSetting) {
    client_ = {choices.OneIn(3) ? 1 : 0, choices.OneIn(2) ? 3 : 2,
               choices.OneIn(6) ? std::optional<std::string>("alice") : std::nullopt};
  } else {
    ChangeSetting(choices);
  }
}

void PlainRun::AddCall(const Call& call, bool joins_entry) {
  history_.push_back(call);
  if (queued_.empty() && !entry_.requests.empty() && !(joins_entry && shape_.shares_entries)) {
    EndEntry();
  }
  const bool is_guard = replica::IsGuard(*call.spec, call.args());
  const bool may_queue = (call.spec->flags & commands::kNoMulti) == 0;
  if (is_guard && to_queue_ == 0) to_queue_ = 3;
  if (to_queue_ == 0 || !may_queue) return Add(Request::Command(client_, call));
  queued_.push_back(call);
  if (--to_queue_ == 0) EndTransaction();
}

void PlainRun::EndTransaction() {
  if (!queued_.empty()) Add(Request::Transaction(client_, std::exchange(queued_, {})));
  to_queue_ = 0;
}

void PlainRun::Add(Request request) {
  if (entry_.requests.empty() && !shape_.opening.empty() && !request.calls.empty()) {
    entry_.requests.push_back(Request::Command({}, *Call::Of(shape_.opening)));
  }
  request.low_disk = shape_.has_limits && !request.calls.empty() && random_.OneIn(8);
  entry_.requests.push_back(std::move(request));
}

void PlainRun::EndEntry() {
  Step& step = steps_.emplace_back(Step{entry_, {}});
  entry_.requests.clear();
  for (replica::BatchReply& reply : node_.Apply(step.entry)) {
    step.replies.push_back(std::move(reply.bytes));
  }
  step.digest = node_.digest();
  for (size_t i = 0; i < step.replies.size(); ++i) {
    if (!step.entry.requests[i].calls.empty()) Parse(step.replies[i]);
  }
}

void PlainRun::ChangeSetting(Choices& choices) {
  static const std::array<engine::SettingValues, 11> settings = {{
      {{"change-stream", std::string(kChangeStream)}, {"key-index", "yes"}},
      {{"change-stream", std::string(kChangeStream)}, {"change-stream-values", "yes"}},
      {{"change-stream", ""}, {"key-index", "no"}},
      {{"change-stream-maxlen", "2"}, {"key-index", "yes"}},
      {{"module-rules", "0.3.0"}, {"key-index", "yes"}},
      {{"search-default-dialect", "3"}, {"stream-idmp-maxsize", "1"}},
      // The rest are limits.
      {{"maxmemory", "300"}, {"maxmemory-policy", "noeviction"}},
      {{"maxmemory", "3000"}, {"maxmemory-policy", "allkeys-lru"}},
      {{"maxmemory", "0"}},
      {{"once-max-bytes", "200"}},
      {},
  }};
  constexpr size_t kWithoutLimits = 6;
  const engine::SettingValues& values =
      settings[choices.Below(shape_.has_limits ? settings.size() : kWithoutLimits)];
  if (values.empty()) {
    entry_.command_memory_bytes = kCommandMemoryBytes >> choices.Below(13);
  } else {
    Add(Request::Items(fmt::format("set {} {}", values.begin()->first, values.begin()->second),
                       SettingsBatch(replica::SettingsAction::kSet, 1, values), 1));
  }
  EndEntry();
}

void PlainRun::RunJobs() {
  namespace jobs = replica::jobs;
  const jobs::Conditions conditions{.now_ns = 1'000'000 * (entry_.now_ms - kStartMs + 1),
                                    .expiry_clock_ms = entry_.now_ms,
                                    .logged_ms = entry_.now_ms,
                                    .applied = steps_.size(),
                                    .may_propose = true};
  for (const auto& job : jobs::MakeAllJobs(
           {.engine = &node_.engine(), .interest = &node_.interest(), .follows_commits = false})) {
    if (job->traits().is_local) continue;
    const std::unique_ptr<engine::View> view = node_.NewView();
    if (job->Measure({conditions, *view}).size == 0) continue;
    replica::BatchBuilder items = job->Plan({conditions, *view}, 1, false).items;
    const uint32_t count = items.count();
    if (count == 0) continue;
    Add(Request::Items(std::string(job->traits().name), items.Take(), count));
    EndEntry();
  }
}

void PlainRun::Print() const {
  for (size_t i = 0; i < steps_.size(); ++i) {
    const Step& step = steps_[i];
    fmt::print(stderr, "entry {} at {} ms, command-memory {}\n", i + 1,
               step.entry.now_ms - kStartMs, step.entry.command_memory_bytes);
    for (size_t n = 0; n < step.entry.requests.size(); ++n) {
      fmt::print(stderr, "  {}{} -> {}\n", step.entry.requests[n].ToString(),
                 step.entry.requests[n].low_disk ? " (low disk)" : "",
                 n < step.replies.size() ? Show(step.replies[n]) : "?");
    }
  }
  for (const std::string& note : notes_) fmt::print(stderr, "{}\n", note);
}

void PlainRun::Expect(bool holds, std::string_view rule, const std::string& detail) const {
  if (holds) return;
  Print();
  current_run = nullptr;
  fmt::print(stderr, "BROKEN RULE: {}\n{}\n", rule, detail);
  std::abort();
}

void PlainRun::ExpectReply(const Request& request, std::string_view oracle,
                           std::string_view other) const {
  if (oracle == other || DependsOnNode(request)) return;
  Expect(false, "the replies are equal", request.ToString() + Contrast(oracle, other));
}

void PlainRun::ExpectStep(const Step& step, const std::vector<replica::BatchReply>& replies,
                          uint64_t digest) const {
  CHECK_EQ(replies.size(), step.replies.size());
  for (size_t i = 0; i < replies.size(); ++i) {
    ExpectReply(step.entry.requests[i], step.replies[i], replies[i].bytes);
  }
  Expect(digest == step.digest, "the digests are equal",
         fmt::format("after entry {}", &step - steps_.data() + 1));
}

void PlainRun::ExpectState(Node& other, std::string_view except) {
  Rows plain = node_.AllRows();
  Rows route = other.AllRows();
  for (Rows* rows : {&plain, &route}) {
    std::erase_if(
        *rows, [&](const auto& row) { return !except.empty() && row.first.starts_with(except); });
  }
  const auto [left, right] = std::ranges::mismatch(plain, route);
  const auto show = [](const Rows& rows, Rows::const_iterator row) {
    return row == rows.end() ? "no row" : Show(row->first) + " = " + Show(row->second);
  };
  if (left != plain.end() || right != route.end()) {
    Expect(false, "the states are equal",
           "plain: " + show(plain, left) + "\nroute: " + show(route, right));
  }
}

void PlainRun::ExpectContents(std::string_view rule, Contents oracle, Contents other) const {
  for (const auto& [key, value] : other) oracle.try_emplace(key);
  for (const auto& [key, value] : oracle) {
    if (value == other[key]) continue;
    Expect(false, rule, key + Contrast(value, other[key]));
  }
}

bool DependsOnNode(const Request& request) {
  constexpr std::array<std::string_view, 8> kReads = {"randomkey",   "srandmember", "hrandfield",
                                                      "zrandmember", "idletime",    "freq",
                                                      "evalsha_ro",  "ft.info"};
  return std::ranges::any_of(request.calls, [&](const Call& call) {
    return call.is_read && std::ranges::any_of(call.words, [&](const std::string& word) {
             return std::ranges::count(kReads, word) > 0;
           });
  });
}

void PrintCurrentRun() {
  if (current_run != nullptr) std::exchange(current_run, nullptr)->Print();
}

}  // namespace metastore::routes

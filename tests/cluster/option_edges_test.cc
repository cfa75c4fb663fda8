// Tries every row of the option table at its edge values, at start and by CONFIG SET. A value is
// either refused with a message or leaves a node that serves and stops cleanly.
#include <gtest/gtest.h>

#include <atomic>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <thread>

#include "config/loader.h"
#include "config/option_values.h"
#include "config/options.h"
#include "tests/cluster/clients.h"
#include "tests/support/certificates.h"

namespace metastore::cluster_test {
namespace {

using server::OptionSpec;
using Flags = std::map<std::string, std::string>;

// Relative to the node's working directory. No text below is a valid host name.
constexpr char kSymlinkLoop[] = "./loop";

std::set<std::string> EdgeValues(const OptionSpec& option) {
  using enum server::OptionType;
  const server::AllowedValues& allowed = option.allowed;
  std::set<std::string> values = {""};
  switch (option.type) {
    case kMemoryOrShare:
      values.insert({"0%", "100%", "101%"});
      [[fallthrough]];
    case kInteger:
    case kMemory:
      values.insert({"0", std::to_string(allowed.min - 1), std::to_string(allowed.min),
                     std::to_string(allowed.max),
                     std::to_string(static_cast<uint64_t>(allowed.max) + 1)});
      break;
    case kBool:
      values.insert({"yes", "no"});
      break;
    case kChoice: {
      std::istringstream choices{std::string(allowed.choices)};
      for (std::string choice; choices >> choice;) values.insert(choice);
      break;
    }
    case kText:
    case kSwitch:
    case kList:
      values.insert({kSymlinkLoop, std::string(5000, 'x'), "./\"{}%s'\r\n#\xff"});
      break;
    case kOutputLimits:
      // A hard limit of one byte rightly closes a client whose reply waits, so it must not apply to
      // the class of this test's client.
      values.insert({"pubsub 1 1 0", "normal 0 1 9223372036854775807", "normal -1 0 0"});
      break;
    case kNotifyClasses:
      values.insert({"KEAmn", "?"});
      break;
  }
  values.erase(std::string(option.default_value));
  return values;
}

// A node with TLS on, so that the tls-* options are used. Its base options are in a file.
class Trial {
 public:
  Trial() {
    const test::Authority authority(scratch_.path(), "ca");
    const test::Authority::Files files = authority.Issue("node");
    std::filesystem::create_symlink(kSymlinkLoop, Path(kSymlinkLoop));
    std::ofstream(Path("conf")) << "port " << http_.text() << "\nredis-port " << redis_.text()
                                << "\ntls-port " << tls_.text()
                                << "\ncluster http://127.0.0.1:" << peer_.text()
                                << "\ntls-cert-file " << files.certificate << "\ntls-key-file "
                                << files.key << "\ntls-ca-cert-file "
                                << authority.certificate_file() << "\n";
  }

  // False: the process has exited.
  bool Start(const Flags& flags) {
    std::vector<std::string> argv = {"env", "-C", scratch_.path(), BinaryUnderTest(),
                                     "--config=conf"};
    for (const auto& [name, value] : flags) argv.insert(argv.end(), {"--" + name, value});
    process_ = std::make_unique<Process>(argv, Path("out"));
    const int port = flags.contains("redis-port") ? http_port() : redis_port();
    // The ports open one by one and a later one may fail, so only a reply proves the start.
    const auto replies = [&] {
      return port == http_port() ? Http(port, "GET", "/k").status != 0
                                 : !Client(port).Run({"PING"}).lost();
    };
    EXPECT_TRUE(WaitFor([&] { return !process_->Running() || replies(); }));
    return process_->Running();
  }
  int Stop() {
    if (process_->Running()) process_->Signal(SIGTERM);
    EXPECT_TRUE(process_->WaitExit());
    return process_->exit_code();
  }
  std::string Path(const std::string& name) const { return scratch_.path() + "/" + name; }
  std::string Output() const { return ReadFile(Path("out")); }
  int redis_port() const { return redis_.number(); }
  int http_port() const { return http_.number(); }

 private:
  ScratchDirectory scratch_;
  FreePort http_, redis_, tls_, peer_;
  std::unique_ptr<Process> process_;
};

void ExpectService(Client& client) {
  Reply reply;
  // The shortest request-timeout can expire on a busy machine.
  EXPECT_TRUE(WaitFor([&] {
    reply = client.Run({"EVAL", "return redis.call('HSET', 'h', 'f', 'v')", "0"});
    if (!reply.failed()) reply = client.Run({"HGET", "h", "f"});
    return !reply.text.starts_with("CLUSTERDOWN") && !reply.text.starts_with("UNKNOWNOUTCOME");
  }));
  // The largest disk-reserve makes every disk full. The smallest maxmemory refuses or evicts.
  const bool has_no_memory = client.Run({"CONFIG", "GET", "maxmemory"}).elements.at(1).text == "1";
  const bool is_read_only = client.Run({"CONFIG", "GET", "read-only"}).elements.at(1).text == "yes";
  EXPECT_TRUE(reply.text == "v" || has_no_memory || is_read_only ||
              reply.text.starts_with("MISCONF"))
      << reply.ToString();
  EXPECT_FALSE(client.Run({"OBJECT", "ENCODING", "h"}).lost());
  EXPECT_FALSE(client.Run({"INFO", "everything"}).failed());
}

// Returns whether the node started.
bool TryStart(const Flags& flags) {
  SCOPED_TRACE(testing::PrintToString(flags).substr(0, 2000));
  Trial trial;
  if (!trial.Start(flags)) {
    const int code = trial.Stop();
    EXPECT_TRUE(code == 1 || code == 2) << code << ": " << trial.Output();
    EXPECT_NE(trial.Output().find("metaStore: "), std::string::npos);
    return false;
  }
  if (flags.contains("redis-port")) {
    // Without the plain Redis port, only clients with a certificate are served.
    EXPECT_EQ(Http(trial.http_port(), "PUT", "/k", "v").status,
              flags.at("redis-port") == "0" ? 403 : 204);
  } else {
    // With maxclients 1 the previous connection may still count.
    EXPECT_TRUE(WaitFor([&] {
      Client client(trial.redis_port());
      if (flags.contains("requirepass")) client.Run({"AUTH", flags.at("requirepass")});
      if (client.Run({"PING"}).failed()) return false;
      ExpectService(client);
      return true;
    }));
  }
  EXPECT_EQ(trial.Stop(), 0) << trial.Output();
  return true;
}

// Whether the value can share a start with others, because it neither prevents nor hides anything.
bool IsIndependent(const OptionSpec& option, const server::Settings& settings) {
  const bool is_number = std::holds_alternative<int64_t server::Settings::*>(option.member);
  return is_number && server::Complete(settings).ok() && option.allowed.unit != "port" &&
         option.name != "disk-reserve";
}

TEST(OptionEdgesTest, AtStart) {
  std::vector<Flags> cases;
  std::map<size_t, Flags> shared;  // the nth value of each independent option
  for (const OptionSpec& option : server::Options()) {
    size_t nth = 0;
    for (const std::string& value : EdgeValues(option)) {
      // A value that the table itself refuses reaches no other code, and needs no process.
      server::Settings settings = server::Defaults();
      if (!server::SetValue(option, value, &settings).ok()) continue;
      Flags& flags = IsIndependent(option, settings) ? shared[nth++] : cases.emplace_back();
      flags.emplace(option.name, value);
    }
  }
  for (const auto& [nth, flags] : shared)
    EXPECT_TRUE(TryStart(flags)) << testing::PrintToString(flags);
  std::atomic<size_t> next = 0;
  std::atomic<size_t> started = 0;
  std::vector<std::thread> threads(4);
  for (std::thread& thread : threads) {
    thread = std::thread([&] {
      for (size_t i = next++; i < cases.size(); i = next++) started += TryStart(cases[i]) ? 1 : 0;
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_GT(started, cases.size() / 4);
}

// Alone, most edges of these three conflict with the defaults of the other two.
TEST(OptionEdgesTest, TimingOptionsTogether) {
  for (const auto& [election, heartbeat] : {std::pair{50, 10}, {51, 25}, {600000, 60000}}) {
    for (const int margin : {0, election - 1}) {
      EXPECT_TRUE(TryStart({{"election-timeout", std::to_string(election)},
                            {"heartbeat-interval", std::to_string(heartbeat)},
                            {"lease-margin", std::to_string(margin)}}));
    }
  }
}

TEST(OptionEdgesTest, ByConfigSet) {
  Trial trial;
  ASSERT_TRUE(trial.Start({})) << trial.Output();
  ASSERT_EQ(Http(trial.http_port(), "PUT", "/k", "v").status, 204);
  Client client(trial.redis_port());
  for (const OptionSpec& option : server::Options()) {
    const std::string name(option.name);
    const auto current = [&] { return client.Run({"CONFIG", "GET", name}).elements.at(1).text; };
    const std::string before = current();
    std::set<std::string> values = EdgeValues(option);
    values.emplace("a\0b", 3);
    for (const std::string& value : values) {
      SCOPED_TRACE(name + " " + value.substr(0, 40));
      const Reply reply = client.Run({"CONFIG", "SET", name, value});
      ASSERT_FALSE(reply.lost()) << trial.Output();
      if (reply.error()) {
        EXPECT_EQ(current(), before);
        continue;
      }
      EXPECT_TRUE(option.change.is_settable);
      ExpectService(client);
      EXPECT_NE(Http(trial.http_port(), "GET", "/k").status, 0);
      EXPECT_TRUE(client.Run({"CONFIG", "REWRITE"}).ok());
      server::Loader reread(server::Dialect::kNative);
      reread.ReadFile(trial.Path("conf"));
      EXPECT_EQ(reread.status().message(), "");
      EXPECT_EQ(server::FormatValue(option, reread.loaded().settings), current());
      ASSERT_TRUE(client.Run({"CONFIG", "SET", name, before}).ok());
    }
  }
  EXPECT_EQ(trial.Stop(), 0) << trial.Output();
}

}  // namespace
}  // namespace metastore::cluster_test

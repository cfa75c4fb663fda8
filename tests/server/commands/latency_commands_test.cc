#include "tests/server/handler_test.h"

namespace metastore::server {
namespace {

using resp::Value;

class LatencyCommandsTest : public HandlerTest {
 protected:
  void Took(LatencyEvent event, int64_t ms) {
    replica_.latency_events().Took(event, ms * 1'000'000, clock_);
  }
  const int64_t now_s_ = clock_.WallMs() / 1000;
};

TEST_F(LatencyCommandsTest, HistogramCountsUpToEachPowerOfTwo) {
  EXPECT_EQ(Run({"LATENCY", "HISTOGRAM"}), Value::Array({}));
  LoopStats* loop = server_.AddLoop();
  LoopStats::PerCommand& get = loop->command(server_.commands().Find("get")->index);
  for (uint64_t ns : {3'000, 2'500, 9'000}) get.Took(ns);
  const Command* config_get = server_.commands().Find("config")->FindSubcommand("get");
  loop->command(config_get->index).Took(500);
  const auto times = [](int64_t calls, std::vector<Value> buckets) {
    return Value::Array(
        {Bulk("calls"), Int(calls), Bulk("histogram_usec"), Value::Array(std::move(buckets))});
  };
  EXPECT_EQ(Run({"LATENCY", "HISTOGRAM", "nosuch", "CONFIG", "get"}),
            Value::Array({Bulk("config|get"), times(1, {Int(1), Int(1)}), Bulk("get"),
                          times(3, {Int(4), Int(2), Int(16), Int(3)})}));
  EXPECT_EQ(Run({"LATENCY", "HISTOGRAM", "config|GET"}),
            Value::Array({Bulk("config|get"), times(1, {Int(1), Int(1)})}));
}

TEST_F(LatencyCommandsTest, NothingIsKeptUntilItIsWanted) {
  Took(LatencyEvent::kCommand, 100);
  EXPECT_EQ(Run({"LATENCY", "LATEST"}), Value::Array({}));
  EXPECT_EQ(Run({"LATENCY", "HISTORY", "command"}), Value::Array({}));
  EXPECT_EQ(Run({"LATENCY", "RESET"}), Int(0));
  EXPECT_EQ(Run({"LATENCY", "GRAPH", "x"}), Error("ERR No samples available for event 'x'"));
  EXPECT_NE(Raw({"LATENCY", "DOCTOR"}).find("CONFIG SET latency-monitor-threshold"),
            std::string::npos);
}

TEST_F(LatencyCommandsTest, ShowsWhatTookTooLong) {
  EXPECT_EQ(Run({"CONFIG", "SET", "latency-monitor-threshold", "20"}), Ok());
  EXPECT_NE(Raw({"LATENCY", "DOCTOR"}).find("Nothing has taken 20 ms or more."), std::string::npos);
  Took(LatencyEvent::kCommand, 19);
  Took(LatencyEvent::kCommand, 500);
  clock_.Advance(60'000);
  Took(LatencyEvent::kCommand, 100);
  Took(LatencyEvent::kLogSync, 30);
  EXPECT_EQ(
      Run({"LATENCY", "LATEST"}),
      Value::Array({Value::Array({Bulk("command"), Int(now_s_ + 60), Int(100), Int(500)}),
                    Value::Array({Bulk("aof-fsync-always"), Int(now_s_ + 60), Int(30), Int(30)})}));
  EXPECT_EQ(Run({"LATENCY", "HISTORY", "Command"}),
            Value::Array({Value::Array({Int(now_s_), Int(500)}),
                          Value::Array({Int(now_s_ + 60), Int(100)})}));
  EXPECT_EQ(Run({"LATENCY", "GRAPH", "command"}),
            Bulk("command - high 500 ms, low 100 ms (all time high 500 ms)\n" +
                 std::string(80, '-') + "\n#\n|\n|\n|_\n\n10\nms\n"));
  EXPECT_NE(
      Raw({"LATENCY", "DOCTOR"})
          .find("command: too long in 2 of the last 61 s, 300 ms on average, 500 ms at worst."),
      std::string::npos)
      << Raw({"LATENCY", "DOCTOR"});
  EXPECT_EQ(Run({"LATENCY", "RESET", "command", "nosuch"}), Int(1));
  EXPECT_EQ(Run({"LATENCY", "RESET"}), Int(1));
  EXPECT_EQ(Run({"LATENCY", "LATEST"}), Value::Array({}));
}

TEST_F(LatencyCommandsTest, FastCommandsHaveAnEventOfTheirOwn) {
  replica_.latency_events().SetThreshold(1);
  server_.Ran(*server_.commands().Find("get"), 2'000'000);
  server_.Ran(*server_.commands().Find("keys"), 3'000'000);
  EXPECT_EQ(Run({"LATENCY", "LATEST"}),
            Value::Array({Value::Array({Bulk("command"), Int(now_s_), Int(3), Int(3)}),
                          Value::Array({Bulk("fast-command"), Int(now_s_), Int(2), Int(2)})}));
}

}  // namespace
}  // namespace metastore::server

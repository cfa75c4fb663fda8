#include "server/dispatch/reads.h"

#include <set>

#include "resp/value.h"
#include "tests/server/loop_test.h"
#include "tests/support/reply_parser.h"

namespace metastore::server {
namespace {

class ReadsTest : public LoopTest {
 protected:
  ReadsTest() {
    std::vector<std::string> command = {"SADD", "s"};
    for (int i = 0; i < 1000; ++i) command.push_back(std::to_string(i));
    client_.Run(command);
  }
  // Time stands still meanwhile.
  std::set<std::string> Draw(const std::string& line) {
    std::set<std::string> drawn;
    for (int i = 0; i < 20; ++i) drawn.insert(client_.Run(line));
    return drawn;
  }

  Client client_ = NewClient();
};

TEST_F(ReadsTest, EachReadDrawsAnew) {
  EXPECT_GT(Draw("SRANDMEMBER s").size(), 10u);
  EXPECT_GT(Draw("SRANDMEMBER s 1").size(), 10u) << "a reply of any size";
}

TEST_F(ReadsTest, EachReadOfATransactionDrawsAnew) {
  for (const char* other : {"GET k", "SET k v"}) {
    client_.Run("MULTI");
    client_.Run(other);
    for (int i = 0; i < 20; ++i) client_.Run("SRANDMEMBER s");
    const std::string replies = client_.Run("EXEC");
    std::string_view rest = replies;
    resp::Value value;
    ASSERT_EQ(resp::ParseValue(&rest, &value), resp::ParseResult::kValue) << replies;
    std::set<std::string> drawn;
    for (const resp::Value& reply : value.children) drawn.insert(reply.text);
    EXPECT_GT(drawn.size(), 10u) << "with " << other;
  }
}

}  // namespace
}  // namespace metastore::server

#include "base/log.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>

namespace metastore::log {
namespace {

// The file's lines without their times.
std::string Texts(const std::string& path) {
  std::ifstream in(path);
  std::string texts;
  for (std::string line; std::getline(in, line);) texts += line.substr(line.find(" I ") + 3) + "\n";
  return texts;
}

TEST(LogTest, AFileThatWasRenamedOrRemovedIsMadeAnew) {
  const std::string path = ::testing::TempDir() + "log_test." + std::to_string(getpid());
  const std::string renamed = path + ".1";
  ASSERT_TRUE(Init("info", path).ok());
  info("one");
  std::filesystem::rename(path, renamed);
  info("two");
  EXPECT_EQ(Texts(renamed), "one\n");
  EXPECT_EQ(Texts(path), "two\n");
  std::filesystem::remove(path);
  info("three");
  EXPECT_EQ(Texts(path), "three\n");
  ASSERT_TRUE(Init("info", "").ok());
  std::filesystem::remove(path);
  std::filesystem::remove(renamed);
}

TEST(LogTest, AJsonLineStaysOneObjectWhateverTheMessageHolds) {
  const std::string path = ::testing::TempDir() + "log_test.json." + std::to_string(getpid());
  ASSERT_TRUE(Init("info", path, Format::kJson).ok());
  warn("{}", "\"\\\t\n\xc3\xa9\xff\xc0\x80");
  info("{}", std::string(5000, '"'));
  ASSERT_TRUE(Init("info", "").ok());
  std::ifstream in(path);
  std::string line;
  std::getline(in, line);
  EXPECT_EQ(line.substr(line.find("\"level")),
            R"("level":"warning","pid":)" + std::to_string(getpid()) +
                R"(,"message":"\"\\\u0009\\né\\xff\\xc0\\x80"})");
  std::getline(in, line);
  EXPECT_TRUE(line.ends_with(R"(\"\""})")) << line;
  std::filesystem::remove(path);
}

}  // namespace
}  // namespace metastore::log

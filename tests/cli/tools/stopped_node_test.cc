// What the offline check meets that a running node does not: files as a kill left them.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "cli/tools/check_log.h"
#include "disk/data_directory.h"
#include "engine/check.h"
#include "tests/support/scratch.h"
#include "wal/log_segment.h"
#include "wal/log_store.h"

namespace metastore::engine {
namespace {

// A write that a power loss tore is no damage, and the check leaves it as it is.
TEST(StoppedNodeTest, ALogWithATornTailIsReadUpToThere) {
  constexpr raft::Index kEntries = 40;
  ScratchDirectory scratch;
  ASSERT_TRUE(DataDirectory::Open(scratch.path(), "one", 1).ok());
  {
    Result<std::unique_ptr<LogStore>> log =
        LogStore::Open({.directory = scratch.path(), .segment_bytes = 64 << 10});
    ASSERT_TRUE(log.ok()) << log.ToString();
    for (raft::Index i = 1; i <= kEntries; ++i) {
      LogWrite write;
      write.entries = {{1, i, raft::EntryType::kNormal,
                        std::make_shared<const std::string>(10'000, 'a' + i % 26)}};
      ASSERT_TRUE((*log)->Append(write).ok());
    }
  }
  const std::string last = FilesEndingIn(scratch / "raft", ".log").back();
  std::string bytes = ReadWhole(last);
  // The last entry is "oooo…".
  bytes.replace(bytes.rfind("oooo") / kSectorBytes * kSectorBytes, kSectorBytes, kSectorBytes,
                '\0');
  WriteWhole(last, bytes);

  Findings findings(10, [](const std::string& line) { ADD_FAILURE() << line; });
  Result<std::unique_ptr<StoppedNode>> node =
      StoppedNode::Open(scratch.path(), &findings, [](const std::string&) {});
  ASSERT_TRUE(node.ok()) << node.ToString();
  raft::Index entries = 0;
  std::optional<StoppedLog> stopped = CheckLog(
      scratch.path(), &findings, [](const std::string&) {},
      [&entries](raft::Position at, raft::EntryType, std::string_view data) {
        EXPECT_EQ(data, std::string(10'000, static_cast<char>('a' + at.index % 26)));
        ++entries;
      });
  ASSERT_TRUE(stopped.has_value());
  EXPECT_EQ(stopped->last.index, kEntries - 1);
  EXPECT_EQ(entries, kEntries - 1);
  EXPECT_EQ(findings.total(), 0u);
  EXPECT_EQ(ReadWhole(last), bytes);
}

}  // namespace
}  // namespace metastore::engine

#include "disk/direct_reader.h"

#include <gtest/gtest.h>

#include <string>

#include "base/check.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

TEST(DirectReaderTest, ReadsAnyRangeUpToTheEndOfTheFile) {
  const ScratchDirectory scratch;
  std::string bytes;
  while (bytes.size() < 10'000) bytes += std::to_string(bytes.size());
  WriteWhole(scratch / "file", bytes);
  for (const bool uses_cache : {false, true}) {
    DirectReader file({.uses_cache = uses_cache});
    CHECK_OK(file.Open(scratch / "file"));
    for (const size_t offset : {0, 1, 4095, 4096, 9999}) {
      for (const size_t size : {0, 1, 4096, 4097, 20'000}) {
        EXPECT_EQ(*file.Read(offset, size), bytes.substr(offset, size)) << offset << " " << size;
      }
    }
    EXPECT_EQ(*file.Read(bytes.size() + 1), "");
  }
}

}  // namespace
}  // namespace metastore::engine

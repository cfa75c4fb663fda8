#include "disk/storage.h"

#include <gtest/gtest.h>

#include <cerrno>

#include "disk/file.h"

namespace metastore::engine {
namespace {

TEST(StorageTest, ErrorsOfADeviceOrANetworkMayPassButMistakesDoNot) {
  for (const int error : {EIO, ESTALE, ETIMEDOUT, ENOTCONN, EHOSTDOWN}) {
    EXPECT_TRUE(storage::MayPass(ErrnoStatus("read", "file", error).message())) << error;
  }
  for (const int error : {EACCES, EISDIR, ENOTDIR, EROFS}) {
    EXPECT_FALSE(storage::MayPass(ErrnoStatus("read", "file", error).message())) << error;
  }
}

}  // namespace
}  // namespace metastore::engine

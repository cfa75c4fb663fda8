// Values of module types in payloads, files and chunks, with JSON as the example.
#include "rdb/module_codec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "base/parse.h"
#include "features/json/document.h"
#include "rdb/foreign_values.h"
#include "rdb/rdb.h"
#include "rdb/rdb_format.h"
#include "tests/support/command_harness.h"
#include "tests/support/rdb_loading.h"

namespace metastore::rdb {
namespace {

using testing::HasSubstr;

std::string BytesOfHex(std::string_view hex) {
  std::string bytes;
  for (; !hex.empty(); hex.remove_prefix(2)) {
    bytes += static_cast<char>(HexDigit(hex[0]) * 16 + HexDigit(hex[1]));
  }
  return bytes;
}

std::string JsonPayload(uint16_t version, std::string_view field) {
  Output out(UINT64_MAX);
  out.Byte(kRdbModule);
  out.Length(ModuleId{"ReJSON-RL", version}.Encode());
  out.Length(kModuleString);
  out.String(field);
  out.Length(kModuleEnd);
  return out.FinishPayload(kUsualVersion);
}

std::string ChunkOfJsonPiece(uint64_t number, bool last, std::string_view text) {
  Piece piece;
  piece.type = json::kJsonType;
  piece.number = number;
  piece.last = last;
  piece.elements = {text};
  std::string chunk;
  AppendKeyRecord({0, "k", std::nullopt}, piece, &chunk);
  return chunk;
}

class ModuleCodecTest : public test::CommandTest {
 protected:
  // The document, or the error of RESTORE.
  std::string Restored(uint16_t version, std::string_view field) {
    const resp::Value reply = Run({"RESTORE", "k", "0", JsonPayload(version, field), "REPLACE"});
    return reply.IsError() ? reply.text : Run({"JSON.GET", "k"}).text;
  }
};

TEST_F(ModuleCodecTest, ADocumentIsDumpedAsTextOfVersion3) {
  Run({"JSON.SET", "k", "$", "[1, 2]"});
  EXPECT_EQ(Run({"DUMP", "k"}).text.substr(0, 18),
            BytesOfHex("078145e25238df912c030505") + std::string("[1,2]\0", 6));
  EXPECT_EQ(Restored(3, "12"), "12") << "stored as an integer";
}

// Most of these are examples from appendix A of RFC 8949.
TEST_F(ModuleCodecTest, CborGivesTheSameDocument) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"1903e8", "1000"},
      {"3b7fffffffffffffff", "-9223372036854775808"},
      {"1bffffffffffffffff", "18446744073709551615"},
      {"3bffffffffffffffff", "-1.8446744073709552e19"},
      {"84f98000f93e00f97bfff90001", "[-0.0,1.5,65504.0,5.960464477539063e-8]"},
      {"82fa47c35000fb3ff199999999999a", "[100000.0,1.1]"},
      {"83f4f5f6", "[false,true,null]"},
      {"6522005cc3bc", R"("\"\u0000\\ü")"},
      {"a26162806161a0", R"({"b":[],"a":{}})"},
      {"bf7f61616162ff9f0102ffff", R"({"ab":[1,2]})"},
      {"84d84042ff01d84542feffd84644fdffffffd84748ffffffffffffff7f",
       "[[255,1],[65534],[4294967293],[9223372036854775807]]"},
      {"84d84842ff01d84d42feffd84e44fdffffffd84f48fcffffffffffffff", "[[-1,1],[-2],[-3],[-4]]"},
      {"84d85442003ed85544000020c0d856489a9999999999f13fda0001000042c03f",
       "[[1.5],[-2.5],[1.1],[1.5]]"},
      {"d84040", "[]"},
  };
  for (const auto& [hex, text] : cases) EXPECT_EQ(Restored(4, BytesOfHex(hex)), text) << hex;
}

TEST_F(ModuleCodecTest, DamagedAndUnsupportedValuesLeaveTheKeyAsItWas) {
  Run({"SET", "k", "old"});
  for (const char* hex : {"", "18", "1c", "1f", "ff", "81ff", "9bffffffffffffffff", "0000", "6261",
                          "7f01ff", "bf6161ff", "d84541ff", "d84001"}) {
    EXPECT_EQ(Restored(4, BytesOfHex(hex)), "ERR Bad data format") << hex;
  }
  for (const char* hex : {"40", "f7", "f97c00", "fa7fc00000", "a10101", "c100", "61ff"}) {
    EXPECT_THAT(Restored(4, BytesOfHex(hex)), HasSubstr("module type ReJSON-RL with ")) << hex;
  }
  EXPECT_THAT(Restored(4, std::string(100'000, '\x81')), HasSubstr("more than 127 levels"));
  EXPECT_THAT(Restored(3, "{"), HasSubstr("a document that is refused"));
  EXPECT_THAT(Restored(2, "1"), HasSubstr("ReJSON-RL of version 2"));
  EXPECT_EQ(Run({"GET", "k"}), test::Bulk("old"));
  EXPECT_EQ(Restored(4, std::string(126, '\x81') + '\x80').size(), 2 * json::kMaxDepth);
}

TEST_F(ModuleCodecTest, ALargeDocumentTravelsInBoundedPieces) {
  std::string text = "[";
  for (int i = 0; i < 100'000; ++i) text += std::to_string(i) + ",";
  text.back() = ']';
  Run({"JSON.SET", "k", "$", text});
  const std::string file = test::FileOf(txn_);
  const auto chunks = test::ChunksOf(file, kPieceBytes, 1000);
  ASSERT_TRUE(chunks.ok());
  for (const std::string& chunk : *chunks) EXPECT_LT(chunk.size(), 2 * kPieceBytes);
  Run({"SET", "k", "old"});
  ASSERT_TRUE(test::LoadChunks(txn_, {chunks->begin(), chunks->end() - 1}).ok());
  EXPECT_EQ(Run({"GET", "k"}), test::Bulk("old"));
  ASSERT_TRUE(test::LoadChunks(txn_, *chunks).ok());
  EXPECT_TRUE(test::FileOf(txn_) == file);
}

TEST_F(ModuleCodecTest, PiecesThatAreNoDocumentAreRefused) {
  EXPECT_FALSE(test::LoadChunks(txn_, {ChunkOfJsonPiece(0, true, "[")}).ok());
  EXPECT_FALSE(test::LoadChunks(txn_, {ChunkOfJsonPiece(0, false, "")}).ok());
  const std::string first = ChunkOfJsonPiece(0, false, "[1");
  EXPECT_FALSE(test::LoadChunks(txn_, {first, ChunkOfJsonPiece(1, true, "}")}).ok());
  EXPECT_EQ(Run({"EXISTS", "k"}), test::Int(0));
  EXPECT_TRUE(test::LoadChunks(txn_, {first, ChunkOfJsonPiece(1, true, "2]")}).ok());
  EXPECT_EQ(Run({"JSON.GET", "k"}), test::Bulk("[12]"));
}

TEST_F(ModuleCodecTest, EntriesOfReleasedVersionsRefuseModuleValuesAsBefore) {
  for (const uint16_t version : {3, 4, 5}) {
    const std::string payload = JsonPayload(version, "1");
    const auto value =
        types::DumpedValue::Parse(payload, types::kMaxRestoredBytes, engine::kMigration);
    EXPECT_EQ(value.code(), Code::kInvalidArgument);
    EXPECT_EQ(value.status().message(), "module type ReJSON-RL");
  }
  txn_.set_machine_version(engine::kMigration);
  EXPECT_EQ(test::LoadChunks(txn_, {ChunkOfJsonPiece(0, true, "1")}).message(),
            "ERR invalid import chunk");
}

TEST_F(ModuleCodecTest, ReplaceStoresADocumentAsSetStoresAString) {
  EXPECT_EQ(Run({"JSON.REPLACE", "k", "1", "XX"}), test::Null());
  PutList("k");
  EXPECT_EQ(Run({"JSON.REPLACE", "k", "1", "NX"}), test::Null());
  EXPECT_EQ(Run({"JSON.REPLACE", "k", "1", "EX", "5", "XX"}), test::Ok());
  for (const test::Words& bad : {test::Words{"JSON.REPLACE", "k", "{"},
                                 {"JSON.REPLACE", "k", "2", "NX", "XX"},
                                 {"JSON.REPLACE", "k", "2", "PX"},
                                 {"JSON.REPLACE", "k", "2", "PX", "0"}}) {
    EXPECT_TRUE(Run(bad).IsError());
  }
  EXPECT_EQ(Run({"PTTL", "k"}), test::Int(5000));
  EXPECT_EQ(Run({"JSON.REPLACE", "k", "[2]"}), test::Ok());
  EXPECT_EQ(Run({"PTTL", "k"}), test::Int(-1));
  EXPECT_EQ(Run({"JSON.GET", "k"}), test::Bulk("[2]"));
}

}  // namespace
}  // namespace metastore::rdb

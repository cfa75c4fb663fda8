// The bytes of filters: in records and pages, in BF.SCANDUMP, and in RDB data.
#include "base/algorithms/crc64.h"
#include "features/bloom/bit_pages.h"
#include "tests/features/bloom/bloom_fixture.h"
#include "tests/support/rdb_loading.h"

namespace metastore::test {
namespace {

// What "a" sets in a filter with the default parameters.
std::string PublishedBits() {
  std::string bits(1152 / 8, '\0');
  for (const int bit : {172, 257, 462, 539, 752, 829, 1034, 1119}) {
    bits[bit / 8] = static_cast<char>(bits[bit / 8] | 1 << bit % 8);
  }
  return bits;
}

std::string DefaultHeader() {
  return FromHex(
      "0100000000000000010000000500000002000000"          // items, layers, options, expansion
      "900000000000000080040000000000000100000000000000"  // bytes, bits, items
      "7b14ae47e17a743fe9862fb2350e2640"                  // error, bits per item
      "08000000640000000000000000");                      // hashes, capacity, 0
}

// Without the footer.
std::string DefaultPayload() {
  return FromHex(
             "07813016e5a289bef804"  // a module's value: MBbloom-- 4
             "0201020102050202"      // items, layers, options, expansion
             "024064047b14ae47e17a743f020804e9862fb2350e2640024480020005"
             "4090") +
         PublishedBits() + FromHex("020100");
}

std::string WithFooter(std::string payload) {
  payload += FromHex("0a00");
  const uint64_t checksum = Crc64(payload);
  return payload.append(reinterpret_cast<const char*>(&checksum), sizeof checksum);
}

std::string Patched(std::string bytes, size_t at, std::string_view hex) {
  return bytes.replace(at, hex.size() / 2, FromHex(hex));
}

TEST_F(BloomTest, ScanDumpHasTheBytesOfRedis) {
  Run({"BF.ADD", "f", "a"});
  EXPECT_EQ(Chunks("f"), (std::vector<Chunk>{{1, DefaultHeader()}, {145, PublishedBits()}}));
  for (const char* cursor : {"145", "-1", "9223372036854775807", "-9223372036854775808"}) {
    EXPECT_EQ(Run({"BF.SCANDUMP", "f", cursor}), Array({Int(0), Bulk("")}));
  }
  EXPECT_EQ(Run({"BF.SCANDUMP", "f", "x"}), Error("ERR the cursor must be an integer"));
  EXPECT_EQ(Run({"BF.SCANDUMP", "missing", "0"}), Error("ERR not found"));
}

TEST_F(BloomTest, DumpHasTheBytesOfRedis) {
  Run({"BF.ADD", "f", "a"});
  EXPECT_EQ(Run({"DUMP", "f"}), Bulk(WithFooter(DefaultPayload())));
}

TEST_F(BloomTest, RecordsAndPagesHaveTheirGoldenBytes) {
  Run({"BF.ADD", "f", "a"});
  EXPECT_EQ(RecordOf("f").payload(),
            FromHex("00010100050264010890013f747ae147ae147b40260e35b22f86e9") + PublishedBits());

  bloom::WritableBitPages(txn_, 77).Set(8 * (bloom::kLeafBytes + bloom::kRowBytes) + 9);
  const MemoryTxn::Table expected = {
      {FromHex("000000000000004d0000000000000000"),
       FromHex("018080808040"
               "043000000008000000000000000200000000000000010000000000000106")},
      {FromHex("000000000000004d0000000000000002"),
       FromHex("0000048004000000090002") + std::string(254, '\0')}};
  EXPECT_EQ(txn_.table(engine::Family::kData), expected);
}

TEST_F(BloomTest, EveryFormOfCopyKeepsAFilter) {
  Run({"BF.ADD", "packed", "a"});
  Run({"BF.RESERVE", "empty", "0.01", "100000", "NONSCALING"});
  Run(WithItems({"BF.INSERT", "layers", "CAPACITY", "50", "EXPANSION", "9", "ITEMS"}, 0, 600));
  Run(WithItems({"BF.INSERT", "sparse", "CAPACITY", "1000000", "ITEMS"}, 0, 50));
  const std::vector<std::string> keys = {"packed", "empty", "layers", "sparse"};
  for (const std::string& key : keys) {
    const std::vector<Chunk> chunks = Chunks(key);
    Load("loaded", chunks);
    EXPECT_EQ(Run({"RESTORE", "restored", "0", Run({"DUMP", key}).text}), Ok());
    Run({"COPY", key, "copied"});
    for (const char* copy : {"loaded", "restored", "copied"}) {
      EXPECT_TRUE(Chunks(copy) == chunks) << key << " " << copy;
      EXPECT_EQ(DigestOf(copy), DigestOf(key));
      EXPECT_EQ(RecordOf(copy).header().tree_bytes, RecordOf(key).header().tree_bytes);
      EXPECT_EQ(Damage(copy), "");
      EXPECT_EQ(Run({"BF.ADD", copy, "new"}), Int(1));
      EXPECT_NE(DigestOf(copy), DigestOf(key));
      Run({"DEL", copy});
    }
  }
}

TEST_F(BloomTest, AFileCarriesAFilterInSmallPieces) {
  Run(WithItems({"BF.INSERT", "f", "CAPACITY", "30", "EXPANSION", "4000", "ITEMS"}, 0, 300));
  std::string file;
  ASSERT_TRUE(rdb::WriteFile(txn_, {.version = 14}, [&](std::string_view bytes) {
                file.append(bytes);
                return Status::Ok();
              }).ok());
  const types::DataDigest digest = DigestOf("f");
  Run({"DEL", "f"});
  const Result<std::vector<std::string>> chunks = ChunksOf(file, /*piece_bytes=*/100, 1000);
  ASSERT_TRUE(chunks.ok()) << chunks.ToString();
  ASSERT_TRUE(LoadChunks(txn_, *chunks).ok());
  EXPECT_EQ(DigestOf("f"), digest);
  EXPECT_EQ(Damage("f"), "");
}

TEST_F(BloomTest, LoadChunkRefusesInvalidHeaders) {
  const auto refusal = [&](const std::string& header) {
    return Run({"BF.LOADCHUNK", "f", "1", header}).text;
  };
  const std::string header = DefaultHeader();
  const std::string bad = "ERR the first chunk is damaged: it describes a Bloom filter with ";
  for (size_t size = 0; size < header.size(); ++size) {
    EXPECT_EQ(refusal(header.substr(0, size)), bad + "a truncated header");
  }
  EXPECT_EQ(refusal(header + '\0'), bad + "bytes after its header");
  const std::pair<size_t, const char*> damage[] = {
      {0, "02"},                                 // more items than the layers have
      {8, "00"},                                 // no layers
      {8, "02"},                                 // a missing layer
      {16, "00"},                                // scaling without an expansion
      {20, "98"},                                // more bytes than bits
      {20, "00000000000000000000000000000000"},  // no bits
      {20, "01000000000000000800000000000000"},  // less than a word
      {28, "81"},                                // a part of a byte
      {44, "000000000000f87f"},                  // an error of NaN
      {44, "000000000000f03f"},                  // an error of 1
      {52, "000000000000f07f"},                  // infinite bits per item
      {60, "00"},                                // no hashes
      {64, "00"}};                               // no capacity
  for (const auto& [at, hex] : damage) {
    EXPECT_TRUE(refusal(Patched(header, at, hex)).starts_with(bad)) << at;
  }

  const std::string with = "ERR cannot create a Bloom filter with ";
  EXPECT_EQ(refusal(Patched(header, 8, "ffffffff")), with + "more than 256 layers");
  EXPECT_EQ(refusal(Patched(header, 12, "01")), with + "the options 1");
  EXPECT_EQ(refusal(Patched(header, 16, "ffffffff")), with + "an expansion above 32768");
  EXPECT_EQ(refusal(Patched(header, 20, "00000000000000100000000000000080")),
            with + "more than 8589934592 bytes");
  EXPECT_EQ(refusal(Patched(header, 60, "ffffffff")), with + "more than 512 hash functions");
  EXPECT_EQ(refusal(Patched(header, 71, "ff")),
            with + "more than 1099511627776 items in one layer");
  EXPECT_EQ(refusal(Patched(header, 72, "0a")), with + "a size rounded to a power of two");
  EXPECT_EQ(Run({"EXISTS", "f"}), Int(0));
}

TEST_F(BloomTest, LoadChunkRefusesChunksOutsideALayer) {
  EXPECT_EQ(Run({"BF.LOADCHUNK", "f", "2", "x"}), Error("ERR not found"));
  Run(WithItems({"BF.MADD", "f"}, 0, 150));
  const std::vector<Chunk> before = Chunks("f");
  const auto refusal = [&](const std::string& cursor, std::string_view bytes) {
    return Run({"BF.LOADCHUNK", "f", cursor, bytes}).text;
  };
  EXPECT_EQ(refusal("x", "ab"), "ERR the cursor must be an integer");
  EXPECT_EQ(refusal("1", "ab"), "ERR the cursor 1 creates a filter, but the key already holds one");
  for (const char* cursor : {"-1", "0", "2", "458", "9223372036854775807"}) {
    EXPECT_EQ(refusal(cursor, "ab"),
              "ERR the chunk lies outside the filter's 456 bytes; pass the cursor that BF.SCANDUMP "
              "returned with it");
  }
  const std::string across =
      "ERR a chunk must lie within one layer; pass it as BF.SCANDUMP returned it";
  EXPECT_EQ(refusal("146", "ab"), across);
  EXPECT_EQ(refusal("457", ""), across);
  EXPECT_EQ(Chunks("f"), before);
}

// Each damaged header or payload is refused, or gives a filter that works.
TEST_F(BloomTest, NoChangedByteBreaksAFilter) {
  int accepted = 0, refused = 0;
  const auto attempt = [&](const Words& words) {
    const bool failed = Run(words).IsError();
    ++(failed ? refused : accepted);
    ASSERT_EQ(Run({"EXISTS", "f"}), Int(failed ? 0 : 1));
    if (Run({"TYPE", "f"}).text == "MBbloom--") {
      Run(WithItems({"BF.MADD", "f"}, 0, 3));
      EXPECT_EQ(Damage("f"), "");
    }
    Run({"DEL", "f"});
  };
  for (size_t at = 0; at < DefaultHeader().size(); ++at) {
    for (const char* hex : {"00", "01", "40", "7f", "81", "ff"}) {
      attempt({"BF.LOADCHUNK", "f", "1", Patched(DefaultHeader(), at, hex)});
      attempt({"RESTORE", "f", "0", WithFooter(Patched(DefaultPayload(), at, hex))});
    }
  }
  EXPECT_GT(accepted, 100);
  EXPECT_GT(refused, 100);
}

TEST_F(BloomTest, RestoreNamesWhatIsUnsupported) {
  const auto refusal = [&](size_t at, std::string_view hex) {
    return Run({"RESTORE", "f", "0", WithFooter(Patched(DefaultPayload(), at, hex))}).text;
  };
  EXPECT_NE(refusal(9, "03").find("MBbloom-- in version 3"), std::string::npos);
  EXPECT_NE(refusal(15, "07").find("MBbloom-- with the options 7"), std::string::npos);
}

TEST_F(BloomTest, CheckFindsBitsThatDoNotBelong) {
  Run({"BF.RESERVE", "f", "0.01", "10000"});
  const uint64_t id = RecordOf("f").collection_id();
  const uint64_t bits = 8 * BitsOf("f").size();
  bloom::WritableBitPages(txn_, id).Set(bits - 1);
  EXPECT_EQ(Damage("f"), "");
  txn_.SetSavePoint();
  bloom::WritableBitPages(txn_, id).Set(bits);
  EXPECT_EQ(Damage("f"), "bits beyond the last layer");
  txn_.RollbackToSavePoint();

  std::string row;
  engine::Page::Entry{FromHex("00000000"), std::string(bloom::kRowBytes, 'x')}.AppendTo(&row);
  txn_.EditPage(bloom::LeafOfBit(id, bits - 1), {engine::PageEdit::kCreate, 0, 0, row});
  EXPECT_EQ(Damage("f"), "a malformed or misplaced row of bits");

  Run({"BF.ADD", "g", "a"});
  const types::Record record = RecordOf("g");
  types::WritableKey(txn_, 0, "g").Put(record.header(), std::string(record.payload()) + "x");
  EXPECT_EQ(Damage("g"), "a Bloom filter whose form does not match its size");
}

}  // namespace
}  // namespace metastore::test

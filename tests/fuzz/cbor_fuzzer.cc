// The CBOR of a JSON document in an RDB file. The result does not depend on how the bytes arrive,
// and it is JSON unless a string is not UTF-8.
#include <string>

#include "base/text/encodings.h"
#include "features/json/parser.h"
#include "features/json/rdb/cbor.h"
#include "tests/fuzz/fuzzer.h"

using namespace metastore;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  std::string_view bytes = fuzz::Bytes(data, size);
  rdb::Input whole(bytes);
  const Result<std::string> text = json::TextOfCbor(whole);
  const auto read_byte = [&bytes](char* buffer, size_t /*size*/) {
    const size_t copied = bytes.copy(buffer, 1);
    bytes.remove_prefix(copied);
    return copied;
  };
  rdb::Input bytewise(read_byte, size);
  const Result<std::string> again = json::TextOfCbor(bytewise);
  FUZZ_CHECK(again.code() == text.code());
  if (!text.ok()) return 0;
  FUZZ_CHECK(*again == *text);
  FUZZ_CHECK(json::ParseText(*text).ok() == IsUtf8(*text));
  return 0;
}

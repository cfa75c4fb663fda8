// An append-only file or its manifest. A command must encode to the bytes that it was read from,
// and a manifest must not name a file outside its directory.
#include "features/migration/node/aof_reader.h"
#include "resp/writer.h"
#include "tests/fuzz/fuzzer.h"
#include "tests/support/resp_text.h"

using namespace metastore;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes = fuzz::Bytes(data, size);
  if (const auto files = migration::ParseAofManifest(bytes); files.ok()) {
    for (const std::string& name : *files) FUZZ_CHECK(!name.empty() && name.find('/') == name.npos);
  }
  rdb::Input in(bytes);
  std::vector<std::string> args;
  for (uint64_t start = 0; migration::ReadAofCommand(in, &args).ok(); start = in.offset()) {
    std::string encoded;
    resp::WriteCommand(&encoded, args);
    FUZZ_CHECK(args.empty() ? bytes[start] == '#'
                            : encoded == bytes.substr(start, in.offset() - start));
  }
  return 0;
}

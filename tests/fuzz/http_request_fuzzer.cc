// HTTP requests. Input: the bytes of a connection. They parse the same however they are split.
#include <string>

#include "net/http_conditions.h"
#include "net/http_parser.h"
#include "tests/fuzz/fuzzer.h"

namespace metastore::net {
namespace {

std::string Transcript(std::string_view bytes, size_t step) {
  HttpParser parser;
  std::string transcript;
  std::string_view input;
  std::string_view piece;
  while (true) {
    switch (parser.Next(&input, &piece)) {
      case HttpParser::Event::kNeedMore:
        FUZZ_CHECK(input.empty());
        if (bytes.empty()) return transcript;
        input = bytes.substr(0, step);
        bytes.remove_prefix(input.size());
        break;
      case HttpParser::Event::kHead:
        transcript += parser.request().method + parser.request().target;
        // A malformed condition never lets a write through.
        FUZZ_CHECK(parser.request().is_read() || HasValidConditions(parser.request()) ||
                   FailedConditionStatus(parser.request(), true, "\"a\"") != 0);
        break;
      case HttpParser::Event::kBody:
        FUZZ_CHECK(parser.request().has_body);
        transcript += piece;
        break;
      case HttpParser::Event::kEnd:
        transcript += "<end>";
        parser = HttpParser();
        break;
      case HttpParser::Event::kError:
        return transcript.append(parser.error());
    }
  }
}

}  // namespace
}  // namespace metastore::net

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace metastore;
  const std::string_view bytes = fuzz::Bytes(data, size);
  const std::string whole = net::Transcript(bytes, size);
  FUZZ_CHECK(net::Transcript(bytes, 1) == whole);
  FUZZ_CHECK(net::Transcript(bytes, 7) == whole);
  return 0;
}

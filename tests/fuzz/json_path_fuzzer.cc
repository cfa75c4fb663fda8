// A JSON path, and after a line feed optionally the document to evaluate it on. The canonical text
// of a document parses to itself, and a path has the same matches in its text as in its rows.
#include <string>
#include <vector>

#include "features/json/document.h"
#include "tests/fuzz/fuzzer.h"
#include "tests/support/memory_txn.h"

namespace {

using namespace metastore;

// Few enough for many runs a second.
constexpr uint64_t kMaxSteps = 200'000;

// Large enough that the root, an array and a string are split into rows.
std::string UsualDocument() {
  std::string text = R"({"a":{"b":[1,2.5,"x",null,true,{"a":[]}],"":-1,"é\n":{}},"list":[)";
  for (int i = 0; i < 40; ++i) {
    text += R"({"n":)" + std::to_string(i) + R"(,"s":")" + std::string(60, 'a') + R"("},)";
  }
  return text + R"([[0]]],"long":")" + std::string(8000, 'z') + R"("})";
}

struct Stored {
  explicit Stored(const json::Text& parsed) : text(parsed.canonical) {
    CHECK_OK(json::StoreDocument(txn, 0, "k", parsed));
    payload = types::Find(txn, 0, "k")->payload();
  }

  test::MemoryTxn txn;
  std::string text;
  std::string payload;
};

std::vector<std::string> MatchesIn(const json::Path& path, const json::Value& root) {
  std::vector<std::string> matches;
  json::ForEachMatch(path, root, [&matches](const json::Value& match) {
    matches.push_back(match.Text());
    return true;
  });
  FUZZ_CHECK(path.IsSingular() ? matches.size() <= 1
                               : json::Locate(path, root).size() == matches.size());
  return matches;
}

void Evaluate(const json::Path& path, const Stored& stored) {
  static_cast<void>(json::WithinLimits([&] {
    json::Work work(nullptr, kMaxSteps);
    const json::Document document(stored.txn, stored.payload, &work);
    FUZZ_CHECK(MatchesIn(path, document.root()) == MatchesIn(path, {stored.text, &work}));
    return Status::Ok();
  }));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const Stored* const usual = new Stored(*json::ParseText(UsualDocument()));
  const std::string_view input = fuzz::Bytes(data, size);
  const size_t line_end = input.find('\n');
  const Result<json::Path> path = json::Path::Parse(input.substr(0, line_end));
  if (!path.ok()) return 0;
  Evaluate(*path, *usual);
  if (line_end == std::string_view::npos) return 0;
  const Result<json::Text> text = json::ParseText(input.substr(line_end + 1));
  if (!text.ok()) return 0;
  const Result<json::Text> again = json::ParseText(text->canonical);
  FUZZ_CHECK(again.ok() && again->canonical == text->canonical);
  Evaluate(*path, Stored(*text));
  return 0;
}

// The body of /-/commands. Input: the body, which is parsed as one command and as a list. What is
// accepted is no larger than its text, and each command's own text gives the same arguments.
#include <string>
#include <vector>

#include "features/http_commands/wire.h"
#include "resp/writer.h"
#include "tests/fuzz/fuzzer.h"
#include "tests/support/http_json.h"

namespace metastore::http_commands {
namespace {

std::vector<std::string_view> ArgsOf(const CommandList& list, size_t command) {
  std::vector<std::string_view> args;
  list.AppendArgs(command, &args);
  return args;
}

void CheckBody(std::string_view body, bool is_list) {
  const Result<CommandList> list = CommandList::Parse(body, is_list);
  if (!list.ok()) return;
  FUZZ_CHECK(list->size() == 1 || (is_list && list->size() > 1));
  size_t bytes = 0;
  for (size_t i = 0; i < list->size(); ++i) {
    const std::vector<std::string_view> args = ArgsOf(*list, i);
    FUZZ_CHECK(!args.empty());
    for (const std::string_view arg : args) bytes += arg.size();
    for (const std::string& text : {std::string(list->TextOf(i, body)),
                                    testing_support::JsonOfCommand({args.begin(), args.end()})}) {
      const Result<CommandList> alone = CommandList::Parse(text, /*is_list=*/false);
      FUZZ_CHECK(alone.ok() && ArgsOf(*alone, 0) == args);
    }
  }
  FUZZ_CHECK(bytes < body.size());
}

// Any bytes, as a reply, give valid JSON within the limit.
void CheckReply(std::string_view bytes) {
  std::string reply, json;
  resp::Writer(&reply, 2).Bulk(bytes);
  FUZZ_CHECK(AppendResult(reply, /*base64=*/false, SIZE_MAX, &json));
  FUZZ_CHECK(testing_support::ResultsOfJson(json).size() == 1);
  std::string cut;
  FUZZ_CHECK(!AppendResult(reply, /*base64=*/false, json.size() - 1, &cut));
}

}  // namespace
}  // namespace metastore::http_commands

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view body = metastore::fuzz::Bytes(data, size);
  for (const bool is_list : {false, true}) metastore::http_commands::CheckBody(body, is_list);
  metastore::http_commands::CheckReply(body);
  return 0;
}

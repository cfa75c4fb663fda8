#include "features/migration/node/aof_reader.h"

#include <algorithm>
#include <map>

#include "base/parse.h"
#include "resp/parser.h"

namespace metastore::migration {
namespace {

constexpr size_t kMaxAofLineBytes = 1024;
// Redis has no such limit. One command must not use up the versions of its entry.
constexpr uint64_t kMaxAofArguments = 1 << 23;

bool TakeAofLine(rdb::Input& in, std::string* line) {
  line->clear();
  for (uint8_t byte = 0; line->size() < kMaxAofLineBytes && in.Byte(&byte);) {
    if (byte == '\r') return in.Byte(&byte) && byte == '\n';
    line->push_back(static_cast<char>(byte));
  }
  return false;
}

bool TakeAofNumber(rdb::Input& in, uint64_t max, uint64_t* number) {
  std::string digits;
  return TakeAofLine(in, &digits) && ParseUint64(digits, number) && *number <= max;
}

}  // namespace

Status ReadAofCommand(rdb::Input& in, std::vector<std::string>* args) {
  const auto fail = [&in](const char* cause) {
    RETURN_IF_ERROR(in.source_status());
    return Status::Corruption(in.exhausted() ? "the file ends within a command" : cause);
  };
  args->clear();
  uint8_t kind = 0;
  if (!in.Byte(&kind) || (kind != '*' && kind != '#'))
    return fail("neither RDB data nor a command");
  if (std::string line; kind == '#')
    return TakeAofLine(in, &line) ? Status::Ok() : fail("an invalid annotation");
  uint64_t count = 0, size = 0;
  if (!TakeAofNumber(in, kMaxAofArguments, &count) || count == 0)
    return fail("an invalid number of arguments");
  for (std::string_view bytes; count > 0; --count) {
    if (!in.Byte(&kind) || kind != '$' || !TakeAofNumber(in, resp::kDefaultMaxBulkBytes, &size) ||
        !in.Take(size + 2, &bytes) || !bytes.ends_with("\r\n")) {
      return fail("a command with an invalid argument length");
    }
    args->emplace_back(bytes.substr(0, size));
  }
  return Status::Ok();
}

Result<std::vector<std::string>> ParseAofManifest(std::string_view text) {
  std::vector<std::string> files;
  bool has_base = false;
  uint64_t last_sequence = 0;
  for (size_t number = 1; !text.empty(); ++number) {
    const auto fail = [number](const char* cause) {
      return Status::Corruption("in line " + std::to_string(number) + ": " + cause);
    };
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    if (line.empty() || line[0] == '#') continue;
    std::vector<std::string> words;
    if (!SplitWords(line, &words) || words.size() % 2 != 0) return fail("invalid syntax");
    std::map<std::string, std::string> fields;
    for (size_t i = 0; i < words.size(); i += 2) fields[words[i]] = words[i + 1];
    const std::string& name = fields["file"];
    const auto is_forbidden = [](unsigned char c) { return c == '/' || c < ' '; };
    if (name.empty() || std::ranges::any_of(name, is_forbidden))
      return fail("an invalid file name");
    uint64_t sequence = 0;
    if (!ParseUint64(fields["seq"], &sequence)) return fail("an invalid sequence number");
    if (fields["type"] == "b") {
      if (std::exchange(has_base, true)) return fail("a second base file");
      files.insert(files.begin(), name);
    } else if (fields["type"] == "i") {
      if (sequence <= std::exchange(last_sequence, sequence)) return fail("files out of order");
      files.push_back(name);
    } else if (fields["type"] != "h") {
      return fail("an unknown file type");
    }
  }
  if (files.empty()) return Status::Corruption("no files are listed");
  return files;
}

}  // namespace metastore::migration

#include "base/text/text_file.h"

#include <fcntl.h>
#include <rapidjson/encodedstream.h>
#include <rapidjson/memorystream.h>
#include <rapidjson/stringbuffer.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/parse.h"
#include "base/text/encodings.h"

namespace metastore {
namespace {

constexpr size_t kMaxVisibleBytes = 100;

std::string NormalizeLines(std::string_view rest) {
  std::string text;
  while (!rest.empty()) {
    // Concatenated files have marks at the start of later lines too.
    while (rest.starts_with(kByteOrderMark)) rest.remove_prefix(kByteOrderMark.size());
    const size_t end = rest.find_first_of("\r\n");
    text += rest.substr(0, end);
    if (end == std::string_view::npos) break;
    text += '\n';
    rest.remove_prefix(end + (rest.substr(end, 2) == "\r\n" ? 2 : 1));
  }
  return text;
}

}  // namespace

// Not iconv, which has no charset that reads both marks, and whose modules minimal images lack.
Result<std::string> DecodeText(std::string_view bytes) {
  rapidjson::MemoryStream source(bytes.data(), bytes.size());
  rapidjson::AutoUTFInputStream<unsigned, rapidjson::MemoryStream> in(source);
  rapidjson::StringBuffer out;
  // The library ends at a zero, pads half of a code unit, and guesses where a mark is missing.
  bool is_valid = in.GetType() == rapidjson::kUTF8 || (in.HasBOM() && bytes.size() % 2 == 0);
  while (is_valid && in.Peek() != 0) {
    is_valid =
        rapidjson::Transcoder<rapidjson::AutoUTF<unsigned>, rapidjson::UTF8<>>::Transcode(in, out);
  }
  std::string text = NormalizeLines({out.GetString(), out.GetSize()});
  if (is_valid && source.Tell() == bytes.size()) return text;
  return Status::Corruption("the encoding of line " +
                            std::to_string(std::ranges::count(text, '\n') + 1) +
                            " is neither UTF-8 nor UTF-16 with a byte order mark at the start of "
                            "the file; save it as UTF-8");
}

Result<std::string> ReadDecoded(const std::string& path, size_t max_bytes) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  int error = fd < 0 ? errno : 0;
  std::string bytes;
  char part[4096];
  for (ssize_t n = 0; error == 0 && (n = ::read(fd, part, sizeof part)) != 0;) {
    if (n > 0) bytes.append(part, static_cast<size_t>(n));
    if (n < 0 && errno != EINTR) error = errno;
    if (bytes.size() > max_bytes) error = EFBIG;
  }
  if (fd >= 0) ::close(fd);
  if (error == 0) return DecodeText(bytes);
  return Status::InvalidArgument(error == EFBIG
                                     ? "it is longer than " + std::to_string(max_bytes >> 20) + "mb"
                                     : std::strerror(error));
}

Result<std::string> ReadTextFile(const std::string& path, bool may_be_pipe) {
  const auto fail = [&path](const std::string& cause) {
    return Status::InvalidArgument("cannot read " + path + ": " + cause);
  };
  struct stat found = {};
  if (::stat(path.c_str(), &found) != 0) return fail(std::strerror(errno));
  if (!S_ISREG(found.st_mode) && !may_be_pipe) return fail("not a regular file");
  Result<std::string> text = ReadDecoded(path);
  if (!text.ok()) return fail(text.status().message());
  return text;
}

Result<std::string> ReadValueFile(const std::string& path, bool may_be_pipe, bool is_list) {
  Result<std::string> text = ReadTextFile(path, may_be_pipe);
  if (!text.ok()) return text;
  const auto refuse = [&path](const char* why) { return Status::InvalidArgument(path + why); };
  std::string value;
  for (std::string_view rest = *text; !rest.empty();) {
    std::string_view line = TakeLine(&rest);
    while (!line.empty() && IsSpace(line.back())) line.remove_suffix(1);
    if (line.empty()) continue;
    if (IsSpace(line.front())) return refuse(" has spaces before the value; remove them");
    if (!value.empty() && !is_list)
      return refuse(" has several lines; it must hold only the value");
    value.append(value.empty() ? "" : " ").append(line);
  }
  // An empty password would turn authentication off.
  if (value.empty()) return refuse(" is empty; write the value to it");
  return value;
}

std::string_view TakeLine(std::string_view* text) {
  const std::string_view line = text->substr(0, text->find('\n'));
  text->remove_prefix(std::min(line.size() + 1, text->size()));
  return line;
}

std::string Visible(std::string_view text) { return PrintableAscii(text, kMaxVisibleBytes); }

}  // namespace metastore

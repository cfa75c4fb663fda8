#include "config/text_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <optional>

#include "base/text/encodings.h"

namespace metastore::server {
namespace {

constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
constexpr size_t kMaxVisibleBytes = 100;
// A CA bundle may include large revocation lists.
constexpr size_t kMaxWholeFileBytes = 64 << 20;

// Not iconv, whose UTF-16 module is missing from minimal images.
std::optional<std::string> FromUtf16(std::string_view bytes, bool big_endian) {
  if (bytes.size() % 2 != 0) return std::nullopt;
  std::string text;
  uint32_t high_surrogate = 0;
  for (size_t i = 0; i < bytes.size(); i += 2) {
    const uint32_t first = static_cast<uint8_t>(bytes[i]);
    const uint32_t second = static_cast<uint8_t>(bytes[i + 1]);
    const uint32_t unit = big_endian ? first << 8 | second : second << 8 | first;
    const bool is_low = (unit & 0xfc00) == 0xdc00;
    if (is_low != (high_surrogate != 0)) return std::nullopt;
    if (is_low) {
      AppendUtf8(0x10000 + ((high_surrogate & 0x3ff) << 10 | (unit & 0x3ff)), &text);
      high_surrogate = 0;
    } else if ((unit & 0xfc00) == 0xd800) {
      high_surrogate = unit;
    } else {
      AppendUtf8(unit, &text);
    }
  }
  if (high_surrogate != 0) return std::nullopt;
  return text;
}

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

Result<std::string> DecodeText(std::string_view bytes) {
  const bool big_endian = bytes.starts_with("\xfe\xff") || bytes.starts_with('\0');
  const bool little_endian = bytes.starts_with("\xff\xfe") || (bytes.size() > 1 && bytes[1] == 0);
  if (!big_endian && !little_endian) return NormalizeLines(bytes);
  const std::optional<std::string> text = FromUtf16(bytes, big_endian);
  if (!text || text->find('\0') != std::string::npos) {
    return Status::InvalidArgument("it is neither UTF-8 nor UTF-16 text; save it as UTF-8");
  }
  return NormalizeLines(*text);
}

Result<std::string> ReadWholeFile(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  int error = fd < 0 ? errno : 0;
  std::string bytes;
  char part[4096];
  for (ssize_t n = 0; error == 0 && (n = ::read(fd, part, sizeof part)) != 0;) {
    if (n > 0) bytes.append(part, static_cast<size_t>(n));
    if (n < 0 && errno != EINTR) error = errno;
    if (bytes.size() > kMaxWholeFileBytes) error = EFBIG;
  }
  if (fd >= 0) ::close(fd);
  if (error != 0) return Status::InvalidArgument(std::strerror(error));
  return bytes;
}

Result<std::string> ReadTextFile(const std::string& path) {
  const auto fail = [&path](const std::string& cause) {
    return Status::InvalidArgument("cannot read " + path + ": " + cause);
  };
  struct stat found = {};
  if (::stat(path.c_str(), &found) != 0) return fail(std::strerror(errno));
  if (!S_ISREG(found.st_mode)) return fail("not a regular file");
  if (static_cast<size_t>(found.st_size) > kMaxTextFileBytes) return fail("it is longer than 4mb");
  Result<std::string> text = ReadWholeFile(path);
  if (text.ok()) text = DecodeText(*text);
  if (!text.ok()) return fail(text.status().message());
  return text;
}

std::string_view TakeLine(std::string_view* text) {
  const std::string_view line = text->substr(0, text->find('\n'));
  text->remove_prefix(std::min(line.size() + 1, text->size()));
  return line;
}

std::string Visible(std::string_view text) { return PrintableAscii(text, kMaxVisibleBytes); }

}  // namespace metastore::server

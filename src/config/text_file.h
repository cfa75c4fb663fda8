// Text files as editors save them: UTF-8 or UTF-16, with or without a byte order mark, and with
// LF, CRLF or CR line ends. Bytes that are not UTF-8 pass unchanged, since passwords may hold them.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/status.h"

namespace metastore::server {

inline constexpr size_t kMaxTextFileBytes = 4 << 20;
// Bounds the errors and the warnings about one configuration.
inline constexpr size_t kMaxReportedLines = 200;

// Returns the text with LF line ends and without a byte order mark.
Result<std::string> DecodeText(std::string_view bytes);

// All bytes of a file or a pipe outside the data directory, or else only the system's error text,
// which decides the exit code of a start. Streams and OpenSSL take a failed read for the end.
Result<std::string> ReadWholeFile(const std::string& path);

// Reads and decodes a regular file. An error names the path.
Result<std::string> ReadTextFile(const std::string& path);

// Removes the first line from decoded `text` and returns it without its line end.
std::string_view TakeLine(std::string_view* text);

// For messages: shortens `text`, and shows bytes other than printable ASCII as \xNN.
std::string Visible(std::string_view text);

}  // namespace metastore::server

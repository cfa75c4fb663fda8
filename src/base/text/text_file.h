// The one reader of the files that users write: configurations, ACL files, passwords and PEM. A
// file is UTF-8 unless a byte order mark names another form of Unicode. Nothing is guessed.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/status.h"

namespace metastore {

inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
inline constexpr size_t kMaxTextFileBytes = 4 << 20;
// Bounds the errors and the warnings about one configuration.
inline constexpr size_t kMaxReportedLines = 200;

// Returns UTF-8 with LF line ends and without byte order marks, or kCorruption.
Result<std::string> DecodeText(std::string_view bytes);

// Reads and decodes a file or a pipe. A failed read gives only the system's error text, which
// decides the exit code of a start. Streams and OpenSSL take a failed read for the end.
Result<std::string> ReadDecoded(const std::string& path, size_t max_bytes = kMaxTextFileBytes);

// The same, with an error that names the path. A node cannot use a pipe, because it reads its files
// again when it restarts itself.
Result<std::string> ReadTextFile(const std::string& path, bool may_be_pipe = false);

// The value in a file such as a password's, never empty. The lines of a list are joined by spaces.
Result<std::string> ReadValueFile(const std::string& path, bool may_be_pipe, bool is_list = false);

// Removes the first line from decoded `text` and returns it without its line end.
std::string_view TakeLine(std::string_view* text);

// For messages: shortens `text`, and shows bytes other than printable ASCII as \xNN.
std::string Visible(std::string_view text);

}  // namespace metastore

// The value of one option and its text, in both directions.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "config/options.h"

namespace metastore::server {

// yes, true, on or 1; no, false, off or 0.
bool ParseBool(std::string_view text, bool* value);

// "1048576", "1mb" or "1.5Gi".
bool ParseSize(std::string_view text, uint64_t* bytes);

// The messages are those of Redis's CONFIG SET.
Status SetValue(const OptionSpec& option, std::string_view text, Settings* settings);

// As CONFIG GET shows it.
std::string FormatValue(const OptionSpec& option, const Settings& settings);

// As one writes it in the file: sizes as "64mb", texts in quotes where they need them.
std::string FormatFileValue(const OptionSpec& option, const Settings& settings);

// One word that SplitWords reads back as `text`.
std::string Quoted(std::string_view text);

// Every option at its default, under this value of node-memory.
Settings Defaults(int64_t node_memory_bytes = 0);

}  // namespace metastore::server

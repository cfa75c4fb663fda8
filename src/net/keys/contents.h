// What a key holds, as JSON: the preview in a listing, and the pages of an opened key.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/text/json.h"
#include "net/keys/viewer.h"
#include "types/browse.h"

namespace metastore::net {

inline constexpr uint64_t kMaxPreviewElements = 10;
inline constexpr uint64_t kMaxPreviewTextBytes = 1 << 10;  // of each name and value
inline constexpr uint64_t kMaxOpenedElements = 50;
inline constexpr uint64_t kMaxOpenedTextBytes = 16 << 10;
// A value is stored in one piece, so its start costs as much as all of it. Once a page has loaded
// this much, further values are shown only by their length.
inline constexpr uint64_t kMaxLoadedBytes = 8 << 20;

// The viewer must be allowed to run the command of the record's Outline. The first returns the
// bytes that it has read.
uint64_t AddPreview(const Viewer& viewer, std::string_view key, const types::Record& record,
                    JsonObject* entry);
void AddContents(const Viewer& viewer, std::string_view key, const types::Record& record,
                 const types::BrowsePlace& place, JsonObject* entry);

}  // namespace metastore::net

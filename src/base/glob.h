// Redis's glob patterns (KEYS, SCAN MATCH, PSUBSCRIBE, CONFIG GET): * ? [abc] [^a-z] \x.
#pragma once

#include <cstdint>
#include <string_view>

namespace metastore {

// Whether the whole text matches. As in Redis, an unterminated class ends with the pattern, and
// nothing but the empty pattern matches the empty text (not even "*"). Needs no memory and at most
// pattern × text steps, whatever the pattern.
bool GlobMatch(std::string_view pattern, std::string_view text, bool ignore_case = false);

// The work of this thread's GlobMatch calls so far: one for each character of a pattern that was
// compared, and four for each call. Differences are charged to scripts, so they must stay the same
// within a state-machine version.
uint64_t GlobWork();

}  // namespace metastore

#include "engine/core/stored_option.h"

#include <algorithm>

#include "base/parse.h"

namespace metastore::engine {

bool ParseStored(std::string_view text, int64_t* value) {
  int64_t number = 0;
  if (!ParseInt64(text, &number) || number < 0) return false;
  *value = number;
  return true;
}

bool ParseStored(std::string_view text, bool* value) {
  if (text != "yes" && text != "no") return false;
  *value = text == "yes";
  return true;
}

bool ParseStored(std::string_view text, std::string* value) {
  *value = text;
  return true;
}

bool ParseStored(std::string_view text, std::vector<std::string>* words) {
  words->clear();
  while (!text.empty()) {
    words->emplace_back(text.substr(0, text.find(' ')));
    text.remove_prefix(std::min(words->back().size() + 1, text.size()));
  }
  return true;
}

}  // namespace metastore::engine

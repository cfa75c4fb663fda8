#include "features/json/edit_log.h"

#include <algorithm>
#include <utility>

#include "features/json/text.h"

namespace metastore::json {

void EditLog::Add(std::string_view command, std::vector<std::string> arguments) {
  // Servers differ in how they read escapes and empty names in a path.
  if (path_.find('\\') != path_.npos || path_.find("[\"\"]") != path_.npos) GiveUp();
  arguments.insert(arguments.begin(), {std::string(command), path_});
  for (const std::string& word : arguments)
    bytes_left_ -= std::min<uint64_t>(bytes_left_, word.size());
  if (bytes_left_ > 0) commands_.push_back(std::move(arguments));
}

void EditLog::AddInsertion(uint64_t index, bool is_at_end, std::string_view elements) {
  if (elements.size() >= bytes_left_) return GiveUp();
  std::vector<std::string> arguments;
  if (!is_at_end) arguments.push_back(std::to_string(index));
  while (!elements.empty()) {
    arguments.emplace_back(elements.substr(0, ValueBytes(elements)));
    elements.remove_prefix(std::min(elements.size(), arguments.back().size() + 1));
  }
  Add(is_at_end ? "JSON.ARRAPPEND" : "JSON.ARRINSERT", std::move(arguments));
}

void EditLog::Send(types::KeyPlace place) const {
  if (bytes_left_ == 0 || commands_.empty()) return observer_.OnReplaced(place);
  for (const std::vector<std::string>& command : commands_) {
    std::vector<std::string_view> words(command.begin(), command.end());
    words.insert(words.begin() + 1, place.key);
    observer_.OnEdit(place.db, words);
  }
}

}  // namespace metastore::json

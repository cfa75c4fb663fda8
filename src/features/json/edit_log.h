// EditLog: describes the edits of a document to a standby, in commands on which all rule sets agree
// (rules.h): each has a path of single names and of indexes that count from the start. Only some
// nodes keep one, so it charges no work.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "types/core/element_observer.h"

namespace metastore::json {

class EditLog {
 public:
  // The commands are given up when they outgrow the document.
  EditLog(types::ElementObserver* observer, uint64_t document_bytes)
      : observer_(*observer), bytes_left_(document_bytes) {}

  // These follow the selection. A name is escaped (text.h).
  void SelectRoot() { path_ = "$"; }
  void SelectMember(std::string_view name) { path_.append("[\"").append(name).append("\"]"); }
  void SelectElement(uint64_t index) { path_.append("[").append(std::to_string(index)) += ']'; }

  // The command gets the key and the path of the selection, and then the arguments.
  void Add(std::string_view command, std::vector<std::string> arguments = {});
  void AddInsertion(uint64_t index, bool is_at_end, std::string_view elements);
  // The whole document will be sent.
  void GiveUp() { bytes_left_ = 0; }

  // Call it after the key was written or deleted.
  void Send(types::KeyPlace place) const;

 private:
  types::ElementObserver& observer_;
  uint64_t bytes_left_;
  std::string path_;
  std::vector<std::vector<std::string>> commands_;  // without their key
};

}  // namespace metastore::json

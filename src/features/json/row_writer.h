// Writes the rows of split values (rows.h). It leaves the sizes in the heads of existing values to
// its caller.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "features/json/limits.h"
#include "features/json/rows.h"
#include "types/tree/writable_tree.h"

namespace metastore::json {

class RowWriter {
 public:
  RowWriter(engine::Txn& txn, uint64_t collection, Work* work)
      : tree_(txn, collection, types::TreeKind::kElements), work_(work) {}

  // Stores the string or container that begins *text under an unused prefix, and removes it from
  // *text.
  void Split(const std::string& prefix, std::string_view* text);
  // The slot for the value that begins *text, which it removes. A large value is split as a child
  // of the container at `prefix`, whose head has the counter *next.
  std::string MakeSlot(const std::string& prefix, std::string_view* text, uint64_t* next);

  // `elements` are separated by commas. Adds to head->size, and removes them from *elements.
  void InsertElements(const std::string& prefix, uint64_t index, std::string_view* elements,
                      Head* head);
  void AppendToString(const std::string& prefix, std::string_view escaped);
  void PutMember(const std::string& prefix, std::string_view name, uint64_t order,
                 std::string_view slot);
  void SetElement(uint64_t rank, std::string_view slot);

  Head GetHead(const std::string& prefix);
  void PutHead(const std::string& prefix, const Head& head);

  uint64_t Rank(std::string_view key);
  void EraseRanks(uint64_t first, uint64_t end);
  void EraseKeys(std::string_view first, std::string_view end);
  void EraseMember(const std::string& prefix, std::string_view name);
  // Erases a split value with everything in it.
  void EraseValue(const std::string& prefix) { EraseKeys(prefix, DescendantsEnd(prefix)); }

 private:
  class Run;

  void InsertMembers(const std::string& prefix, std::string_view* members, Head* head);
  void InsertPieces(const std::string& prefix, uint64_t last_rank, std::string_view escaped);

  types::WritableTree tree_;
  Work* const work_;
};

}  // namespace metastore::json

// Edit: one write command's work on one key. It holds the parsed path and the open document.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "commands/core/context.h"
#include "features/json/path.h"
#include "features/json/writable_document.h"

namespace metastore::json {

class Edit {
 public:
  // Everything is borrowed.
  Edit(commands::WriteContext& ctx, std::string_view key, Work* work)
      : ctx_(ctx), key_(key), work_(work), document_(ctx.txn(), ctx.db(), key, work) {}

  // Comes first. Fails for an invalid path or a key of another type.
  Status Open(std::string_view path);

  const Path& path() const { return path_; }
  const Rules& rules() const { return work_->rules(); }
  Work* work() const { return work_; }
  WritableDocument& document() { return document_; }

  enum class Nested : uint8_t {
    kKeep,
    kSkip,  // leave out repeated matches, and those within another match
  };
  // Selects each match in the document and calls `change` with its location and its position among
  // the matches. The order is from the document's end to its start, and from the inside out, so no
  // change moves a match that is still to come. The document must exist.
  using Change = std::function<Status(const Location& location, size_t position)>;
  Status ChangeMatches(Nested nested, const Change& change);
  // The same for matches that were located earlier, as far as they still exist.
  Status ChangeLocations(const std::vector<Location>& locations, Nested nested,
                         const Change& change);

  // Each sends the keyspace event.
  void Save(std::string_view event);
  void DeleteKey(std::string_view event);

 private:
  commands::WriteContext& ctx_;
  const std::string_view key_;
  Work* const work_;
  Path path_;
  WritableDocument document_;
};

}  // namespace metastore::json

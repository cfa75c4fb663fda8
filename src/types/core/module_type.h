// ModuleType: a data type that Redis gets from a module, such as JSON. It lives in a folder of its
// own, and the code that works on keys of any type knows only this interface.
//
// The payload of its record begins with a CollectionHeader, and what is spread is stored in the
// collection's kElements tree. Expiry, COPY, RENAME, reclaiming and size accounting need no more.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/status.h"
#include "engine/core/view.h"
#include "types/core/collection.h"
#include "types/core/elements.h"
#include "types/core/keyspace.h"

namespace metastore::types {

// A module's folder declares a free Type in this range. The numbers are stored.
inline constexpr Type kFirstModuleType{8};
inline constexpr Type kLastModuleType{15};

// What a listing can show of a value from its record alone.
struct Outline {
  std::string_view command;  // a user must be allowed to run it on the key to see anything
  uint64_t size = 0;
  std::string_view unit;  // in the plural
};

// An element for display. `value` may be only the start of its `value_bytes`.
struct ShownElement {
  std::optional<std::string_view> name;
  std::string_view value;
  uint64_t value_bytes = value.size();
  std::string_view part = {};  // set if the value has elements of its own (BrowsePlace::part)
  // "text": a piece of one text; "document": a whole JSON document; empty: one of several values.
  std::string_view form = {};
};
// False stops the walk.
using VisitShown = std::function<bool(const ShownElement& element)>;

class ModuleType {
 public:
  virtual ~ModuleType() = default;

  virtual Type type() const = 0;
  // The reply of TYPE, which is also the type's name in RDB files.
  virtual std::string_view name() const = 0;

  // Passes the value to DEBUG DIGEST in parts, which do not depend on how it is stored.
  virtual void Digest(const engine::View& view, const Record& record,
                      const std::function<void(std::string_view part)>& add) const = 0;
  // For `metaStore check`, which has validated the trees. `rest` follows the header in the record.
  virtual Status Check(const engine::View& view, const CollectionHeader& header,
                       std::string_view rest) const = 0;

  // For display; see types/browse.h. `part` comes from a client, and may hold any bytes.
  virtual Outline OutlineOf(const Record& record) const = 0;
  virtual void Browse(const engine::View&, const Record&, std::string_view /*part*/,
                      uint64_t /*skip*/, const VisitShown&) const {}

  // The value as JSON text, for the HTTP API, if it is a document.
  virtual std::optional<std::string> AsJson(const engine::View& /*view*/,
                                            const Record& /*record*/) const {
    return std::nullopt;
  }
  // Whether rows of its tree may have equal keys. Check must then verify their order.
  virtual bool repeats_keys() const { return false; }
};

// Null for a built-in or unknown type. It is defined beside the list of modules.
const ModuleType* FindModuleType(Type type);
// The type must be that of a stored record which is not built in.
inline const ModuleType& ModuleTypeOf(Type type) {
  const ModuleType* found = FindModuleType(type);
  CHECK_MSG(found != nullptr, "a record of an unknown type");
  return *found;
}

// Whether the keys in the trees of this type are strictly ascending.
inline bool HasOrderedTrees(Type type) {
  const ModuleType* module = FindModuleType(type);
  return module != nullptr ? !module->repeats_keys() : type != Type::kList;
}

}  // namespace metastore::types

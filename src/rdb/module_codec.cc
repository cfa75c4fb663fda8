#include "rdb/module_codec.h"

#include <algorithm>
#include <bit>

#include "rdb/foreign_values.h"

namespace metastore::rdb {

bool ModuleReader::Expect(uint64_t kind) {
  uint64_t found = 0;
  return decoder_.Length(&found) && (found == kind || Fail("an unexpected field of a module type"));
}

bool ModuleReader::Unsigned(uint64_t* value) {
  return Expect(kModuleUnsigned) && decoder_.Length(value);
}

bool ModuleReader::Double(double* value) {
  uint64_t bits = 0;
  if (!Expect(kModuleDouble) || !decoder_.in().Little(sizeof bits, &bits)) return false;
  *value = std::bit_cast<double>(bits);
  return true;
}

bool ModuleReader::String(const std::function<bool(Input& body)>& read) {
  // The fields after an unsupported one are skipped, so the string must be left at its end.
  const auto read_or_skip = [&](Input& body) {
    if (read(body)) return body.left() == 0 || Fail("extra bytes in a field of a module type");
    return !unsupported_.empty() && body.Skip(body.left());
  };
  if (!Expect(kModuleString)) return false;
  if (decoder_.WithString(max_whole_bytes_, read_or_skip)) return unsupported_.empty();
  unsupported_.clear();
  return Fail("an invalid field of a module type");
}

bool ModuleReader::AddParts(Input& body) {
  for (std::string_view part; body.left() > 0;) {
    if (!body.Take(std::min(kModuleElementBytes, body.left()), &part) || !Add(part)) return false;
  }
  return true;
}

bool ModuleReader::Unsupported(std::string feature) {
  unsupported_ = std::move(feature);
  return false;
}

bool ModuleReader::End() { return Expect(kModuleEnd); }

void ModuleWriter::Unsigned(uint64_t value) {
  out_.Length(kModuleUnsigned);
  out_.Length(value);
}

void ModuleWriter::Double(double value) {
  out_.Length(kModuleDouble);
  out_.Little64(std::bit_cast<uint64_t>(value));
}

void ModuleWriter::BeginString(uint64_t size) {
  out_.Length(kModuleString);
  out_.Length(size);
  string_bytes_left_ = size;
}

bool ModuleWriter::Append(std::string_view part) {
  out_.Raw(part);
  string_bytes_left_ -= part.size();
  return Fits() && out_.Continue(string_bytes_left_);
}

}  // namespace metastore::rdb

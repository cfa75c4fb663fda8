#include "rdb/foreign_values.h"

namespace metastore::rdb {
namespace {

constexpr std::string_view kModuleAlphabet =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
constexpr int kModuleVersionBits = 10;

}  // namespace

ModuleId ModuleId::Decode(uint64_t id) {
  ModuleId decoded;
  for (int shift = 58; shift >= kModuleVersionBits; shift -= 6) {
    decoded.name.push_back(kModuleAlphabet[id >> shift & 63]);
  }
  decoded.version = static_cast<uint16_t>(id % (1 << kModuleVersionBits));
  return decoded;
}

uint64_t ModuleId::Encode() const {
  uint64_t id = 0;
  for (const char letter : name) id = id << 6 | kModuleAlphabet.find(letter);
  return id << kModuleVersionBits | version;
}

bool SkipModuleFields(Decoder& decoder, const std::string& owner) {
  uint64_t kind = 0;
  for (bool ok = true; ok && decoder.Length(&kind);) {
    switch (kind) {
      case kModuleEnd:
        return true;
      case kModuleSigned:
      case kModuleUnsigned:
        ok = decoder.SkipLengths(1);
        break;
      case kModuleFloat:
        ok = decoder.in().Skip(sizeof(float));
        break;
      case kModuleDouble:
        ok = decoder.in().Skip(sizeof(double));
        break;
      case kModuleString:
        ok = decoder.SkipString();
        break;
      default:
        return decoder.Fail("invalid data of " + owner);
    }
  }
  return false;
}

bool SkipModuleValue(Decoder& decoder, std::string* type_name) {
  uint64_t id = 0;
  if (!decoder.Length(&id)) return false;
  *type_name = ModuleId::Decode(id).name;
  return SkipModuleFields(decoder, "the module type " + *type_name);
}

bool SkipKeyMetadata(Decoder& decoder) {
  constexpr uint64_t kClassIdBytes = 4;
  uint64_t classes = 0;
  if (!decoder.Count(&classes)) return false;
  for (; classes > 0; --classes) {
    if (!decoder.in().Skip(kClassIdBytes) || !SkipModuleFields(decoder, "a module's key metadata"))
      return false;
  }
  return true;
}

bool SkipArray(Decoder& decoder) {
  enum Kind : uint64_t { kString, kInteger, kDouble, kShortString };
  uint64_t count = 0, has_cursor = 0, kind = 0;
  if (!decoder.Count(&count) || !decoder.Length(&has_cursor)) return false;
  if (has_cursor != 0 && !decoder.SkipLengths(1)) return false;
  for (; count > 0; --count) {
    if (!decoder.SkipLengths(1) || !decoder.Length(&kind)) return false;
    if (kind > kShortString) return decoder.Fail("an invalid array element");
    const bool is_number = kind == kInteger || kind == kDouble;
    if (!(is_number ? decoder.in().Skip(8) : decoder.SkipString())) return false;
  }
  return true;
}

}  // namespace metastore::rdb

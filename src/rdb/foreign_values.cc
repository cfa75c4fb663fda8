#include "rdb/foreign_values.h"

namespace metastore::rdb {
namespace {

bool SkipModuleFields(Decoder& decoder, const std::string& owner) {
  enum Kind : uint64_t { kEnd, kSigned, kUnsigned, kFloat, kDouble, kString };
  uint64_t kind = 0;
  for (bool ok = true; ok && decoder.Length(&kind);) {
    switch (kind) {
      case kEnd:
        return true;
      case kSigned:
      case kUnsigned:
        ok = decoder.SkipLengths(1);
        break;
      case kFloat:
        ok = decoder.in().Skip(sizeof(float));
        break;
      case kDouble:
        ok = decoder.in().Skip(sizeof(double));
        break;
      case kString:
        ok = decoder.SkipString();
        break;
      default:
        return decoder.Fail("invalid data of " + owner);
    }
  }
  return false;
}

}  // namespace

bool SkipModuleValue(Decoder& decoder, std::string* type_name) {
  constexpr std::string_view kAlphabet =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  uint64_t id = 0;
  if (!decoder.Length(&id)) return false;
  type_name->clear();
  for (int shift = 58; shift >= 10; shift -= 6) type_name->push_back(kAlphabet[id >> shift & 63]);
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

// Encodes and decodes sequences of fields: numbers as varints, strings with a varint length.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

#include "base/coding.h"

namespace metastore {

template <class Field>
void PutField(std::string* out, const Field& field) {
  if constexpr (std::is_scalar_v<Field>) {
    PutVarint(out, static_cast<uint64_t>(field));
  } else {
    PutBytes(out, field);
  }
}

// Returns false if the bytes end early or a number does not fit its field.
template <class Field>
[[gnu::always_inline]] inline bool TakeField(std::string_view* in, Field& field) {
  if constexpr (std::is_scalar_v<Field>) {
    uint64_t number = 0;
    if (!TakeVarint(in, &number)) return false;
    field = static_cast<Field>(number);
    return static_cast<uint64_t>(field) == number;
  } else {
    std::string_view bytes;
    if (!TakeBytes(in, &bytes)) return false;
    field = bytes;
    return true;
  }
}

template <class... Fields>
void PutFields(std::string* out, const Fields&... fields) {
  (PutField(out, fields), ...);
}

template <class... Fields>
bool TakeFields(std::string_view* in, Fields&... fields) {
  return (TakeField(in, fields) && ...);
}

}  // namespace metastore

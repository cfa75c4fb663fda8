#include "base/algorithms/float80.h"

#include <mpfr.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdlib>
#include <cstring>

namespace metastore {
namespace {

using Uint128 = unsigned __int128;

constexpr int kBits = 64;
static_assert(GMP_NUMB_BITS == kBits);
constexpr int kMaxExponent = 16384;
// Numbers up to this power of two, half of x86-64's smallest subnormal, round to zero.
constexpr int kUnderflowExponent = -16446;

constexpr int kDecimals = 17;
constexpr uint64_t kDecimalScale = 100'000'000'000'000'000;

// No midpoint between two numbers has this many significant digits.
constexpr size_t kMaxSignificantDigits = 12'000;

// Of the digits after kMaxSignificantDigits, only whether one is nonzero affects the rounding. They
// become a 1 or 0 followed by zeros, which MPFR skips instead of computing with all of them.
void ClearExcessDigits(std::string* text, bool hexadecimal) {
  const size_t end = std::min(text->find_first_of(hexadecimal ? "pP" : "eE"), text->size());
  size_t significant = 0;
  char* last_kept = nullptr;
  for (size_t i = 0; i < end; ++i) {
    char& digit = (*text)[i];
    const auto byte = static_cast<unsigned char>(digit);
    if (!(hexadecimal ? std::isxdigit(byte) : std::isdigit(byte))) continue;
    if (significant == 0 && digit == '0') continue;
    if (++significant <= kMaxSignificantDigits) {
      last_kept = &digit;
    } else if (digit != '0') {
      *last_kept = '1';
      digit = '0';
    }
  }
}

// The number digits / scale.
struct ShortDecimal {
  Uint128 digits = 0;
  uint64_t scale = 1;
};

// Reads the usual form, digits with an optional point, several times faster than MPFR does.
std::optional<ShortDecimal> ParseShortDecimal(std::string_view text) {
  constexpr size_t kMaxDigits = 38;
  if (text.empty() || text == "." || text.size() > kMaxDigits) return std::nullopt;
  ShortDecimal number;
  bool after_point = false;
  for (const char c : text) {
    if (c == '.' && !after_point) {
      after_point = true;
      continue;
    }
    if (c < '0' || c > '9' || number.scale > kDecimalScale) return std::nullopt;
    number.digits = number.digits * 10 + static_cast<unsigned>(c - '0');
    if (after_point) number.scale *= 10;
  }
  return number;
}

// The digits of significand * 2^shift.
std::string LargeIntegerDigits(uint64_t significand, int shift) {
  mpz_t integer;
  mpz_init_set_ui(integer, significand);
  mpz_mul_2exp(integer, integer, static_cast<mp_bitcnt_t>(shift));
  std::string text(mpz_sizeinbase(integer, 10) + 2, '\0');
  text.resize(std::strlen(mpz_get_str(text.data(), 10, integer)));
  mpz_clear(integer);
  return text;
}

// The digits of significand / 2^shift, rounded to kDecimals places with ties to even.
std::string FixedPointDigits(uint64_t significand, int shift) {
  if (shift >= 2 * kBits) return "0";
  Uint128 scaled = Uint128{significand} * kDecimalScale;
  if (shift > 0) {
    const Uint128 below_half = (Uint128{1} << (shift - 1)) - 1;
    scaled = (scaled + below_half + (scaled >> shift & 1)) >> shift;
  }
  std::string text = std::to_string(static_cast<uint64_t>(scaled / kDecimalScale));
  const auto fraction = static_cast<uint64_t>(scaled % kDecimalScale);
  if (fraction == 0) return text;
  // The added 1 preserves leading zeros, and the point replaces it.
  char decimals[1 + kDecimals];
  char* end = std::to_chars(decimals, std::end(decimals), kDecimalScale + fraction).ptr;
  decimals[0] = '.';
  while (end[-1] == '0') --end;
  text.append(decimals, end);
  return text;
}

}  // namespace

// An MPFR variable that needs no allocation.
class Float80::Mpfr {
 public:
  explicit Mpfr(Float80 x = {0, 0, MPFR_ZERO_KIND}) : limb_(x.significand_) {
    mpfr_custom_init_set(value_, x.kind_, x.exponent_, kBits, &limb_);
  }
  Mpfr(const Mpfr&) = delete;
  Mpfr& operator=(const Mpfr&) = delete;

  mpfr_ptr get() { return value_; }

  Float80 ToFloat80() const {
    const int kind = mpfr_custom_get_kind(value_);
    if (std::abs(kind) != MPFR_REGULAR_KIND) return {0, 0, kind};
    const mpfr_exp_t exponent = mpfr_custom_get_exp(value_);
    if (exponent > kMaxExponent) return {0, 0, (kind < 0 ? -1 : 1) * MPFR_INF_KIND};
    return {limb_, static_cast<int32_t>(exponent), kind};
  }

  // The result of an MPFR function, rounded to nearest.
  static Float80 Compute(auto function, auto... operands) {
    Mpfr result;
    function(result.get(), operands..., MPFR_RNDN);
    return result.ToFloat80();
  }
  static Float80 Combine(auto function, Float80 a, Float80 b) {
    return Compute(function, Mpfr(a).get(), Mpfr(b).get());
  }

 private:
  mp_limb_t limb_;
  mpfr_t value_;
};

Float80::Float80(double value) : Float80(Mpfr::Compute(mpfr_set_d, value)) {}

std::optional<Float80> Float80::Parse(std::string_view text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  const auto with_sign = [negative](Float80 x) { return negative ? -x : x; };

  if (const std::optional<ShortDecimal> decimal = ParseShortDecimal(text)) {
    MPFR_DECL_INIT(digits, 2 * kBits);
    mpfr_set_ui_2exp(digits, static_cast<uint64_t>(decimal->digits >> kBits), kBits, MPFR_RNDN);
    mpfr_add_ui(digits, digits, static_cast<uint64_t>(decimal->digits), MPFR_RNDN);
    return with_sign(Mpfr::Compute(mpfr_div_ui, digits, decimal->scale));
  }

  // Unlike strtold, MPFR accepts "@inf@" and '@' before an exponent.
  if (text.empty() || text.find('@') != text.npos) return std::nullopt;
  if (text[0] != '.' && !std::isalnum(static_cast<unsigned char>(text[0]))) return std::nullopt;
  const bool hexadecimal = text.starts_with("0x") || text.starts_with("0X");
  std::string copy(text);
  if (copy.size() > kMaxSignificantDigits) ClearExcessDigits(&copy, hexadecimal);
  Mpfr parsed;
  char* end = nullptr;
  const int error_sign =
      mpfr_strtofr(parsed.get(), copy.c_str(), &end, hexadecimal ? 16 : 10, MPFR_RNDN);
  if (end != copy.data() + copy.size()) return std::nullopt;

  const Float80 number = parsed.ToFloat80();
  if (number.kind_ == MPFR_REGULAR_KIND) {
    const int order = mpfr_cmp_ui_2exp(parsed.get(), 1, kUnderflowExponent);
    if (order < 0 || (order == 0 && error_sign >= 0)) return std::nullopt;
    return with_sign(number);
  }
  const bool literal_infinity = text[0] == 'i' || text[0] == 'I';
  const bool exact_zero = number.kind_ == MPFR_ZERO_KIND && error_sign == 0;
  if (!literal_infinity && !exact_zero) return std::nullopt;
  return with_sign(number);
}

std::string Float80::ToString() const {
  if (kind_ == MPFR_NAN_KIND) return "nan";
  if (!IsFinite()) return kind_ < 0 ? "-inf" : "inf";
  std::string text = exponent_ > kBits ? LargeIntegerDigits(significand_, exponent_ - kBits)
                                       : FixedPointDigits(significand_, kBits - exponent_);
  if (kind_ < 0 && text != "0") text.insert(text.begin(), '-');
  return text;
}

bool Float80::IsFinite() const {
  return kind_ != MPFR_NAN_KIND && std::abs(kind_) != MPFR_INF_KIND;
}

Float80::operator double() const { return mpfr_get_d(Mpfr(*this).get(), MPFR_RNDN); }
Float80::operator int64_t() const { return mpfr_get_si(Mpfr(*this).get(), MPFR_RNDZ); }

Float80 operator-(Float80 x) { return {x.significand_, x.exponent_, -x.kind_}; }
Float80 operator+(Float80 a, Float80 b) { return Float80::Mpfr::Combine(mpfr_add, a, b); }
Float80 operator-(Float80 a, Float80 b) { return Float80::Mpfr::Combine(mpfr_sub, a, b); }
Float80 operator*(Float80 a, Float80 b) { return Float80::Mpfr::Combine(mpfr_mul, a, b); }
Float80 operator/(Float80 a, Float80 b) { return Float80::Mpfr::Combine(mpfr_div, a, b); }

std::partial_ordering operator<=>(Float80 a, Float80 b) {
  if (a.kind_ == MPFR_NAN_KIND || b.kind_ == MPFR_NAN_KIND) return std::partial_ordering::unordered;
  return mpfr_cmp(Float80::Mpfr(a).get(), Float80::Mpfr(b).get()) <=> 0;
}

Float80 ceil(Float80 x) { return Float80::Mpfr::Compute(mpfr_rint_ceil, Float80::Mpfr(x).get()); }
Float80 sqrt(Float80 x) { return Float80::Mpfr::Compute(mpfr_sqrt, Float80::Mpfr(x).get()); }
Float80 ldexp(Float80 x, int exponent) {
  return Float80::Mpfr::Compute(mpfr_mul_2si, Float80::Mpfr(x).get(), exponent);
}

}  // namespace metastore

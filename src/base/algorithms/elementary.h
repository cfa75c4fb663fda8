// Trigonometric, exponential and logarithmic functions with the same bits on every machine. Geo
// commands and scripts can store their results, and the C library's last bits differ between its
// versions and between processors.
//
// The linker replaces pow with Power() in the whole program, because Lua's `^` calls it.
#pragma once

#include <cstdint>

namespace metastore {

// Special values, including the sign of a NaN, are those of glibc on x86-64.
double Sine(double radians);
double Cosine(double radians);
double Tangent(double radians);
double ArcSine(double x);
double ArcCosine(double x);
double ArcTangent(double x);
double ArcTangent(double y, double x);  // the angle of the point (x, y), from -pi to pi
double Exponential(double x);
double Logarithm(double x);
double DecimalLogarithm(double x);
double Power(double x, double y);
double HyperbolicSine(double x);
double HyperbolicCosine(double x);
double HyperbolicTangent(double x);

// Computes the functions above. Arguments are within the function's domain and never NaN. Those of
// the logarithms and Pow are finite, and their x is positive.
class MathKernels {
 public:
  virtual double Sin(double x) const = 0;
  virtual double Cos(double x) const = 0;
  virtual double Tan(double x) const = 0;
  virtual double Asin(double x) const = 0;
  virtual double Acos(double x) const = 0;
  virtual double Atan(double x) const = 0;
  virtual double Atan2(double y, double x) const = 0;
  virtual double Exp(double x) const = 0;
  virtual double Log(double x) const = 0;
  virtual double Log10(double x) const = 0;
  virtual double Pow(double x, double y) const = 0;
  virtual double Sinh(double x) const = 0;
  virtual double Cosh(double x) const = 0;
  virtual double Tanh(double x) const = 0;

 protected:
  ~MathKernels() = default;
};

// SLEEF. This is the default of every thread.
const MathKernels& PortableMath();
// The results of state machines 2 and 3, computed by the x87 unit where there is one.
const MathKernels& LegacyMath();
// The same results computed in software, as LegacyMath() does on other processors.
const MathKernels& EmulatedLegacyMath();

// Selects the kernels of the calling thread for its lifetime. The choice cannot be a parameter,
// because Lua's interpreter and compiler call pow.
class MathScope {
 public:
  explicit MathScope(const MathKernels& kernels);
  ~MathScope();
  MathScope(const MathScope&) = delete;
  MathScope& operator=(const MathScope&) = delete;

 private:
  const MathKernels* const previous_;
};

// A hash of the selected kernels' results for a fixed sample of arguments. SLEEF promises equal
// results across processors but not across its releases, so the server checks this at start-up.
uint64_t MathFingerprint();
inline constexpr uint64_t kPortableMathFingerprint = 0x98120ff142bf6eae;

}  // namespace metastore

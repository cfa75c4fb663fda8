// Powers, exponentials and logarithms with the same bits on every machine, for the reasons that
// trigonometry.h gives. pow itself is Power() in all that links libbase: Lua's `^` calls it, and
// the Makefile has the linker put __wrap_pow in its place.
#pragma once

namespace metastore {

// Special values are those of the C library's functions.
double Exponential(double x);
double Logarithm(double x);
double DecimalLogarithm(double x);
double Power(double x, double y);
double HyperbolicSine(double x);
double HyperbolicCosine(double x);
double HyperbolicTangent(double x);

}  // namespace metastore

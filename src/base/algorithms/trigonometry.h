// Sine, cosine and arc sine with the same bits on every machine: replicas must agree on distances,
// and the C library's functions differ between its versions and between processors in some last
// bits. They are made of additions and multiplications of the x87 format, which all x86-64 machines
// share; of ten thousand results some thirteen differ from the C library's, by the last bit.
#pragma once

namespace metastore {

// Special values are those of the C library's functions.
double Sine(double radians);
double Cosine(double radians);
double Tangent(double radians);
double ArcSine(double x);
double ArcCosine(double x);
double ArcTangent(double x);
double ArcTangent(double y, double x);  // the angle of the point (x, y), from -pi to pi

}  // namespace metastore

// The index is a Z-order curve (Morton, 1966) over a grid with 2^level cells on each axis. A search
// is planned on each axis separately, in cell numbers; bits are interleaved only to form scores.
// The choice of level and the order of cells are visible in unsorted and COUNT ANY results, which
// can be stored, so neither may change.
#include "types/geo.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "base/algorithms/elementary.h"
#include "base/algorithms/x86_numbers.h"

namespace metastore::types {
namespace {

constexpr int kMaxLevel = 26;  // bits of each coordinate
constexpr double kEarthRadiusMetres = 6372797.560856;
// Half the length of the equator in the projection.
constexpr double kMercatorMaxMetres = 20037726.37;
constexpr double kRadiansPerDegree = M_PI / 180.0;

double Radians(double degrees) { return degrees * kRadiansPerDegree; }
double Degrees(double radians) { return radians / kRadiansPerDegree; }

// A coordinate from -limit to limit degrees.
struct Axis {
  // The upper limit itself maps to cell 2^level, one past the grid.
  uint32_t CellAt(double degrees, int level) const {
    return static_cast<uint32_t>((degrees + limit) / (2 * limit) * (1 << level));
  }
  double StartOf(uint32_t cell, int level) const {
    return static_cast<double>(cell) / (1 << level) * (2 * limit) - limit;
  }
  double MiddleOf(uint32_t cell) const {
    return std::clamp((StartOf(cell, kMaxLevel) + StartOf(cell + 1, kMaxLevel)) / 2, -limit, limit);
  }

  double limit;
};
constexpr Axis kLongitudes{kMaxLongitude};
constexpr Axis kLatitudes{kMaxLatitude};
// Textual geohashes include the poles.
constexpr Axis kAllLatitudes{90};

// Latitude in the even bits, longitude in the odd ones.
constexpr uint64_t kLatitudeBits = 0x5555555555555555;

// Bit i to bit 2i.
uint64_t Spread(uint32_t value) {
  uint64_t bits = value;
  bits = (bits | bits << 16) & 0x0000ffff0000ffff;
  bits = (bits | bits << 8) & 0x00ff00ff00ff00ff;
  bits = (bits | bits << 4) & 0x0f0f0f0f0f0f0f0f;
  bits = (bits | bits << 2) & 0x3333333333333333;
  return (bits | bits << 1) & kLatitudeBits;
}

uint32_t Gather(uint64_t bits) {
  bits &= kLatitudeBits;
  bits = (bits | bits >> 1) & 0x3333333333333333;
  bits = (bits | bits >> 2) & 0x0f0f0f0f0f0f0f0f;
  bits = (bits | bits >> 4) & 0x00ff00ff00ff00ff;
  bits = (bits | bits >> 8) & 0x0000ffff0000ffff;
  return static_cast<uint32_t>(bits | bits >> 16);
}

uint64_t ZOrder(uint32_t column, uint32_t row) { return Spread(column) << 1 | Spread(row); }

uint64_t ZOrderOf(const GeoPoint& point, Axis latitudes) {
  return ZOrder(kLongitudes.CellAt(point.longitude, kMaxLevel),
                latitudes.CellAt(point.latitude, kMaxLevel));
}

// The projection of a search on one axis: `reach` degrees to both sides of `centre`. A side is -1
// or 1 for the adjacent cells, which wrap around, and 0 for the centre's own cell.
struct Extent {
  uint32_t Cell(int side, int level) const {
    const uint32_t own = axis.CellAt(centre, level);
    return side == 0 ? own : (own + side) % (uint32_t{1} << level);
  }
  // How many degrees the extent continues past the cell on that side; negative if it ends before.
  double Overhang(uint32_t cell, int side, int level) const {
    return side * (centre + side * reach - axis.StartOf(side > 0 ? cell + 1 : cell, level));
  }
  bool ExceedsThreeCells(int level) const {
    return Overhang(Cell(-1, level), -1, level) > 0 || Overhang(Cell(1, level), 1, level) > 0;
  }
  // The cells to read, indexed by side + 1. The coarsest grid is always read whole.
  std::array<std::optional<uint32_t>, 3> Cells(int level) const {
    std::array<std::optional<uint32_t>, 3> cells;
    for (const int side : {-1, 0, 1}) {
      if (level > 1 && Overhang(Cell(0, level), side, level) < 0) continue;
      cells[side + 1] = Cell(side, level);
    }
    return cells;
  }

  Axis axis;
  double centre;
  double reach = 0;
};

// The finest level at which half a cell is wider than `metres`, or 1. Cells count as half as wide
// beyond each of two parallels.
int FinestLevel(double metres, double latitude) {
  constexpr double kNarrowingParallels[] = {66, 80};
  double span = kMercatorMaxMetres;
  for (const double parallel : kNarrowingParallels) {
    if (std::fabs(latitude) > parallel) span /= 2;
  }
  // The level is the greatest with 2^level < span / metres.
  const int level = std::clamp(std::ilogb(span / std::fabs(metres)), 1, kMaxLevel);
  return level == 1 || std::ldexp(metres, level) < span ? level : level - 1;
}

struct SearchPlan {
  Extent columns, rows;
  int level;
};

SearchPlan PlanSearch(const GeoShape& shape) {
  const double x = shape.box ? shape.width / 2 : shape.radius;
  const double y = shape.box ? shape.height / 2 : shape.radius;
  const double farthest = shape.box ? std::sqrt(x * x + y * y) : shape.radius;
  SearchPlan plan{{kLongitudes, shape.centre.longitude},
                  {kLatitudes, shape.centre.latitude},
                  FinestLevel(farthest * shape.metres_per_unit, shape.centre.latitude)};
  if (plan.level == 1) return plan;
  const auto arc = [&](double units) { return units * shape.metres_per_unit / kEarthRadiusMetres; };
  plan.rows.reach = Degrees(arc(y));
  // A distance spans the most longitude on the parallel nearest to a pole.
  const double parallel = std::fabs(plan.rows.centre) + plan.rows.reach;
  plan.columns.reach = Degrees(arc(x) / Cosine(Radians(parallel)));
  if (plan.columns.ExceedsThreeCells(plan.level) || plan.rows.ExceedsThreeCells(plan.level)) {
    --plan.level;
  }
  return plan;
}

// The even-odd rule, with a ray that runs east from the point.
bool IsInPolygon(const GeoShape& shape, const GeoPoint& point) {
  if (point.longitude < shape.south_west.longitude ||
      point.longitude > shape.north_east.longitude || point.latitude < shape.south_west.latitude ||
      point.latitude > shape.north_east.latitude) {
    return false;
  }
  size_t crossings = 0;
  GeoPoint previous = shape.vertices.back();
  for (const GeoPoint& vertex : shape.vertices) {
    GeoPoint south = std::exchange(previous, vertex), north = vertex;
    if (south.latitude > north.latitude) std::swap(south, north);
    if (point.latitude < south.latitude || point.latitude >= north.latitude) continue;
    crossings += (point.longitude - south.longitude) * (north.latitude - south.latitude) <
                 (north.longitude - south.longitude) * (point.latitude - south.latitude);
  }
  return crossings % 2 != 0;
}

// The cells of the finest grid that covers the rectangle with few of them.
std::vector<GeoScores> BoxesBetween(const GeoPoint& south_west, const GeoPoint& north_east) {
  constexpr uint64_t kMaxCells = 16;
  for (int level = kMaxLevel;; --level) {
    const uint32_t west = kLongitudes.CellAt(south_west.longitude, level);
    const uint32_t east = kLongitudes.CellAt(north_east.longitude, level);
    const uint32_t south = kLatitudes.CellAt(south_west.latitude, level);
    const uint32_t north = kLatitudes.CellAt(north_east.latitude, level);
    if (uint64_t{east - west + 1} * (north - south + 1) > kMaxCells) continue;
    const uint64_t scores_per_cell = uint64_t{1} << 2 * (kMaxLevel - level);
    std::vector<GeoScores> boxes;
    for (uint32_t column = west; column <= east; ++column) {
      for (uint32_t row = south; row <= north; ++row) {
        const uint64_t first = ZOrder(column, row) * scores_per_cell;
        boxes.push_back({first, first + scores_per_cell});
      }
    }
    std::ranges::sort(boxes, {}, &GeoScores::first);
    return boxes;
  }
}

}  // namespace

uint64_t EncodeGeo(const GeoPoint& point) { return ZOrderOf(point, kLatitudes); }

GeoPoint DecodeGeo(double score) {
  const uint64_t bits = x86::ToUint64(score);
  return {kLongitudes.MiddleOf(Gather(bits >> 1)), kLatitudes.MiddleOf(Gather(bits))};
}

std::string GeoHashText(double score) {
  static constexpr char kAlphabet[] = "0123456789bcdefghjkmnpqrstuvwxyz";
  const uint64_t bits = ZOrderOf(DecodeGeo(score), kAllLatitudes);
  std::string text;
  for (int shift = 2 * kMaxLevel - 5; shift >= 0; shift -= 5) text += kAlphabet[bits >> shift & 31];
  // Two bits are left; Redis shows none of them.
  return text + '0';
}

double DistanceInMetres(const GeoPoint& a, const GeoPoint& b) {
  const double a_latitude = Radians(a.latitude), a_longitude = Radians(a.longitude);
  const double b_latitude = Radians(b.latitude), b_longitude = Radians(b.longitude);
  const double u = Sine((b_latitude - a_latitude) / 2);
  const double v = Sine((b_longitude - a_longitude) / 2);
  const double half_chord = std::sqrt(u * u + Cosine(a_latitude) * Cosine(b_latitude) * v * v);
  // Of opposite points it may be rounded up.
  return 2.0 * kEarthRadiusMetres * ArcSine(std::min(half_chord, 1.0));
}

GeoShape GeoShape::Polygon(std::vector<GeoPoint> vertices) {
  GeoPoint low = vertices.front(), high = low;
  double x = 0, y = 0, z = 0;
  for (const auto& [longitude, latitude] : vertices) {
    low = {std::min(low.longitude, longitude), std::min(low.latitude, latitude)};
    high = {std::max(high.longitude, longitude), std::max(high.latitude, latitude)};
    const double from_axis = Cosine(Radians(latitude));
    x += from_axis * Cosine(Radians(longitude));
    y += from_axis * Sine(Radians(longitude));
    z += Sine(Radians(latitude));
  }
  GeoShape shape;
  shape.centre = {Degrees(ArcTangent(y, x)), Degrees(ArcTangent(z, std::sqrt(x * x + y * y)))};
  shape.vertices = std::move(vertices);
  shape.south_west = low;
  shape.north_east = high;
  return shape;
}

std::optional<double> GeoShape::DistanceWithin(const GeoPoint& point) const {
  if (!vertices.empty()) {
    if (!IsInPolygon(*this, point)) return std::nullopt;
    return DistanceInMetres(centre, point);
  }
  if (box) {
    const double aside = DistanceInMetres(point, GeoPoint{centre.longitude, point.latitude});
    const double up = DistanceInMetres(point, GeoPoint{point.longitude, centre.latitude});
    if (aside > width * metres_per_unit / 2 || up > height * metres_per_unit / 2) {
      return std::nullopt;
    }
    return DistanceInMetres(centre, point);
  }
  // Most of those without are too far north or south, which is told without a sine.
  const double limit = radius * metres_per_unit;
  constexpr double kMoreThanRounding = 1 + 1e-9;
  const double up = kEarthRadiusMetres * std::fabs(Radians(point.latitude - centre.latitude));
  if (up > limit * kMoreThanRounding) return std::nullopt;
  const double distance = DistanceInMetres(centre, point);
  if (distance > limit) return std::nullopt;
  return distance;
}

std::vector<GeoScores> BoxesAround(const GeoShape& shape) {
  if (!shape.vertices.empty()) return BoxesBetween(shape.south_west, shape.north_east);
  static constexpr std::pair<int, int> kReadOrder[] = {{0, 0}, {0, 1},  {0, -1}, {1, 0},  {-1, 0},
                                                       {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
  const SearchPlan plan = PlanSearch(shape);
  const auto columns = plan.columns.Cells(plan.level);
  const auto rows = plan.rows.Cells(plan.level);
  const uint64_t scores_per_cell = uint64_t{1} << 2 * (kMaxLevel - plan.level);
  std::vector<GeoScores> boxes;
  boxes.reserve(std::size(kReadOrder));
  for (const auto& [east, north] : kReadOrder) {
    const std::optional<uint32_t> column = columns[east + 1], row = rows[north + 1];
    if (!column || !row) continue;
    const uint64_t first = ZOrder(*column, *row) * scores_per_cell;
    boxes.push_back({first, first + scores_per_cell});
  }
  // On the coarsest grid both sides are the same cell.
  boxes.erase(std::unique(boxes.begin(), boxes.end()), boxes.end());
  return boxes;
}

}  // namespace metastore::types

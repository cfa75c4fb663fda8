#include "tests/script/lua_fixture.h"

namespace metastore::script {
namespace {

using MathTest = LuaTest;

TEST_F(MathTest, RandomNumbersAreRedissOfTheSameSeed) {
  Check({
      {"math.randomseed(0) return math.random(), math.random(5), math.random(3, 7), "
       "math.random(-5, 5), math.random(2^31 - 1), math.random(2^32 + 5)",
       "0.1708280361121651, 4, 3, 4, 1239749841, 4"},
      {"math.randomseed(-1) return math.random(), math.random()",
       "0.3000257272739083, 0.045311516171931993"},
      {"math.randomseed(2^32 + 5) return math.random(), math.random()",
       "0.52483957937212644, 0.2728543017398819"},
      {"math.randomseed(7) for i = 1, 10000 do math.random() end return math.random()",
       "0.53363848828414384"},
      {"return math.random(0)", "error: bad argument #1 to 'random' (interval is empty)"},
      {"return math.random(2, 1)", "error: bad argument #2 to 'random' (interval is empty)"},
      {"return math.random(1, 2, 3)", "error: wrong number of arguments"},
      {"return math.random('x')",
       "error: bad argument #1 to 'random' (number expected, got string)"},
      {"return math.randomseed()",
       "error: bad argument #1 to 'randomseed' (number expected, got no value)"},
  });
}

TEST_F(MathTest, FunctionsReturnWhatRedissDo) {
  Check({
      {"return math.exp(1), math.log(2), math.log10(1000), math.pow(2, 0.5), 2 ^ 0.5, 10 ^ -2, 2 ^ "
       "100, math.sqrt(2)",
       "2.7182818284590451, 0.69314718055994529, 3, 1.4142135623730951, 1.4142135623730951, 0.01, "
       "1.2676506002282294e+30, 1.4142135623730951"},
      // acos(0.5) differs from Redis's 1.0471975511965979 in the last bit.
      {"return math.sin(1), math.cos(1), math.tan(1), math.asin(1), math.acos(0.5), math.atan(1), "
       "math.atan2(1, -2)",
       "0.8414709848078965, 0.54030230586813977, 1.5574077246549023, 1.5707963267948966, "
       "1.0471975511965976, 0.78539816339744828, 2.677945044588987"},
      {"return math.sinh(1), math.cosh(1), math.tanh(1), math.sin(1e22), math.cos(-1e300)",
       "1.1752011936438014, 1.5430806348152437, 0.76159415595576485, -0.85220084976718879, "
       "-0.57538611195754907"},
      {"return math.abs(-3), math.ceil(1.5), math.floor(-1.5), math.fmod(-5, 3), math.mod(5, 3), "
       "math.max(1, 3, 2), math.min(3, 1, 2)",
       "3, 2, -2, -2, 2, 3, 1"},
      {"return math.frexp(10), math.ldexp(0.5, 3), math.deg(math.pi), math.rad(180), math.huge",
       "0.625, 4, 180, 3.1415926535897931, inf"},
      {"return math.modf(-1.5)", "-1, -0.5"},
      {"return math.sin()", "error: bad argument #1 to 'sin' (number expected, got no value)"},
      {"return math.pow(1)", "error: bad argument #2 to 'pow' (number expected, got no value)"},
  });
}

TEST_F(MathTest, ANanIsPrintedWithItsSign) {
  Check(
      {{"local a, b = 0 / 0, -(0 / 0) return a .. '', b .. '', "
        "string.format('%06.2f|%-5G|%+e|% g|%5.1f', a, b, b, b, 1)",
        R"("-nan", "nan", "  -nan|NAN  |+nan| nan|  1.0")"}});
}

TEST_F(MathTest, SpecialValuesAreRediss) {
  Check({
      {"return tostring(math.log(-1)), tostring(math.log10(-1)), tostring(math.asin(2)), "
       "tostring(math.acos(2)), tostring((-8) ^ (1 / 3)), tostring(math.sin(1 / 0)), "
       "tostring(math.tan(1 / 0))",
       R"("-nan", "nan", "nan", "nan", "-nan", "-nan", "-nan")"},
      {"return math.log(0), math.exp(1000), math.exp(-1000), 0 ^ 0, 0 ^ -1, (-2) ^ 3, (-1) ^ (1 / "
       "0), 2 ^ 1024, 2 ^ -1074, math.atan2(0, -1)",
       "-inf, inf, 0, 1, inf, -8, 1, inf, 4.9406564584124654e-324, 3.1415926535897931"},
  });
}

}  // namespace
}  // namespace metastore::script

-- Computations whose results could depend on the processor. KEYS[1] names a workload. The script
-- stores a hash of its results under that key, and returns the results themselves if ARGV[1] is set.
local random = math.random
local lines = {}

local function show(value)
  if type(value) == 'table' then return cjson.encode(value) end
  if type(value) ~= 'number' then return tostring(value) end
  return ('%08x%08x'):format(struct.unpack('>I4I4', struct.pack('>d', value)))
end
local function note(...)
  local words = {...}
  for i = 1, select('#', ...) do words[i] = show(words[i]) end
  lines[#lines + 1] = table.concat(words, ' ')
end
local function from_bits(high, low) return (struct.unpack('>d', struct.pack('>I4I4', high, low))) end

local special = {
  0, from_bits(0x80000000, 0), 1, -1, 0.1, -0.5, 3, 1e308, 5e-324, 1 / 0, -1 / 0, '-inf', 'x',
  from_bits(0x7ff80000, 1), from_bits(0xfff80000, 2), from_bits(0x7ff00000, 3),
}
local out_of_range = {
  -1, -1.5, 200, 2 ^ 31 + 65, -2 ^ 31 - 1, 2 ^ 32 + 1, 2 ^ 63, -2 ^ 63, 2 ^ 63 + 2048, 2 ^ 64, 1e300,
  -1e300, 1 / 0, -1 / 0, 0 / 0,
}

local function with_each(values, expressions)
  for _, text in ipairs(expressions) do
    local run = assert(loadstring('local a, b = ... return ' .. text))
    for _, a in ipairs(values) do
      for _, b in ipairs(text:find('%f[%w]b%f[%W]') and values or {0}) do
        note(text, a, b, pcall(run, a, b))
      end
    end
  end
end

local workloads = {}

function workloads.arithmetic()
  with_each(special, {
    'a + b', 'a - b', 'a * b', 'a / b', 'a % b', '-a', 'math.fmod(a, b)', 'math.ldexp(a, b)',
    'math.min(a, b), math.max(a, b)', 'math.floor(a), math.ceil(a), math.sqrt(a), math.abs(a)',
    'math.modf(a)', 'math.frexp(a)', 'math.deg(a), math.rad(a)', 'tostring(a - a), bit.tobit(a)',
    'struct.pack("f", a), cmsgpack.pack(a)', 'tonumber(tostring(a))',
  })
  -- A fused multiply-add changes these, also where the compiler folds constants.
  local state = 1
  for _ = 1, 50 do
    state = (state * 1103515245 + 12345) % 2147483647
    note(state, state % 0.1, 5.5 % 0.1)
  end
end

function workloads.casts()
  with_each(out_of_range, {
    '("%d %x %u %o %c"):format(a, a, a, a, a)', '("abc"):sub(a, b)', '("abc"):byte(a)',
    '("abc"):find("c", a)', 'select("#", unpack({1, 2}, a, b))', 'select(a, 1, 2)', 'string.char(a)',
    'tonumber("11", a)', 'table.remove({1, 2}, a)', 'next({[a] = 1})', 'math.random(a)',
    'struct.pack("i8", a)', 'cmsgpack.pack(a)', 'cjson.encode({[a] = 1})', 'redis.set_repl(a)',
    'redis.call("ECHO", a)',
  })
  for i, score in ipairs(out_of_range) do
    redis.pcall('ZADD', 'scores', score, i)
    note(redis.call('GEOPOS', 'scores', i), redis.call('GEOHASH', 'scores', i))
  end
  -- HyperLogLogs whose estimates exceed 64 bits: all registers are 50, 51 or 63.
  for _, registers in ipairs {'\178\44\203', '\243\60\207', '\255\255\255'} do
    redis.call('SET', 'full', 'HYLL' .. ('\0'):rep(11) .. '\128' .. registers:rep(4096))
    note(redis.pcall('PFCOUNT', 'full'))
  end
  -- Bytes above 127, where the signedness of char matters.
  note(loadstring('\200'))
  note('\200' < 'a', ('%q'):format('\200'), ('\200a'):upper(), cjson.encode('\200'))
  redis.call('SADD', 'bytes', '\1', 'z', '\200')
  note(redis.call('SSCAN', 'bytes', 0, 'MATCH', '[a-\200]'))
end

function workloads.increments()
  for i = 1, 200 do
    local delta = random(-1e9, 1e9) .. '.' .. random(1e9)
    if i % 2 == 0 then delta = delta .. 'e' .. random(-30, 15) end
    note(redis.call('INCRBYFLOAT', 'sum' .. i % 20, delta))
    note(redis.call('HINCRBYFLOAT', 'sums', i % 7, delta))
  end
  for _, delta in ipairs {'0x1.8p-3', '1e-4950', '1e-4951', '1e4932', '1e4932', '2e4932', 'inf'} do
    note(redis.pcall('INCRBYFLOAT', 'extreme', delta))
  end
end

function workloads.functions()
  local unary = {}
  for name in ('sin cos tan asin acos atan exp log log10 sinh cosh tanh'):gmatch('%w+') do
    unary[#unary + 1] = 'math.' .. name .. '(a)'
  end
  local ordinary = {}
  for i = 1, 20 do ordinary[i] = math.ldexp(random() - 0.3, i % 10) end
  for _, values in ipairs {special, ordinary} do
    with_each(values, unary)
    with_each(values, {'a ^ b', 'math.atan2(a, b)'})
  end
end

-- The compiler computes this, so a cached script must not outlive a change of the version.
function workloads.constants() note(1.4 ^ 2000) end

function workloads.distances()
  for i = 1, 100 do redis.call('GEOADD', 'places', random() * 360 - 180, random() * 170 - 85, i) end
  redis.call('GEORADIUS', 'places', 13, 52, 30000, 'km', 'STOREDIST', 'kilometres')
  note(redis.call('ZRANGE', 'kilometres', 0, -1, 'WITHSCORES'))
end

redis.call('FLUSHDB')
math.randomseed(1)
workloads[KEYS[1]]()
redis.call('SET', KEYS[1], redis.sha1hex(table.concat(lines, '\n')):sub(1, 16))
return ARGV[1] and lines

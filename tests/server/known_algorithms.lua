-- Workloads of known_algorithms_test.cc. Each passes its results to `note`. The recorded values
-- depend on this text, so add new workloads in a new file.
local random = math.random
local function pick(list) return list[random(#list)] end
local function join(list, most)
  local parts = {}
  for i = 1, random(0, most) do parts[i] = pick(list) end
  return table.concat(parts)
end
local workloads = {}

function workloads.doubles(note)
  for exponent = -1074, 1023, 7 do
    local decimal = tonumber(random(-999, 999) .. 'e' .. random(-12, 25))
    note(redis.call('ZINCRBY', 'scores', decimal, exponent))
    local row = {math.ldexp(1, exponent)}
    for i = 2, 40 do row[i] = math.ldexp(random() + random() / 2 ^ 31, exponent + i % 7) end
    redis.call('RPUSH', 'numbers', unpack(row))
    note(redis.call('LPOP', 'numbers', #row))
  end
end

function workloads.geo(note)
  for _ = 1, 150 do
    local x = pick {-180, 180, 0, 179.99, random() * 360 - 180, random() * 360 - 180}
    local y = pick {-85.05112878, 85.05112878, 0, 66, -67, 80, 81, random() * 170 - 85}
    local degrees = 2 ^ random(-16, 8) * random()
    local points = {}
    for i = 1, 16 do
      points[3 * i - 2] = (x + 180 + random(-3, 3) * degrees / 3) % 360 - 180
      points[3 * i - 1] = math.max(-85.05, math.min(85.05, y + random(-3, 3) * degrees / 3))
      points[3 * i] = i
    end
    redis.call('GEOADD', 'places', unpack(points))
    local km = degrees * 111
    note(redis.call('GEORADIUS', 'places', x, y, km, 'km', 'WITHHASH', 'WITHCOORD'))
    note(redis.call('GEOSEARCH', 'places', 'FROMLONLAT', x, y, 'BYBOX', km, 2 * km, 'km'))
    note(redis.call('GEORADIUS', 'places', x, y, km, 'km', 'COUNT', 5))
    note(redis.call('GEORADIUS', 'places', x, y, km, 'km', 'COUNT', 3, 'ANY', 'STORE', 'near'))
  end
end

function workloads.sort_ties(note)
  for size = 1, 90 do
    redis.call('RPUSH', 'items', size)
    redis.call('SET', 'weight' .. size, random(6))
    redis.call('SORT', 'items', 'BY', 'weight*', 'ALPHA', pick {'ASC', 'DESC'},
               'LIMIT', random(size) - 1, random(size), 'STORE', 'sorted')
    note(redis.call('LRANGE', 'sorted', 0, -1))
  end
end

function workloads.hyperloglog(note)
  for _ = 1, 40 do
    local elements = {}
    for i = 1, 50 do elements[i] = random(1e9) end
    note(redis.call('PFADD', 'grows', unpack(elements)), redis.call('GET', 'grows'))
  end
  note(redis.call('PFCOUNT', 'grows'))
  -- Adjacent and non-canonical runs, which hashed elements rarely produce.
  local function crowded()
    local runs, left = '', 16384
    for _ = 1, 60 do
      local n = random(4)
      runs = runs .. string.char(unpack(pick {{n - 1}, {64, n - 1}, {127 + n}, {131 + n}}))
      left = left - n
    end
    return 'HYLL\1' .. ('\0'):rep(11) .. runs .. struct.pack('>H', 0x4000 + left - 1)
  end
  for _ = 1, 30 do
    redis.call('MSET', 'into', crowded(), 'from', crowded())
    redis.call('PFMERGE', 'into', 'from')
    note(redis.call('GET', 'into'))
  end
end

function workloads.dump(note)
  for size = 0, 600, 13 do
    redis.call('SET', 'plain', ('x'):rep(size))
    local payload = redis.call('DUMP', 'plain')
    note(payload, redis.call('RESTORE', 'copy', 0, payload, 'REPLACE'))
  end
end

function workloads.patterns(note)
  local elements = {
    'a', 'b', '.', '.-', '.*', 'a?', '%a+', '%d', '%S', '%w*', '%p', '%z', '%U', '%l', '%x', '%c',
    '(', ')', '()', '(.)', '(%w+)', '%1', '%2', '%0', '%b()', '%baa', '%b', '%f', '%f[%w]', '%f[%z]',
    '[', '[', '[^', ']', ']', '[a-c]', '[^%s]', '[]-a]', '[a-%%]', '[b-\200]', '[0-9a-fA-F_%.]-',
    '%', '-', '*', '+', '?', '^', '$', '\0', '\255', ('.?'):rep(5), ('()'):rep(17),
  }
  local letters = {'a', 'a', 'b', 'ab', 'Z', '1', ' ', '(', ')', ']', '-', '%', '^', '\0', '\200'}
  local replacements = {'', '<%0>', '%1%2', '%%', 'x%', 7, {a = 'A', b = {}}, string.upper}
  for i = 1, 1500 do
    local pattern, text = join(elements, 5), join(letters, 12)
    if i % 20 == 0 then pattern, text = join(elements, 1), join(letters, 700) end
    note(pcall(string.find, text, pattern, random(-4, 4)))
    note(pcall(string.match, text, pattern))
    note(pcall(string.gsub, text, pattern, pick(replacements), pick {0, 1, 3, 1000, 1000}))
    local next_match = text:gmatch(pattern)
    for _ = 1, 3 do note(pcall(next_match)) end
  end
end

function workloads.struct(note)
  local options = {
    'b', 'B', 'h', 'H', 'i', 'I', 'l', 'L', 'T', 'f', 'd', 's', 'x', 'c', 'c0', 'Bc0', 'c3', 'i3',
    'I7', 'i0', 'i16', 'i33', '<', '>', '>', ' ', '!', '!', '!4', '!3', '!0', '2', 'q', '?',
    'c2147483648', '!99999999999999999999',
  }
  local values = {0, 1, 2, -1, 255, -129, 1.5, 2 ^ 40, 2 ^ 63, -2 ^ 70, '12', '3', ('7'):rep(290)}
  for _ = 1, 1500 do
    local format = join(options, 5)
    note(pcall(struct.size, format))
    local ok, packed = pcall(struct.pack, format, pick(values), pick(values), pick(values))
    note(ok, packed)
    note(pcall(struct.unpack, format, packed, pick {1, 1, 1, 1, 2, 0, -1, 400}))
  end
end

-- Returns a hash of the workload's results. `hash` maps a string to a short string.
local function run(name, seed, hash)
  math.randomseed(seed)
  local state = ''
  workloads[name](function(...) state = hash(state .. cmsgpack.pack {...}) end)
  return state
end

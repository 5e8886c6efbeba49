-- Returns the name of each group of operations, and then its results as one string.
local inf, nan = math.huge, 0 / 0
local edges = {nan, -nan, inf - inf, math.sqrt(-1), tonumber('nan'),
  (struct.unpack('>d', '\127\240\0\0\0\0\0\7')), (struct.unpack('>f', '\255\128\0\7'))}
for _, x in ipairs({0, 5e-324, 1e-300, 0.1, 0.5, 1, 1.5, 2, 3, 10, 709.9, 2147483648, 4294967297,
  9007199254740992, 9223372036854775808, 18446744073709551616, 1e39, 1e300, inf}) do
  edges[#edges + 1] = x
  edges[#edges + 1] = -x
end

math.randomseed(1)
local function draw()
  local exponent = math.random(4) == 1 and math.random(-1074, 1024) or math.random(-3, 6)
  return math.ldexp(2 * math.random() - 1, exponent)
end

-- group calls f with every edge case, or with every pair of them, and with random numbers.
local all = {}
local function group(name, f, arity)
  local out = {}
  local function keep(_, ...)
    for _, v in ipairs({...}) do
      out[#out + 1] = type(v) == 'number' and struct.pack('d', v) or tostring(v)
    end
  end
  for _, x in ipairs(edges) do
    for _, y in ipairs(arity == 2 and edges or {0}) do keep(pcall(f, x, y)) end
  end
  for _ = 1, 500 do keep(pcall(f, draw(), draw())) end
  all[#all + 1] = name
  all[#all + 1] = table.concat(out)
end

local binary = {atan2 = 2, fmod = 2, ldexp = 2, max = 2, min = 2, mod = 2, pow = 2, random = 2}
for name, f in pairs(math) do
  if type(f) == 'function' then group('math.' .. name, f, binary[name]) end
end
group('operators', function(x, y) return x + y, x - y, x * y, x / y, x % y, x * y + x, -x end, 2)
group('power', function(x, y) return x ^ y, math.abs(x) ^ y, x ^ math.floor(y) end, 2)
group('order', function(x, y) return x < y, x <= y, x == y, next({[x] = y, [y] = x}) end, 2)
group('for', function(x, y) for i = x, x * 4, y do if i ~= x or i + y == i then return i end end end, 2)
group('text', function(x) return x .. '', tonumber(('%.17g'):format(x)), ('%e %.3f'):format(x, x) end)
group('integers', function(x) return ('%d %u %x %c'):format(x, x, x, x) end)
group('bit', function(x, y) return bit.tobit(x), bit.bxor(x, y), bit.rol(x, y), bit.tohex(x, y) end, 2)
group('indices', function(x, y) return ('abc'):sub(x, y), ('abc'):byte(x), select(y, 1, 2, 3) end, 2)
group('struct', function(x) return struct.pack('fdi4I8', x, x, x, x) end)
group('struct size', function(x) return struct.unpack('dc0', struct.pack('d', x) .. 'abc') end)
group('cmsgpack', function(x) return cmsgpack.pack(x), cmsgpack.unpack(cmsgpack.pack(x)) end)
cjson.encode_invalid_numbers(true)
group('cjson', function(x) return cjson.encode(x), cjson.decode(cjson.encode(x)) end)
return unpack(all)

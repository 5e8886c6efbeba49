-- Variables, functions and statements
local a, b, c = (function() return 1, 2, 3 end)() return c, b, a --> 3 2 1
local a, b = ((function() return 1, 2 end)()) return a, b --> 1 <nil>
local a, b = 1, 2 a, b = b, a return a, b --> 2 1
local t, i = {}, 1 i, t[i] = i + 1, 20 return i, t --> 2 {1=20}
local f = {} for i = 1, 3 do f[i] = function() i = i + 1 return i end end return f[1](), f[1](), f[2]() --> 2 3 3
local function f(n) if n < 2 then return n end return f(n - 1) + f(n - 2) end return f(15) --> 610
local f = function() return f end return f() --> ! test:1: Script attempted to access nonexistent global variable 'f'
local t = {} function t.a(x) return x end function t:b(x) return self.a(x) end return t:b(7) --> 7
local function f(...) local a, b = ... return select('#', ...), b, a end return f(1, nil, 3) --> 3 <nil> 1
local i = 0 repeat local j = i i = i + 1 until j >= 5 return i --> 6
local s = 0 for i = 10, 1, -3 do if i < 4 then break end s = s + i end return s --> 21
for i = 1, 3, 0 do return i end -->
local i = 0 while true do i = i + 1 if i == 3 then return i end end --> 3
local t = {1, 2, 3, x = 4} for k in pairs(t) do t[k] = nil end return next(t) --> <nil>
local t = {(function() return 1, 2 end)(), (function() return 1, 2 end)()} return t --> {1=1 2=1 3=2}
return #{1, 2, nil, 4}, #{nil, nil, 3}, #{1, nil}, #{n = 1}, #'abc' --> 4 3 1 0 3
local a = 1 do local a = a + 1 local a = a + 1 end local function f(a, a) return a end return f(4, 5), a --> 5 1
local a, b = 1, 2 local function f() local function g() return b end local function h() return a, b end return a, g(), h() end return f() --> 1 2 1 2
local function f(x) end return x --> ! test:1: Script attempted to access nonexistent global variable 'x'
goto x --> ! test:1: '=' expected near 'goto'
return ( --> ! test:1: unexpected symbol near '<eof>'
-- Operators
return 2 ^ 3 ^ 2, -2 ^ 2, 7 % -3, -7 % 3, 5.5 % 2, 1 / 0, '10' + 5, 3 .. 4 --> 512 -4 -2 2 1.5 inf 15 34
return 1 == 1.0, 'a' < 'b', not nil, nil or 2, false and 1, 1 and 2 --> true true true 2 false 2
return 0.1, 1e15, 100000000000000, 12345678901234, -0, 0 / 0, 2 ^ 53 --> 0.1 1e+15 1e+14 12345678901234 -0 -nan 9.007199254741e+15
local t = {} return t.a.b --> ! test:1: attempt to index field 'a' (a nil value)
local t = {} t:go() --> ! test:1: attempt to call method 'go' (a nil value)
return 1 < '2' --> ! test:1: attempt to compare number with string
local s = 'x' return 1 + s --> ! test:1: attempt to perform arithmetic on local 's' (a string value)
return _G.x --> ! test:1: Script attempted to access nonexistent global variable 'x'
return ('x'):gsub('x', _G) --> ! test:1: Script attempted to access nonexistent global variable 'x'
x = 1 --> ! test:1: Attempt to modify a readonly table
local t = {} t[0 / 0] = 1 --> ! test:1: table index is NaN
local m = {__add = function() return 'add' end, __lt = function() return true end, __call = function(_, x) return x end, __concat = function(a) return type(a) end} local a, b = setmetatable({}, m), setmetatable({}, m) return a + 1, a < b, a <= b, a(5), 'x' .. a, a .. 'x' .. 'y' --> add true false 5 string table
local t = setmetatable({}, {__index = function(_, k) return k .. '!' end, __newindex = function(t, k, v) rawset(t, k, 2 * v) end}) t.x = 4 return t.x, t.y --> 8 y!
-- Errors
return pcall(error, 'x') --> false x
return pcall(function() error('x') end) --> false test:1: x
return pcall(function() error({err = 'CODE x'}) end) --> false CODE x
local function f() error('x', 2) end return pcall(function() f() end) --> false test:1: x
return xpcall(function() local x x() end, function(e) return 'caught ' .. e end) --> false caught test:1: attempt to call local 'x' (a nil value)
error() --> ! nil
local function f() return 1 + f() end pcall(f) return pcall(f) --> false test:1: stack overflow
local function f() return 1 + f() end pcall(f) return (function() return 1 end)() --> 1
return assert(nil, nil) --> ! test:1: assertion failed!
return assert(nil, 'a\0b') --> ! test:1: a
error(true) --> ! true
-- Numbers as C converts them
return math.ldexp(3, -2 ^ 63), math.ldexp(3, 2 ^ 32 + 1), ('x'):rep(2 ^ 32 + 2), ('abc'):sub(2 ^ 32 + 1) --> 3 6 xx
return ('%x %X %u'):format(1 / 0, -2 ^ 64, 2 ^ 63 + 2 ^ 20) --> 0 8000000000000000 9223372036855824384
return cmsgpack.unpack_one('\1\2\3', 2 ^ 32 + 1) --> ! test:1: Start offset 1 greater than input length 3.
-- Strings
return ('hello'):sub(2, -2), ('hello'):sub(-100, 100), ('hello'):byte(-1), ('a,b'):find(',', 1, true) --> ell hello 111 2 2
local s = ('a'):rep(40) return (s .. s .. 'b'):find(s .. 'b'), (s .. 'c' .. s):find(s .. 'b'), s:find(s, 1, true) --> 41 <nil> 1 40
return ('THE (quick) fox'):find('%((%a+)%)') --> 5 11 quick
return ('key = value'):match('^(%w+)%s*=%s*(%w+)$') --> key value
return ('hello world'):gsub('o', {o = '0'}), ('abc'):gsub('', '-'), ('abc'):gsub('%w', '%0%0', 2) --> hell0 w0rld -a-b-c- aabbc 2
return ('x'):gsub('x', '%2') --> ! test:1: invalid capture index
return ('if (a(b)c) then'):match('%b()'), ('[[x]]'):match('[[]+([^]]+)'), ('aXb'):find('%u') --> (a(b)c) x 2 2
local t = {} for k, v in ('a=1, b=2'):gmatch('(%w+)=(%w+)') do t[k] = v end return t --> {a=1 b=2}
return ('%5.1f|%-4d|%04d|%x|%s|%q|%.2s|%g|%5s'):format(3.14159, 7, -7, 255, 1.5, 'a"b', 'xyz', 1e20, 'é') --> 3.1|7   |-007|ff|1.5|"a\"b"|xy|1e+20|   é
return tonumber('0x10'), tonumber(' 1e2 '), tonumber('10a'), tonumber('zz', 36), tonumber('8', 8) --> 16 100 <nil> 1295 <nil>
-- Tables
local t = {5, 2, 9, 1} table.sort(t) table.insert(t, 1, 0) table.insert(t, 10) return t, table.remove(t), table.remove(t, 2), #t --> {1=0 2=2 3=5 4=9} 10 1 4
return table.concat({1, 2, 3}, ', '), table.concat({1, 2, 3}, '', 2, 3), unpack({1, 2, 3}, 2) --> 1, 2, 3 23 2 3
return tostring({}), tostring({}), tostring(nil), tostring(cjson.null) --> table: 0x000000000010 table: 0x000000000020 nil userdata: (nil)
-- Other libraries
return bit.band(0xff, 0x0f), bit.bnot(0), bit.lshift(1, 31), bit.tohex(255, 4), bit.rol(1, 33) --> 15 -1 -2147483648 00ff 2
return bit.tobit(-1.5), bit.tobit(2 ^ 53 + 6), bit.tobit(-2 ^ 40 - 3), bit.tobit(1e300), bit.tobit(1 / 0) --> -2 6 -3 0 0
return bit.band(-1, {}, 'x') --> ! test:1: bad argument #3 to 'band' (number expected, got string)
return cjson.encode({1, 'a/b\n\1', {x = cjson.null}, {}, 0.1, true}) --> [1,"a\/b\n\u0001",{"x":null},{},0.1,true]
return cjson.decode('{"a": [1, -2.5e3, "\\u00e9\\ud83d\\ude00", null, {}], "b": false}') --> {a={1=1 2=-2500 3=é😀 4={} 5={}} b=false}
return cjson.decode('[1,]') --> ! test:1: Expected value but found T_ARR_END at character 4
return cjson.decode('1\0') --> ! test:1: JSON parser does not support UTF-16 or UTF-32
return cjson.encode({[100] = 1}) --> ! test:1: Cannot serialise table: excessively sparse array
return cmsgpack.unpack(cmsgpack.pack({1, -200, 1.5, {a = 'x'}}, 70000, 'yz')) --> {1=1 2=-200 3=1.5 4={a=x}} 70000 yz
return #struct.pack('b\0z', 5), select(2, pcall(struct.pack, '\200')):byte(-3) --> 1 200
return struct.unpack('>hI3s', struct.pack('>hI3s', -2, 66051, 'ab')) --> -2 66051 ab 9

-- They would run for ever.
while true do end
for i = 1, math.huge do end
while true do pcall(function() while true do end end) end
return (('a'):rep(40)):find(('a?'):rep(40) .. ('a'):rep(40))
local t = {} for i = 1, 1e5 do t[i] = i end while true do table.insert(t, 1, 0) end
local t = {} for i = 1, 1e5 do t['x' .. i] = i end while true do for k in pairs(t) do t[k] = nil break end end
for i = 1, 1e9 do loadstring('return 1') end
-- They would take all memory.
local s = 'x' while true do s = s .. s end
return ('x'):rep(1e10)
return ('x'):rep(2^31 - 1)
return (('a'):rep(1e5)):gsub('a', ('%0'):rep(1e5))
local t = {} for i = 1, 1e9 do t[i] = {} end
local t = {} for i = 1, 1e9 do t['k' .. i] = function() return i end end
local x, t = ('x'):rep(1e6), {} for i = 1, 1e6 do t[i] = x end return table.concat(t)
local t = {} for i = 1, 100 do t = {t, t} end return cjson.encode(t)
return unpack({}, 1, 1e9)
cjson.encode_sparse_array(false, 0) return cjson.encode({[1e9] = 1})
-- They would take all of the stack.
local function f() return 1 + f() end f()
local function f(...) return f(1, ...) end f()
local function f() return {{{{{{{{{{f()}}}}}}}}}} end f()
local t = setmetatable({}, {__index = function(t, k) return t[k] end}) return t.x
local t = {} setmetatable(t, {__index = t}) return t.x
local function f(s) return (s:gsub('x', f)) end return f('x')
local function f() table.sort({1, 2, 3}, f) end f()
cjson.decode_max_depth(1e9) return cjson.decode(('['):rep(1e6))
return cmsgpack.unpack(('\145'):rep(1e6))
error(select(2, loadstring('return ' .. ('not '):rep(1e4) .. '1')))
error(select(2, loadstring(('('):rep(1e6))))
error(select(2, loadstring('return ' .. ('{'):rep(1e4) .. ('}'):rep(1e4))))

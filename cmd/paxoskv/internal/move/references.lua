-- Deletes entries of a stream under a policy of Redis 8: KEEPREF, DELREF or ACKED.
-- ARGV: policy, then XDELEX '' id..., XACKDEL group id..., MAXLEN length, or MINID id.
local key, policy, how, operand, call = KEYS[1], ARGV[1], ARGV[2], ARGV[3], redis.call
local groups = call('XINFO', 'GROUPS', key)

-- padded returns an id in a form that compares as a string.
local function padded(id)
	local ms, seq = id:match('(%d+)-?(%d*)')
	return ('0'):rep(20 - #ms) .. ms .. ('0'):rep(20 - #seq) .. seq
end

-- unread reports whether the policy keeps an entry since a group has yet to read it.
local function unread(id)
	for _, g in ipairs(groups) do
		if policy == 'ACKED' and padded(g[8]) < padded(id) then return true end
	end
end

-- release applies the policy to the groups, and reports whether the entry may go.
local function release(id)
	for _, g in ipairs(groups) do
		if policy == 'DELREF' then call('XACK', key, g[2], id) end
		if policy == 'ACKED' and call('XPENDING', key, g[2], id, id, 1)[1] then return false end
	end
	return not unread(id)
end

for i = 4, #ARGV do
	local id = ARGV[i]:find('-') and ARGV[i] or ARGV[i] .. '-0'
	if (how == 'XDELEX' or call('XACK', key, operand, id) == 1) and release(id) then
		call('XDEL', key, id)
	end
end

local from = '-'
while how == 'MINID' or how == 'MAXLEN' and call('XLEN', key) > tonumber(operand) do
	local id = (call('XRANGE', key, from, '+', 'COUNT', 1)[1] or {})[1]
	if not id or unread(id) or how == 'MINID' and padded(id) >= padded(operand) then break end
	if not release(id) then
		from = '(' .. id
	elseif from == '-' then -- a trim leaves max-deleted-entry-id alone
		call('XTRIM', key, 'MAXLEN', call('XLEN', key) - 1)
	else
		call('XDEL', key, id)
	end
end

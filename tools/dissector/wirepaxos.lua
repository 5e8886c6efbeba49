-- Shows the frames of wirepaxos in Wireshark and tshark, field by field:
--
--   tshark -X lua_script:tools/dissector/wirepaxos.lua -r FILE
--
-- Wireshark loads it from its folder of personal Lua plugins (Help, About, Folders).
-- `wirepaxos capture` makes the file. Frames are found by EtherType 0x88B5 and 0x88B6, on any UDP
-- port by their magic, and without link headers by the first link type for private use. For another
-- EtherType use "Decode As".
--
-- paxos/WIRE.md explains the fields. A layout below lists fields in their order, each with its
-- size in bytes. A test compares the layouts with the code.

local addresses = "seat:4 cluster:8 incarnation:8 number:8 stream:4 settings:4 group:2 sender:1 "
	.. "destination:1 also:2 length:2"

local layouts = {
	frame = "magic:2 version:1 frame_kind:1 check:4 zeros:12 " .. addresses,
	sealed = "magic:2 version:1 frame_kind:1 seal:16 " .. addresses, -- frame kinds 2, 3, 11
	packet = "magic:2 version:1 frame_kind:1 start:4 number:3 sender:1 length:2 index:1 count:1",
	message = "kind:1 flags:1 size:2 leader:2 reason:1 zero:1",
	message_epoch = "kind:1 flags:1 size:2 epoch:4",
	value = "length:3 place:1 generation:4 client:8 sequence:6 behind:2",
	next = "length:3 place:1",
	time = "time:8 ballot:8",
	change = "epoch:4 out:2 in:2 identity:8",
	level = "library:4 application:4",
	open = "token:8",
}

-- By number: name, fixed fields, and what the data is: bytes, a batch, or entries. The message
-- header has an epoch where the last field says so.
local kinds = {
	{"submit", "", "batch"},
	{"busy", "client:8 sequence:8 ballot:8"},
	{"prepare", "ballot:8 instance:8", nil, "epoch"},
	{"promise", "ballot:8 instance:8 until:8 low:8 promised:8 age:8 sequence:8", "promise", "epoch"},
	{"preempted", "ballot:8 promised:8 instance:8"},
	{"accept", "ballot:8 instance:8 low:8 offset:4 total:4", "batch", "epoch"},
	{"accepted", "ballot:8 sequence:8", "accepted"},
	{"heartbeat", "ballot:8 low:8 high:8 sent:8 age:8", nil, "epoch"},
	{"reply", "instance:8", "reply"},
	{"hi", "instance:8 question:4 lease:4 token:8 sequence:8", nil, "epoch"},
	{"ok", "low:8 high:8 question:4 zero:4"},
	{"delete", ""},
	{"repeat", "instance:8 until:8"},
	{"stored", "ballot:8 instance:8 low:8 offset:4 total:4", "batch"},
	{"trimmed", "low:8", nil, "epoch"},
	{"refused", "ballot:8 instance:8 token:8"},
	{"checkpoint-ask", "", "bytes"}, -- reserved
	{"checkpoint-page", "", "bytes"},
	{"heard", "ballot:8 sent:8 token:8 sequence:8"},
	{"probe", "ballot:8 sent:8", nil, "epoch"},
	{"probed", "ballot:8 sent:8 age:8 promised:8"},
	{"handover", "ballot:8"},
	{"submit-part", "client:8 sequence:8 offset:4 total:4 generation:4 zero:4", "bytes"},
	{"session", "client:8 sequence:8 token:8 status:4 generation:4"},
	{"members", "low:8 instance:8", "voter", "epoch"},
	{"state-ask", "instance:8 token:8 sequence:8 total:4 zero:4"},
	{"state-part", "instance:8 token:8 sequence:8", "bytes"},
	{"read", "token:8"},
	{"read-mark", "token:8 high:8"},
	{"recall", ""},
	{"word", "token:8 sequence:8 generation:4 zero:4"},
	{"path", "sequence:8", "bytes"},
	{"piece", "sequence:8 offset:4 total:4", "bytes"},
	{"hash", "instance:8", "bytes"},
	{"digest", "instance:8", "bytes"},
	{"ack", "", "bytes"},
	{"admin", "token:8 sequence:8", "bytes"},
}

local entries = {
	accepted = "first:8 count:4 zero:4",
	promise = "instance:8 ballot:8 digest:8 length:4 zero:4",
	reply = "client:8 first:8 count:2 status:2 generation:4",
	voter = "identity:8 seat:4 node:1 set:1 zero:2",
}

local flags = {"last", "values", "update", "client", "gap", "away", "tail", "plain"} -- from bit 0

local reasons = {[0] = "none", "not the leader", "no leader yet", "window full", "cluster stopped",
	"malformed values", "restarted without its promises", "store full",
	"another value at an equal ballot", "instance beyond the window",
	"value too large for this cluster"}

local statuses = {[0] = "delivered", "no room for another session", "unknown session",
	"sequence out of window", "opened", "client id in use by another client",
	"another client resumed this session", "sequence jumped back", "closed"}

local value_kinds = {[0] = "value", "open", "close", "next"}

local kind_names = {}
for number, kind in ipairs(kinds) do kind_names[number] = kind[1] end

-- Fields are created from the layouts: wirepaxos.ballot, wirepaxos.value.client and so on.

local wirepaxos = Proto("wirepaxos", "wirepaxos")
local fields = {}
local texts = {frame_kind = {"messages", "sealed messages", "encrypted messages",
		[11] = "encrypted messages with a shared part"},
	kind = kind_names, reason = reasons, status = statuses, ["reply.status"] = statuses}
local hexadecimal = {magic = true, check = true, cluster = true, incarnation = true, also = true,
	settings = true, flags = true, client = true, token = true, hash = true, identity = true,
	digest = true}
local types = {[1] = "uint8", [2] = "uint16", [3] = "uint24", [4] = "uint32", [6] = "uint64",
	[8] = "uint64"}

local function each(layout) return layout:gmatch("([%w_]+):(%d+)") end

local function add_fields(prefix, layout)
	for name, size in each(layout) do
		local full, kind = prefix .. name, types[tonumber(size)]
		if not fields[full] then
			local path = "wirepaxos." .. full
			if kind then
				fields[full] = ProtoField[kind](path, name, hexadecimal[name] and base.HEX or base.DEC,
					texts[full])
			else
				fields[full] = ProtoField.bytes(path, name)
			end
		end
	end
end

for _, name in ipairs({"frame", "sealed", "message", "message_epoch"}) do
	add_fields("", layouts[name])
end
add_fields("packet.", layouts.packet)
for _, kind in ipairs(kinds) do add_fields("", kind[2]) end
for name, layout in pairs(entries) do add_fields(name .. ".", layout) end
for _, name in ipairs({"value", "time", "change", "level", "open"}) do
	add_fields(name .. ".", layouts[name])
end
fields["value.node"] = ProtoField.uint8("wirepaxos.value.node", "node", base.DEC, nil, 0x3F)
fields["value.kind"] = ProtoField.uint8("wirepaxos.value.kind", "kind", base.DEC, value_kinds, 0xC0)
fields["value.data"] = ProtoField.bytes("wirepaxos.value.data", "data")
fields["data"] = ProtoField.bytes("wirepaxos.data", "data")
fields["message"] = ProtoField.none("wirepaxos.message", "message")
fields["value"] = ProtoField.none("wirepaxos.value", "value")
for name in pairs(entries) do fields[name] = ProtoField.none("wirepaxos." .. name, name) end
for _, field in pairs(fields) do table.insert(wirepaxos.fields, field) end

local malformed = ProtoExpert.new("wirepaxos.malformed", "malformed", expert.group.MALFORMED,
	expert.severity.ERROR)
local cut_short = ProtoExpert.new("wirepaxos.cut_short", "the capture kept no more of this packet",
	expert.group.UNDECODED, expert.severity.CHAT)
wirepaxos.experts = {malformed, cut_short}

-- The dissector follows the frame. A part that overruns its container stops it with an error.

-- lacks tells why size bytes at offset cannot be read, if they cannot.
local function lacks(tvb, tree, offset, size, limit)
	if offset + size > limit then
		tree:add_proto_expert_info(malformed)
		return true
	elseif offset + size > tvb:len() then
		tree:add_proto_expert_info(cut_short)
		return true
	end
end

local function size_of(layout)
	local sum = 0
	for _, size in each(layout) do sum = sum + size end
	return sum
end

-- A ballot is a round and the proposer that owns it.
local function ballot_text(tvb, offset)
	return string.format("%s.%d", tostring(tvb(offset + 2, 6):le_uint64()),
		tvb(offset, 2):le_uint())
end

local function flags_text(bits)
	local names = {}
	for _, name in ipairs(flags) do
		if bits % 2 == 1 then table.insert(names, name) end
		bits = math.floor(bits / 2)
	end
	return table.concat(names, ", ")
end

-- show adds the fields of a layout to tree and returns the offset after them.
local function show(tvb, tree, prefix, layout, offset)
	for name, size in each(layout) do
		size = tonumber(size)
		local item = tree:add_le(fields[prefix .. name], tvb(offset, size))
		if name == "ballot" or name == "promised" or name == "of" then
			item:append_text(" (" .. ballot_text(tvb, offset) .. ")")
		elseif name == "flags" then
			item:append_text(" (" .. flags_text(tvb(offset, 1):uint()) .. ")")
		elseif name == "place" then
			tree:add(fields["value.node"], tvb(offset, 1))
			tree:add(fields["value.kind"], tvb(offset, 1))
		end
		offset = offset + size
	end
	return offset
end

-- show_content adds what a value carries.
local function show_content(tvb, tree, offset, length, kind, node)
	local layout = kind == 1 and "open" or kind == 3 and node == 1 and "time"
		or kind == 0 and node == 0 and (length == 8 and "level" or "change")
	if layout and size_of(layouts[layout]) == length then
		show(tvb, tree, layout .. ".", layouts[layout], offset)
	elseif length > 0 then
		tree:add(fields["value.data"], tvb(offset, length))
	end
end

-- show_batch adds the values of a batch. One with a short header has the client of the one before
-- it, and the next sequence.
local function show_batch(tvb, tree, offset, limit)
	local client, sequence
	while offset < limit do
		if lacks(tvb, tree, offset, 4, limit) then return end
		local length, place = tvb(offset, 3):le_uint(), tvb(offset + 3, 1):uint()
		local kind, node = math.floor(place / 64), place % 64
		local header = layouts[kind == 3 and "next" or "value"]
		local size = size_of(header)
		if lacks(tvb, tree, offset, size, limit) then return end
		local value = tree:add(fields.value, tvb(offset, math.min(size + length, tvb:len() - offset)))
		show(tvb, value, "value.", header, offset)
		if kind == 0 then
			client, sequence = tvb(offset + 8, 8):le_uint64(), tvb(offset + 16, 6):le_uint64()
		elseif kind == 3 and node == 0 and client then
			sequence = sequence + 1
			value:add(fields["value.client"], tvb(offset, 4), client):set_generated()
			value:add(fields["value.sequence"], tvb(offset, 4), sequence):set_generated()
		end
		if lacks(tvb, value, offset + size, length, limit) then return end
		show_content(tvb, value, offset + size, length, kind, node)
		offset = offset + size + length
	end
end

-- show_entries adds the entries up to limit.
local function show_entries(tvb, tree, list, offset, limit)
	local size = size_of(entries[list])
	while offset < limit do
		if lacks(tvb, tree, offset, size, limit) then return end
		show(tvb, tree:add(fields[list], tvb(offset, size)), list .. ".", entries[list], offset)
		offset = offset + size
	end
end

-- show_data adds what follows the fixed fields. Only a whole batch can be read: a fragment has a
-- total that is longer.
local function show_data(tvb, tree, what, offset, limit)
	if entries[what] then
		return show_entries(tvb, tree, what, offset, limit)
	end
	if what == "batch" then
		return show_batch(tvb, tree, offset, limit)
	end
	if limit > offset and not lacks(tvb, tree, offset, limit - offset, limit) then
		tree:add(fields.data, tvb(offset, limit - offset))
	end
end

-- show_message adds the message at offset and returns the offset after it and its name, or nothing
-- if the rest of the frame cannot be read.
local function show_message(tvb, tree, offset, limit)
	if lacks(tvb, tree, offset, 8, limit) then return end
	local kind, size = kinds[tvb(offset, 1):uint()], tvb(offset + 2, 2):le_uint()
	local after = offset + size
	local message = tree:add(fields.message, tvb(offset, math.max(8, math.min(size,
		tvb:len() - offset))))
	local at = show(tvb, message, "", layouts[kind and kind[4] and "message_epoch" or "message"],
		offset)
	if not kind or after > limit or at + size_of(kind[2]) > after then
		message:add_proto_expert_info(malformed)
		return
	end
	message:set_text(kind[1])
	if lacks(tvb, message, at, size_of(kind[2]), after) then return after, kind[1] end
	local data = show(tvb, message, "", kind[2], at)
	local what = kind[3]
	if what == "batch" and kind[2] ~= "" and tvb(data - 4, 4):le_uint() ~= after - data then
		what = "bytes"
	end
	if what or after > data then show_data(tvb, message, what, data, after) end
	return after, kind[1]
end

-- destinations lists the nodes that a frame is for.
local function destinations(tvb)
	local first, also = tvb(59, 1):uint(), tvb(60, 2):le_uint()
	local nodes = {first}
	for bit = 1, 16 do
		if also % 2 == 1 then table.insert(nodes, first + bit) end
		also = math.floor(also / 2)
	end
	return table.concat(nodes, ",")
end

-- The shares of incomplete long frames, and the whole ones by the packet that completed them.
local shares, joined
function wirepaxos.init() shares, joined = {}, {} end

-- join adds a packet of a long frame, and returns the frame if this packet completes it.
local function join(tvb, pinfo, tree)
	show(tvb, tree, "packet.", layouts.packet, 0)
	local length, index, count = tvb(12, 2):le_uint(), tvb(14, 1):uint(), tvb(15, 1):uint()
	pinfo.cols.info = string.format("%d: packet %d of %d", tvb(11, 1):uint(), index + 1, count)
	local share = math.ceil(length / math.max(count, 1))
	local size = math.min(share, length - index * share)
	if index >= count or size <= 0 then
		tree:add_proto_expert_info(malformed)
	elseif not lacks(tvb, tree, 16, size, tvb:reported_len()) and not pinfo.visited then
		local key = string.format("%s %s %s %d", tostring(pinfo.dst), pinfo.dst_port,
			tvb(4, 10):bytes():tohex(), count)
		local parts = shares[key] or {}
		shares[key], parts[index + 1] = parts, parts[index + 1] or tvb:raw(16, size)
		for k = 1, count do
			if not parts[k] then return end
		end
		shares[key], joined[pinfo.number] = nil, table.concat(parts)
	end
	return joined[pinfo.number] and ByteArray.new(joined[pinfo.number], true):tvb("long frame")
end

function wirepaxos.dissector(tvb, pinfo, root)
	pinfo.cols.protocol = "wirepaxos"
	local tree = root:add(wirepaxos, tvb())
	if lacks(tvb, tree, 0, 64, tvb:reported_len()) then return end
	if tvb(3, 1):uint() == 10 then
		tvb = join(tvb, pinfo, tree)
		if not tvb or lacks(tvb, tree, 0, 64, tvb:len()) then return end
	end
	if tvb(3, 1):uint() == 8 then -- a founding frame has text or padding, and no messages
		show(tvb, tree, "", layouts.sealed, 0)
		pinfo.cols.info = string.format("%d > %s: founding %s", tvb(58, 1):uint(), destinations(tvb),
			tvb(40, 1):uint() == 0 and "question" or "answer")
		return
	end
	if tvb(3, 1):uint() == 9 then -- a call frame has a header of its own, and an encrypted body
		local type = ({"Hello", "Welcome", "Calls", "Answers", "Refusal", "Queries",
			"Stale Queries", "Members", "Roster", "Parts", "Follow", "Events"})[tvb(4, 1):uint()] or "?"
		pinfo.cols.info = string.format("caller %s: %s", tvb(8, 8):le_uint64():tohex(), type)
		return
	end
	local kind = tvb(3, 1):uint()
	local encrypted = kind == 3 or kind == 11
	local offset = show(tvb, tree, "", layouts[(kind == 2 or encrypted) and "sealed" or "frame"], 0)
	local limit, names = offset + tvb(62, 2):le_uint(), {}
	if limit > tvb:reported_len() then
		tree:add_proto_expert_info(malformed)
		return
	end
	if encrypted then offset, names = limit, {(limit - offset) .. " encrypted bytes"} end
	while offset and offset < limit do
		offset, names[#names + 1] = show_message(tvb, tree, offset, limit)
	end
	pinfo.cols.info = string.format("%d > %s: %s", tvb(58, 1):uint(), destinations(tvb),
		table.concat(names, ", "))
end

DissectorTable.get("ethertype"):add(0x88B5, wirepaxos)
DissectorTable.get("ethertype"):add(0x88B6, wirepaxos)
DissectorTable.get("wtap_encap"):add(wtap.USER0, wirepaxos)
DissectorTable.get("udp.port"):add(7471, wirepaxos)
wirepaxos:register_heuristic("udp", function(tvb, pinfo, root)
	if tvb:len() < 64 or tvb(0, 2):uint() ~= 0x5750 then return false end
	wirepaxos.dissector(tvb, pinfo, root)
	return true
end)

return {layouts = layouts, kinds = kinds, entries = entries, flags = flags, reasons = reasons,
	statuses = statuses}

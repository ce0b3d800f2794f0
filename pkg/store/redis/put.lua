-- Offers a value to each of the cache entries KEYS, and removes a lease from them.
-- ARGV: 1 field of the lease, empty without one; 2 label of the history. Then for each
-- key: the text of the value, milliseconds to keep an entry that was empty, and 'u' for an unlike
-- or the counter's field in an item's hash (items.go).
-- Values and leases with another label do not exist. Doing all of it twice is the same as once.
-- The script starts with order.lua.
local mark, label = ARGV[1], ARGV[2]
local call, try, sub = redis.call, redis.pcall, string.sub

-- A full Redis that evicts nothing refuses new values but not removals.
local function set(cell, new, field)
  local r = try('HSET', cell, field or 'v', new)
  return not (type(r) == 'table' and r.err)
end

-- put returns false if the entry has to be removed: a missing one is never wrong.
local function put(cell, new, ttl, unlike)
  if unlike and sub(new, 29, 44) == '7fffffffffffffff' then return false end -- the key names an erased user
  local old = try('HGET', cell, 'v')
  if type(old) == 'table' then return false end -- the key is no hash

  if old and #old > 44 and sub(old, 1, 12) == label then
    -- Of two values with one version the one that is there stays: the other may have been
    -- read before something put the count right, which tier 3's versions do not show.
    -- But of an edge's operations with one clock the unlike wins.
    local is, was = sub(new, 13, 44), sub(old, 13, 44)
    local newer = before(was, is) or (is == was and unlike and new ~= old)
    if newer or not string.find(old, '[^0-9a-f]') then -- text that is no value does not win
      -- The entry keeps its expiry: a value that is written all the time is read from the
      -- database once in that time, and leases whose put was lost go with it.
      return not newer or set(cell, new)
    end
  end

  if mark == '' then return false end
  local fields, mine = call('HGETALL', cell), false
  for i = 1, #fields, 2 do
    if fields[i] == mark and fields[i + 1] == label then mine = true end
  end
  if not (mine and set(cell, new)) then return false end
  call('PEXPIRE', cell, ttl)
  for i = 1, #fields, 2 do
    if fields[i] ~= 'v' and fields[i + 1] ~= label then
      call('HDEL', cell, fields[i])
    end
  end
  return true
end

local function short(hex) return string.match(hex, '^0*(.+)') end

-- putShared is put for a count in its item's hash.
local function putShared(cell, new, ttl, counter)
  local fields, item = try('HGETALL', cell), {}
  if not fields or fields.err then return false end
  if #fields == 0 then return true end
  for i = 1, #fields, 2 do item[fields[i]] = fields[i + 1] end
  local header, version = label .. short(sub(new, 13, 28)), short(sub(new, 29, 44))
  local text = version .. ':' .. sub(new, 45)

  if not item.h or sub(item.h, 1, 12) ~= label or before(item.h, header) then
    if not set(cell, header, 'h') then return false end
    call('PEXPIRE', cell, ttl)
    for i = 1, #fields, 2 do -- only the leases of this history stay
      if fields[i] ~= 'h' and fields[i + 1] ~= label then call('HDEL', cell, fields[i]) end
    end
    item.h, item[counter] = header, nil
  end
  if item.h == header and item[counter] then
    return not before(string.match(item[counter], '^[^:]*'), version) or set(cell, text, counter)
  end
  if item.h == header and mark ~= '' and item[mark .. counter] == label then
    return set(cell, text, counter) and call('PEXPIRE', cell, ttl, 'LT') -- ttl is short after a failover
  end
  for i = 1, #fields, 2 do
    if sub(fields[i], 18) == counter then call('HDEL', cell, fields[i]) end
  end
  return true
end

-- Removals come last: after its first write, a script is no longer held to maxmemory.
local kept, counters = {}, {}
for i, cell in ipairs(KEYS) do
  local new, ttl, kind = ARGV[3 * i], ARGV[3 * i + 1], ARGV[3 * i + 2]
  if kind == '' or kind == 'u' then
    kept[i], counters[i] = put(cell, new, ttl, kind == 'u'), ''
  else
    kept[i], counters[i] = putShared(cell, new, ttl, kind), kind
  end
end
for i, cell in ipairs(KEYS) do
  if not kept[i] then
    call('DEL', cell)
  elseif mark ~= '' then
    call('HDEL', cell, mark .. counters[i])
  end
end
return 1

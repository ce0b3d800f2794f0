-- Offers a value to the cell KEYS[1] and takes a mark away.
-- ARGV: 1 field of the mark, empty without one; 2 label of the history; 3 text of
-- the value; 4 milliseconds to keep a cell that was empty; 5 'note' to fill an empty
-- cell without a mark, and to keep a cell that is written for as long again; 6 '1' if it
-- is an unlike.
-- Values and marks with another label do not exist. Doing all of it twice is the
-- same as once.
local cell, mark, label, new = KEYS[1], ARGV[1], ARGV[2], ARGV[3]

local old = redis.pcall('HGET', cell, 'v')
if type(old) == 'table' then -- the key is no hash
  redis.call('DEL', cell)
  return 1
end

if old and #old > 44 and string.sub(old, 1, 12) == label then
  -- Of two values with one version the one that is there stays: the other may have been
  -- read before something put the count right, which tier 3's versions do not show.
  -- But of an edge's operations with one clock the unlike wins.
  local is, was = string.sub(new, 13, 44), string.sub(old, 13, 44)
  local newer = is > was or (is == was and ARGV[6] == '1' and new ~= old)
  if newer or not string.find(old, '[^0-9a-f]') then -- text that is no value does not win
    -- The cell ends when it would have: a value that is written all the time is
    -- read from the database once in its time, and marks that nobody takes away,
    -- because a put was lost, go with it.
    if newer then
      local r = redis.pcall('HSET', cell, 'v', new)
      if type(r) == 'table' and r.err then
        -- A full Redis that evicts nothing refuses new values but not removals,
        -- and a missing cell is never wrong.
        redis.call('DEL', cell)
        return 1
      end
      if ARGV[5] == 'note' then redis.call('PEXPIRE', cell, ARGV[4]) end
    end
    if mark ~= '' then redis.call('HDEL', cell, mark) end
    return 1
  end
end

local mine = ARGV[5] == 'note'
if mark == '' and not mine then
  redis.call('DEL', cell)
  return 1
end
local fields = redis.call('HGETALL', cell)
for i = 1, #fields, 2 do
  if fields[i] == mark and fields[i + 1] == label then mine = true end
end
if mine then
  local r = redis.pcall('HSET', cell, 'v', new)
  mine = not (type(r) == 'table' and r.err)
end
if not mine then
  redis.call('DEL', cell)
  return 1
end
redis.call('PEXPIRE', cell, ARGV[4])
for i = 1, #fields, 2 do
  if fields[i] == mark or (fields[i] ~= 'v' and fields[i + 1] ~= label) then
    redis.call('HDEL', cell, fields[i])
  end
end
return 1

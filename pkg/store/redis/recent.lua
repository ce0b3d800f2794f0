-- Stores the newest operation of each edge in KEYS. These entries have no leases.
-- ARGV: the text of each key's value, then the milliseconds to keep an entry that is written.
-- Doing it twice is the same as once. The script starts with order.lua.
local try, sub, removed = redis.pcall, string.sub, nil
for i = 1, #KEYS do
  local key, new = KEYS[i], ARGV[i]
  local old = try('HGET', key, 'v')
  local kept = type(old) ~= 'table' and sub(new, 29) ~= '7fffffffffffffff0' -- no key may name an erased user
  local stays = kept and old and #old > 44 and sub(old, 1, 12) == sub(new, 1, 12) and not string.find(old, '[^0-9a-f]')
  if stays then -- of two operations with one clock the unlike wins
    local is, was = sub(new, 13, 44), sub(old, 13, 44)
    stays = not (before(was, is) or (is == was and sub(new, 45) == '0' and new ~= old))
  end
  if kept and not stays then -- a full Redis that evicts nothing refuses new values but not removals
    kept = type(try('HSET', key, 'v', new)) == 'number' and redis.call('PEXPIRE', key, ARGV[#ARGV])
  end
  if not kept then removed = {key, removed} end
end
-- Removals come last: after its first write, a script is no longer held to maxmemory.
while removed do
  redis.call('DEL', removed[1])
  removed = removed[2]
end
return 1

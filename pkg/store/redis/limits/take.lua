-- Takes calls of one key from several limits at once, by the generic cell rate
-- algorithm (ITU-T I.371) in its form as a leaky bucket: a level rises with every
-- call and drains evenly; a call passes if it fits below the brim.
--
--   KEYS[1]  the key
--   ARGV     calls wanted, 1 to look, look (1 or 0), then for each limit: window
--            in seconds, calls in it, calls at once
--
-- The value is the time of the last change and the limits' levels:
--
--   time window:max:level window:max:level ...
--
-- time is in microseconds. A level is in calls times microseconds of the window:
-- one call is as high as its window is long, it drains by max a microsecond, and
-- all of it stays a whole number.
--
-- Returns the time, the calls granted and for each limit: calls left, microseconds
-- until all are back, microseconds until one is. idle.go writes such values too.
local t = redis.call('TIME')
local now = t[1] * 1000000 + t[2]
local wanted, look = tonumber(ARGV[1]), ARGV[2] == '1'

local state = redis.call('GET', KEYS[1])

-- Most calls have one unchanged limit and fits. That needs no tables, and '%d' is
-- much cheaper than '%.0f' for levels that fit in 64 bits.
if #ARGV == 5 and not look then
  local call, max = ARGV[3] * 1000000, tonumber(ARGV[4])
  local level, brim, same = wanted * call, ARGV[5] * call, true
  if state then
    local at, window, was, old = string.match(state, '^(%d+) (%d+):(%d+):(%d+)$')
    same = window == ARGV[3] and was == ARGV[4]
    level = same and level + math.max(0, old - math.max(0, now - at) * max)
  end
  if same and level <= brim and level < 2^62 then
    local reset = math.ceil(level / max)
    redis.call('SET', KEYS[1], string.format('%d %s:%s:%d', now, ARGV[3], ARGV[4], level), 'PX', string.format('%d', math.ceil(reset / 1000) + 1))
    return {now, wanted, math.floor((brim - level) / call), reset, math.max(0, math.ceil((call - brim + level) / max))}
  end
end

-- What is there, drained until now. A clock that was set back, or that of another
-- master, drains nothing, and counts from its own time on.
local old, changed = {}, false
if state then
  local at = tonumber(string.match(state, '^%d+'))
  local passed = math.max(0, now - at)
  changed = now < at
  for window, max, level in string.gmatch(state, ' (%d+):(%d+):(%d+)') do
    window, max = tonumber(window), tonumber(max)
    old[#old + 1] = {window = window, max = max, level = math.max(0, tonumber(level) - passed * max)}
  end
end

-- The level of a limit: the one there is, else the calls of the next longer
-- window, else those of the longest. A lower limit leaves as many calls used, at
-- most all; a higher one the same share of them, so that instances that differ in
-- a limit for a while give nothing back.
local function level(window, max)
  local from
  for _, o in ipairs(old) do
    if o.window == window then
      from = o
      break
    end
    if not from or (from.window < window and o.window > from.window)
      or (o.window > window and o.window < from.window) then
      from = o
    end
  end
  if not from then
    return 0
  end
  if from.window == window and from.max == max then
    return from.level
  end
  changed = true
  local brim = max * window * 1000000
  if from.window == window and from.max < max then
    return math.min(math.ceil(from.level / from.max * max), brim)
  end
  return math.min(math.ceil(from.level / from.window) * window, brim)
end

local windows, granted = {}, wanted
for i = 3, #ARGV, 3 do
  local window, max = tonumber(ARGV[i]), tonumber(ARGV[i + 1])
  local w = {window = window, max = max, call = window * 1000000, level = level(window, max)}
  w.brim = tonumber(ARGV[i + 2]) * w.call
  w.level = math.min(w.level, w.brim)
  granted = math.min(granted, math.floor((w.brim - w.level) / w.call))
  windows[#windows + 1] = w
end

local reply, longest, text = {now, granted}, 0, {string.format('%.0f', now)}
for _, w in ipairs(windows) do
  if not look then
    w.level = w.level + granted * w.call
  end
  local left = w.brim - w.level
  reply[#reply + 1] = math.floor(left / w.call)
  reply[#reply + 1] = math.ceil(w.level / w.max)
  reply[#reply + 1] = math.max(0, math.ceil((w.call - left) / w.max))
end
if look or (granted == 0 and not changed) then
  return reply
end

-- Limits of other instances that are not ours, or no longer, keep draining.
for _, o in ipairs(old) do
  local ours = false
  for _, w in ipairs(windows) do
    ours = ours or w.window == o.window
  end
  if not ours and o.level > 0 then
    windows[#windows + 1] = o
  end
end
for _, w in ipairs(windows) do
  text[#text + 1] = string.format('%.0f:%.0f:%.0f', w.window, w.max, w.level)
  longest = math.max(longest, w.level / w.max)
end
-- Value and expiry in one command: no limit is left behind without an end.
redis.call('SET', KEYS[1], table.concat(text, ' '), 'PX', math.ceil(longest / 1000) + 1)
return reply

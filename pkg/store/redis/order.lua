-- before compares two hexadecimal numbers that have the same width or no leading zeros. It
-- takes 8 digits at a time: Lua's numbers are doubles, and its < on strings follows the server's locale.
local function before(a, b)
  if #a ~= #b then return #a < #b end
  for i = 1, #a, 8 do
    local x, y = string.sub(a, i, i + 7), string.sub(b, i, i + 7)
    if x ~= y then return (tonumber(x, 16) or -1) < (tonumber(y, 16) or -1) end
  end
  return false
end

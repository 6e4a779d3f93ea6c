-- For wrk: asks in turn for the ids from 1 to the script's argument.
local requests, last = {}, 0

function init(arguments)
  for id = 1, tonumber(arguments[1]) do
    requests[id] = wrk.format("GET", "/schemas/ids/" .. id)
  end
end

function request()
  last = last % #requests + 1
  return requests[last]
end

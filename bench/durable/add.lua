-- wrk ... -- PREFIX COUNTERS HOST: adds to each counter in turn. The last line of output holds the
-- number of responses, the number of failures, and the duration in microseconds.
local requests, turn = {}, 0

function init(args)
  for key = 0, tonumber(args[2]) - 1 do
    requests[key + 1] = wrk.format("POST", args[1] .. "/k" .. key .. "/add", { Host = args[3] }, "")
  end
end

function request()
  turn = turn % #requests + 1
  return requests[turn]
end

function done(summary)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write + errors.status + errors.timeout
  print(string.format("%d %d %d", summary.requests, failed, summary.duration))
end

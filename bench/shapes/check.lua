-- For wrk. Arguments: the expected response, and the length of a body to POST, or 0.
wrong = 0
local threads = {}
local expected

function setup(thread)
  table.insert(threads, thread)
end

function init(args)
  expected = args[1]
  local length = tonumber(args[2])
  if length > 0 then
    wrk.method = "POST"
    wrk.body = string.rep("x", length)
  end
end

function response(status, _, body)
  if status ~= 200 or body ~= expected then wrong = wrong + 1 end
end

function done(summary)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write
  for _, thread in ipairs(threads) do failed = failed + thread:get("wrong") end
  print(string.format("completed %d, failed %d", summary.requests, failed))
end

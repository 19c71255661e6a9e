-- For wrk. Arguments: the expected response; the length of a body to POST, or 0; the seconds before it counts.
local ffi = require("ffi")
ffi.cdef("typedef struct { long s; long ns; } moment; int clock_gettime(int, moment *);")
local MONOTONIC = 1
local moment = ffi.new("moment")

wrong = 0
counted = 0
local counts_from
local threads = {}
local expected

local function now()
  ffi.C.clock_gettime(MONOTONIC, moment)
  return tonumber(moment.s) + tonumber(moment.ns) / 1e9
end

function setup(thread)
  table.insert(threads, thread)
end

function init(args)
  expected = args[1]
  counts_from = now() + tonumber(args[3])
  local length = tonumber(args[2])
  if length > 0 then
    wrk.method = "POST"
    wrk.body = string.rep("x", length)
  end
end

function response(status, _, body)
  if status ~= 200 or body ~= expected then wrong = wrong + 1 end
  if counted == 0 then
    if now() < counts_from then return end
    print("counting")
    io.stdout:flush()
  end
  counted = counted + 1
end

function done(summary)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write
  local completed = 0
  for _, thread in ipairs(threads) do
    failed = failed + thread:get("wrong")
    completed = completed + thread:get("counted")
  end
  print(string.format("completed %d, failed %d", completed, failed))
end

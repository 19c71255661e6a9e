using Workerd = import "/workerd/workerd.capnp";

# The address and the directory are given on the command line.
const config :Workerd.Config = (
  sockets = [(name = "http", http = (), service = "counters")],
  services = [
    (name = "disk", disk = (writable = true)),
    (name = "counters", worker = (
      compatibilityDate = "2026-01-01",
      modules = [(name = "worker.js", esModule = embed "worker.js")],
      bindings = [(name = "COUNTERS", durableObjectNamespace = "Counter")],
      durableObjectStorage = (localDisk = "disk"),
      durableObjectNamespaces = [
        (className = "Counter", uniqueKey = "counter", enableSql = true, preventEviction = true),
      ],
    )),
  ],
);

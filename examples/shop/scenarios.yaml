version: 1
scenarios:
  - name: a host is taken out for an upgrade
    do: [restart a]
    expect: [web errors < 1%, recovery < 5s]
  - name: the catalog is slow
    do: [slow catalog 15x]
    expect: [web errors < 2%, web p99 < 2s]

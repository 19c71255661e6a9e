#!/bin/bash
# The processes and networks of a lab; lab.ts starts it as the first process of PID, mount and network
# namespaces of its own, in the lab's folder. Nothing in there has a route out, and cgroups and the
# machine's sysctls are read-only, so the resource limits of pods are not enforced.
#
#   lab.sh boot CLUSTER...      east has the nodes n1 and n2, west has m1 and m2; h1 is a bare host
#   lab.sh apiserver CLUSTER    starts an API server that was stopped
#
# Both clusters use the same ranges for pods and Services.
set -euo pipefail
DIR=$PWD
ROUTER=10.200.0.1

start() { "${@:2}" >>"$1.log" 2>&1 </dev/null & echo $! >"$1.pid"; }
await() {
  for _ in $(seq 1500); do "$@" >/dev/null 2>&1 && return; sleep 0.2; done
  echo "timed out: $*" >&2
  return 1
}
inside() { nsenter -t "$(cat "$1.pid")" -n -m -u --wd="$DIR" "${@:2}"; }

choose() { # CLUSTER
  CLUSTER=$1
  case $1 in
  east) API=10.200.0.1 ETCD=127.0.0.1 PREFIX=n TENS=1 ;;
  west) API=10.200.0.2 ETCD=127.0.0.2 PREFIX=m TENS=2 ;;
  esac
  export KUBECONFIG=$DIR/$1.conf
}

isolate() {
  mount -t tmpfs none /run
  mount -t tmpfs none /dev/shm
  mount --bind /dev/null /dev/kmsg
  echo "nameserver 127.0.0.11" >resolv.conf
  mount --bind resolv.conf /etc/resolv.conf
  # crun 1.8 does not support both versions of cgroups side by side.
  if mountpoint -q /sys/fs/cgroup/unified; then umount /sys/fs/cgroup/unified; fi
  for path in $(findmnt -Rrno TARGET /sys); do mount -o remount,bind,ro "$path"; done
  for path in /proc/sys/{vm,kernel,fs}; do mount --bind -o ro "$path" "$path"; done
  # The kubelet would change these for the whole machine. It sees the values that it wants instead.
  for each in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${each#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${each%=*}"
  done
  ip link set lo up
  ip link add lab type bridge
  ip addr add 10.200.0.1/24 dev lab
  ip addr add 10.200.0.2/24 dev lab
  ip link set lab up
}

certificate() { # FILE SUBJECT
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "$2" \
    -CA "$CLUSTER-ca.crt" -CAkey "$CLUSTER-ca.key" -keyout "$1.key" -out "$1.crt" \
    -addext basicConstraints=CA:FALSE \
    -addext "subjectAltName=IP:$API,IP:10.96.0.1,DNS:kubernetes.default.svc" 2>/dev/null
  cat >"$1.conf" <<END
apiVersion: v1
kind: Config
current-context: $CLUSTER
clusters: [{ name: c, cluster: { server: "https://$API:6443", certificate-authority: $DIR/$CLUSTER-ca.crt } }]
users: [{ name: u, user: { client-certificate: $DIR/$1.crt, client-key: $DIR/$1.key } }]
contexts: [{ name: $CLUSTER, context: { cluster: c, user: u } }]
END
  chmod 600 "$1.conf"
}

host() { # NAME NUMBER
  mkdir -p "$1"/{lib,log,cni}
  start "$1" unshare -n -m -u sh -ec "hostname $1; mount -t tmpfs none /run; mount --bind $1/lib /var/lib
    mount --bind $1/log /var/log; mount --make-rshared /; touch $1/ready; exec sleep infinity"
  await test -e "$1/ready"
  ip link add "$1" type veth peer name eth0 netns "$(cat "$1.pid")"
  ip link set "$1" master lab up
  inside "$1" sh -ec "echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad; ip link set lo up
    ip addr add 10.200.0.$2/24 dev eth0; ip addr add fd00:200::$2/64 dev eth0 nodad
    ip link set eth0 up; ip route add default via $ROUTER; ip route add default via fd00:200::1"
}

pod_network() { # NAME NUMBER
  local other=$((3 - $2))
  inside "$1" ip route add "10.244.$other.0/24" via "10.200.0.$TENS$other"
  inside "$1" ip route add "fd00:244:$other::/64" via "fd00:200::$TENS$other"
  inside "$1" nft 'add table inet lab; add chain inet lab out { type nat hook postrouting priority 110; }
    add rule inet lab out ip saddr 10.244.0.0/16 ip daddr != 10.244.0.0/16 masquerade'
  inside "$1" sh -ec 'echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding'
  cat >"$1/cni/10.conflist" <<END
{"cniVersion":"1.0.0","name":"pods","plugins":[{"type":"bridge","bridge":"cni0","isDefaultGateway":true,
 "hairpinMode":true,"ipam":{"type":"host-local",
 "ranges":[[{"subnet":"10.244.$2.0/24"}],[{"subnet":"fd00:244:$2::/64"}]]}}]}
END
}

worker() { # NUMBER
  local name=$PREFIX$1
  host "$name" "$TENS$1"
  pod_network "$name" "$1"
  certificate "$name" "/O=system:nodes/CN=system:node:$name"
  cat >"$name/containerd.toml" <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = { bin_dir = "$CNI_BIN", conf_dir = "$DIR/$name/cni" }
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = { BinaryName = "$DIR/runtime" }
END
  cat >"$name/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { x509: { clientCAFile: $DIR/$CLUSTER-ca.crt } }
cgroupsPerQOS: false
enforceNodeAllocatable: []
protectKernelDefaults: true
oomScoreAdj: 0
failSwapOn: false
failCgroupV1: false
localStorageCapacityIsolation: false
makeIPTablesUtilChains: false
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 1Mi }
volumePluginDir: /var/lib/kubelet/volume-plugins
maxPods: 130
resolvConf: ""
clusterDomain: cluster.local
clusterDNS: [$API]
END
  start "$name-containerd" inside "$name" containerd -c "$name/containerd.toml"
  await inside "$name" ctr version
  inside "$name" ctr -n k8s.io images import pause.tar >/dev/null
  await kubectl get --raw /readyz
  start "$name-kubelet" inside "$name" kubelet --config "$name/kubelet.yaml" --kubeconfig "$name.conf" \
    --node-ip "10.200.0.$TENS$1,fd00:200::$TENS$1"
  start "$name-proxy" inside "$name" kube-proxy --kubeconfig "$KUBECONFIG" --proxy-mode nftables \
    --oom-score-adj 0 --cluster-cidr 10.244.0.0/16,fd00:244::/32 --conntrack-max-per-core 0
}

apiserver() {
  start "$CLUSTER-apiserver" kube-apiserver --etcd-servers "http://$ETCD:2379" \
    --bind-address "$API" --advertise-address "$API" --client-ca-file "$CLUSTER-ca.crt" \
    --tls-cert-file "$CLUSTER.crt" --tls-private-key-file "$CLUSTER.key" \
    --kubelet-client-certificate "$CLUSTER.crt" --kubelet-client-key "$CLUSTER.key" \
    --kubelet-preferred-address-types InternalIP --authorization-mode Node,RBAC --allow-privileged \
    --enable-admission-plugins NodeRestriction --service-cluster-ip-range 10.96.0.0/16,fd00:96::/112 \
    --service-account-issuer https://kubernetes.default.svc \
    --service-account-key-file "$CLUSTER-tokens.key" --service-account-signing-key-file "$CLUSTER-tokens.key"
}

cluster() { # CLUSTER
  choose "$1"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=$1" \
    -keyout "$1-ca.key" -out "$1-ca.crt" 2>/dev/null
  openssl genrsa -out "$1-tokens.key" 2048
  certificate "$1" /O=system:masters/CN=admin
  start "$1-etcd" etcd --data-dir "$1-etcd" --unsafe-no-fsync --listen-peer-urls "http://$ETCD:2380" \
    --listen-client-urls "http://$ETCD:2379" --advertise-client-urls "http://$ETCD:2379"
  apiserver
  worker 1
  start "$1-controllers" kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false \
    --secure-port 0 --root-ca-file "$1-ca.crt" --service-account-private-key-file "$1-tokens.key" \
    --flex-volume-plugin-dir "$DIR/flex"
  start "$1-scheduler" kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
  worker 2
  printf '. {\n bind %s\n kubernetes cluster.local {\n kubeconfig %s %s\n ttl 1\n }\n}\n' \
    "$API" "$KUBECONFIG" "$1" >"$1.corefile"
  start "$1-dns" coredns -conf "$1.corefile"
  await kubectl wait --for condition=Ready "node/${PREFIX}1" "node/${PREFIX}2" --timeout 5s
  await kubectl get serviceaccount default
}

case $1 in
boot)
  isolate
  printf '#!/bin/sh\nexec %s --cgroup-manager=disabled "$@"\n' "$(command -v crun)" >runtime
  chmod +x runtime
  host h1 13
  for name in "${@:2}"; do cluster "$name"; done
  touch ready
  # The end of this process ends all others, also if nobody stops the lab.
  sleep "$LIFETIME_S" &
  wait $!
  ;;
apiserver)
  choose "$2"
  apiserver
  await kubectl get --raw /readyz
  ;;
esac

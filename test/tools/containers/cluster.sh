#!/bin/bash
# Runs Kubernetes on a host of `engine_host.ts`: the control plane with RBAC, admission and DNS,
# and two nodes with networks and mounts of their own.
#
#     cluster.sh IMAGES
#
# IMAGES is an archive of `docker save` for both nodes, which must include the image `pause`.

set -euo pipefail

readonly STATE=/var/lib/cluster API=10.99.0.1 CONFIG=$HOME/.kube/config

start() {
  "$@" >> "/var/log/$1.$HOSTNAME.log" 2>&1 &
}

wait_for() {
  until "$@" > /dev/null 2>&1; do sleep 0.5; done
}

# One certificate serves the API server and all its clients.
make_credentials() {
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout ca.key -out ca.crt
  openssl req -x509 -newkey rsa:2048 -nodes -subj /O=system:masters/CN=admin \
    -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE \
    -addext subjectAltName=IP:$API,IP:10.96.0.1 -keyout admin.key -out admin.crt
  kubectl config set-cluster test --server=https://$API:6443 --certificate-authority=ca.crt
  kubectl config set-credentials admin --client-certificate=admin.crt --client-key=admin.key
  kubectl config set-context test --cluster=test --user=admin
  kubectl config use-context test
}

start_control_plane() {
  start etcd --data-dir=etcd
  start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=$API \
    --authorization-mode=RBAC --service-cluster-ip-range=10.96.0.0/24 \
    --tls-cert-file=admin.crt --tls-private-key-file=admin.key --client-ca-file=ca.crt \
    --service-account-issuer=test --service-account-key-file=admin.key \
    --service-account-signing-key-file=admin.key --kubelet-preferred-address-types=InternalIP \
    --kubelet-client-certificate=admin.crt --kubelet-client-key=admin.key
  wait_for kubectl get --raw /readyz
  start kube-controller-manager --kubeconfig="$CONFIG" --leader-elect=false --secure-port=0 \
    --root-ca-file=ca.crt
  start kube-scheduler --kubeconfig="$CONFIG" --leader-elect=false --secure-port=0
  # The times are those of kubeadm. No other name exists.
  cat > Corefile << END
cluster.local {
  bind $API
  kubernetes {
    kubeconfig $CONFIG test
    ttl 30
  }
  cache 30
}
. {
  bind $API
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
  start coredns -conf Corefile
}

# Runs in the namespaces of the node.
start_node() {
  local number=$1 images=$2 name=node$1 address=10.99.0.1$1 oom_score
  HOSTNAME=$name
  hostname "$name"
  ip link set lo up
  ip link set eth0 up
  ip address add "$address/24" dev eth0
  ip route add default via $API
  echo 1 > /proc/sys/net/ipv4/ip_forward
  for path in /run/containerd /var/lib/{containerd,kubelet,cni} /var/log/{pods,containers} \
    /etc/cni/net.d; do
    mount --mkdir -t tmpfs tmpfs "$path"
  done
  # A kubelet would set these for the whole machine. It gets plain files with the values it wants.
  for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1 \
    vm/panic_on_oom=0 kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp)
    echo "${setting#*=}" > "$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
  mount --make-rshared /
  for root in $(findmnt -nlo TARGET -t cgroup,cgroup2); do mkdir -p "$root/$name"; done

  cat > /etc/cni/net.d/pods.conflist << END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": true,
  "ipam": {"type": "host-local", "subnet": "10.244.$number.0/24"}}]}
END
  cat > "$name.toml" << END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:latest"
restrict_oom_score_adj = true
cni.bin_dir = "/run/tools/usr/lib/cni"
END
  start containerd --config "$name.toml"
  wait_for ctr version
  ctr --namespace k8s.io images import "$images"
  # Root in a container may not lower the score.
  oom_score=$(< /proc/self/oom_score_adj)
  start kubelet --kubeconfig="$CONFIG" --node-ip="$address" --cgroup-root="/$name" \
    --cluster-dns=$API --cluster-domain=cluster.local --protect-kernel-defaults \
    --oom-score-adj="$oom_score" --fail-swap-on=false --anonymous-auth=false \
    --client-ca-file=ca.crt --read-only-port=0
  start kube-proxy --kubeconfig="$CONFIG" --conntrack-max-per-core=0 --oom-score-adj="$oom_score"
}

mkdir -p $STATE
cd $STATE
if [ "$1" = node ]; then
  start_node "$2" "$3"
  exit
fi

# Without a fixed address, a bridge takes that of a port, and changes it when ports are added.
ip link add nodes address 02:00:00:00:00:01 up type bridge
ip address add $API/24 dev nodes
# Docker drops what it does not know.
iptables --insert FORWARD --in-interface nodes --jump ACCEPT
make_credentials
start_control_plane
for number in 1 2; do
  ip netns add node$number
  ip link add node$number master nodes up type veth peer name eth0 netns node$number
  ip route add 10.244.$number.0/24 via 10.99.0.1$number
  nsenter --net=/run/netns/node$number unshare --mount --uts bash "$0" node $number "$1"
done

#!/bin/bash
# pods.sh VERB DIR [ARGUMENT...]: three nodes of Kubernetes for t/lib/Life/Kubernetes.pm.  Needs root.
#
#   serve            run the control plane and the nodes until standard input ends; DIR/ready appears when they are up
#   run COMMAND      run a shell command with kubectl; it can call the functions of this script
#   client COMMAND   run a shell command that reaches the Services, and has DIR/client as its /tmp
#
# $PODS_IMAGES has patroni-bgw.tar and pause.tar, and $PODS_PROGRAMS the programs of Kubernetes and SeaweedFS.
# Each node is a kubelet and containerd in namespaces of their own.  They reach only each other and the control plane,
# where one kube-proxy implements the Services, and they change no kernel parameter of this machine.
set -eu -o pipefail
script=$(realpath "$0") dir=$2 work=$2/pods
export PATH=$PODS_PROGRAMS:$PATH KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache GOGC=400 no_proxy='*' NO_PROXY='*'

soon() {
	local deadline=$((SECONDS + 600))
	until "$@" > output 2>&1; do
		[ $SECONDS -lt $deadline ] || {
			tail output ./*.log >&2
			return 1
		}
		sleep 3
	done
}

# The servers and the nodes have sessions of their own.  Otherwise Linux schedules them all as one task (sched(7), autogroup).
start_control_plane() {
	ip link set lo up
	ip link add bridge up address 02:00:00:00:00:fe type bridge
	ip address add 10.0.0.254/24 dev bridge
	ip route add 10.96.0.0/24 dev bridge
	openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=kubernetes -addext subjectAltName=IP:10.0.0.254,IP:10.96.0.1,DNS:10.0.0.254 \
		-days 365 -keyout api.key -out api.crt 2> output
	echo 'test,admin,1,system:masters' > users
	cat > kubeconfig <<- END
		current-context: test
		contexts: [{name: test, context: {cluster: test, user: test}}]
		clusters: [{name: test, cluster: {server: "https://10.0.0.254:6443", certificate-authority: $work/api.crt}}]
		users: [{name: test, user: {token: test}}]
	END
	setsid etcd --heartbeat-interval 500 --election-timeout 2500 --data-dir etcd > etcd.log 2>&1 &
	setsid kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=10.0.0.254 --service-cluster-ip-range=10.96.0.0/24 \
		--authorization-mode=RBAC --token-auth-file=users --tls-cert-file=api.crt --tls-private-key-file=api.key \
		--service-account-issuer=test --service-account-key-file=api.crt --service-account-signing-key-file=api.key \
		--kubelet-preferred-address-types=InternalIP > api.log 2>&1 &
	echo $! > api.pid
	soon kubectl get --raw /readyz
	setsid kube-controller-manager --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 --root-ca-file=api.crt \
		--flex-volume-plugin-dir="$work/plugins" > controllers.log 2>&1 &
	setsid kube-scheduler --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 > scheduler.log 2>&1 &
}

# The files of node $1, in the current directory.  Its pods have addresses in 10.1.$1.0/24.
configure_node() {
	mkdir -p cni lib log
	cat > cni/pods.conflist <<- END
		{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "ptp",
		 "ipam": {"type": "host-local", "subnet": "10.1.$1.0/24", "routes": [{"dst": "10.0.0.0/8"}]}}]}
	END
	# Containers stay below the caller's cgroups.
	cat > containerd.toml <<- END
		version = 2
		disabled_plugins = ["io.containerd.internal.v1.opt"]
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "localhost/pause:latest"
		disable_cgroup = true
		disable_apparmor = true
		restrict_oom_score_adj = true
		cni = {bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni"}
	END
	cat > kubelet.yml <<- END
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
		authorization: {mode: AlwaysAllow}
		cgroupsPerQOS: false
		enforceNodeAllocatable: []
		failSwapOn: false
		failCgroupV1: false
		localStorageCapacityIsolation: false
		evictionHard: {memory.available: "0%"}
		imageGCHighThresholdPercent: 100
		resolvConf: ""
		volumePluginDir: $PWD/plugins
	END
}

# The first process of node $1.  Descriptor 3 is the network namespace of the bridge.
run_node() {
	local other part
	mkdir -p "$work/node$1"
	cd "$work/node$1"
	configure_node "$1"
	hostname "node$1"
	mount --bind lib /var/lib
	mount --bind log /var/log
	mount -t tmpfs tmpfs /run
	# The kubelet insists on setting these (setupKernelTunables()), so it gets copies.
	for part in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}; do
		cat "/proc/sys/$part" > "${part##*/}"
		mount --bind "${part##*/}" "/proc/sys/$part"
	done
	nsenter --net=/proc/self/fd/3 ip link delete "node$1" 2> /dev/null || true
	nsenter --net=/proc/self/fd/3 ip link add "node$1" up master bridge type veth peer eth0 netns 1
	exec 3<&-
	ip link set lo up
	ip link set eth0 up address "02:00:00:00:00:0$1"
	ip address add "10.0.0.$1/24" dev eth0
	ip route add 10.96.0.0/24 via 10.0.0.254
	for other in 1 2 3; do [ "$other" = "$1" ] || ip route add "10.1.$other.0/24" via "10.0.0.$other"; done
	containerd --config containerd.toml > containerd.log 2>&1 &
	until ctr version > /dev/null 2>&1; do sleep 0.2; done
	for part in pause patroni-bgw; do
		ctr -n k8s.io images list -q | grep -q $part || ctr -n k8s.io images import "$PODS_IMAGES/$part.tar"
	done
	kubelet --config=kubelet.yml --kubeconfig="$KUBECONFIG" --node-ip="10.0.0.$1" --housekeeping-interval=1m > kubelet.log 2>&1 &
	wait
}

boot() {
	setsid unshare --mount --net --ipc --uts --pid --mount-proc --fork --kill-child "$script" node "$dir" "$1" \
		3< /proc/self/ns/net > "node$1.log" 2>&1 &
	echo $! > "node$1.pid"
	disown
}

power_off() {
	local pid first
	pid=$(cat "node$1.pid")
	first=$(pgrep -P "$pid")
	kill -KILL "$first"
	soon test ! -e "/proc/$first"
}

# in_pod NAME COMMAND...: like "kubectl exec", for a fraction of its CPU time.
in_pod() {
	local file variables
	file=$(pgrep -x tini | sed 's,.*,/proc/&/environ,' | xargs -r grep -lzxs "PATRONI_NAME=$1") || [ -n "$file" ]
	mapfile -d '' variables < "$file"
	nsenter --target "${file//[^0-9]/}" --mount --net --ipc --uts --pid --setuid "$(stat -c %u "$file")" --setgid 999 env -i "${variables[@]}" "${@:2}"
}

# As a provisioner does, give each named node an empty volume.
provision() {
	local n path
	for n in "$@"; do
		path=$(mktemp -d "node$n/lib/volume.XXXXXX")
		kubectl create -f - <<- END
			---
			{apiVersion: v1, kind: PersistentVolume, metadata: {generateName: node$n-}, spec: {
			 capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce], local: {path: /var/${path#*/}}, nodeAffinity: {required: {
			 nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node$n]}]}]}}}}
		END
	done
}

# SeaweedFS has the certificate of the API server, which each pod can verify.
start_s3() {
	mkdir s3
	echo '{"identities": [{"name": "test", "actions": ["Admin"], "credentials": [{"accessKey": "id", "secretKey": "key"}]}]}' > s3.json
	setsid weed -logdir=s3 server -ip=10.0.0.254 -dir=s3 -master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=30 \
		-volume.minFreeSpace=0 -s3 -s3.port.iceberg=0 -s3.config=s3.json -s3.cert.file=api.crt -s3.key.file=api.key \
		-s3.localSocket="$work/s3.sock" -filer.localSocket="$work/filer.sock" > s3.log 2>&1 &
	soon curl -sf --aws-sigv4 aws:amz:us-east-1:s3 -H x-amz-content-sha256:UNSIGNED-PAYLOAD --cacert api.crt -u id:key \
		-X PUT https://10.0.0.254:8333/backups
}

# The first process of the outer namespaces.
run_cluster() {
	local n
	mount -t tmpfs tmpfs "$work"
	cd "$work"
	start_control_plane
	for n in 1 2 3; do
		boot $n
		ip route add 10.1.$n.0/24 via 10.0.0.$n
	done
	soon kubectl get nodes node{1,2,3}
	setsid kube-proxy --kubeconfig=kubeconfig --hostname-override=node1 --proxy-mode=nftables --conntrack-max-per-core=0 \
		--oom-score-adj=0 > proxy.log 2>&1 &
	touch "$dir/ready"
	cat
}

# The cgroups that runc has created, which outlast the namespaces.
container_cgroups() { find /sys/fs/cgroup -type d -regextype egrep -regex '.*/[0-9a-f]{64}' 2> /dev/null | sort || true; }

serve() {
	mkdir "$work"
	before=$(container_cgroups)
	trap 'container_cgroups | grep -vxF "$before" | xargs -r rmdir || true' EXIT
	unshare --mount --net --pid --mount-proc --fork --kill-child "$script" cluster "$dir" <&0 &
	echo $! > "$dir/pid"
	wait $!
}

enter() {
	local pid
	read -r pid < "$dir/pid"
	exec nsenter --target "$pid" --mount --net --pid="/proc/$pid/ns/pid_for_children" "$@"
}

# shellcheck disable=SC2016 # the inner shell expands them
case $1 in
	serve) serve ;;
	run) enter "$script" evaluate "$dir" "$3" ;;
	client) enter unshare --mount sh -c 'mount --bind "$1/client" /tmp && PATH=/tmp:$PATH && eval "$2"' sh "$dir" "$3" ;;
	cluster) run_cluster ;;
	node) run_node "$3" ;;
	evaluate) cd "$work" && eval "$3" ;;
	*) exit 2 ;;
esac

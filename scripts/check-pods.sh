#!/bin/bash
# check-pods.sh DIR: run examples/kubernetes.yml on three nodes of Kubernetes, and lose primaries under a writer.
# DIR has the images patroni-bgw.tar and pause.tar; scripts/check-image.sh creates them.  Needs root.
#
# Each node is a kubelet, kube-proxy and containerd in namespaces of their own.  They reach only each other and the
# control plane, and change no kernel parameter of this machine.  With PODS_KEEP=yes, everything keeps running after a
# failure until this script is interrupted.
#
# Quoted scripts are expanded by the shells that run them:
# shellcheck disable=SC2016
set -eu
work=$(realpath "$1")/pods
programs=$(realpath -m "${BUILD:-build}/kubernetes")
export PATH=$programs/stores:$PATH KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache GOGC=400
declare -a node_pids

give_up() {
	echo "not ok - $1"
	tail -n 20 "$work/output"
	kubectl get nodes,pods,endpointslices -o wide || true
	kubectl get events --field-selector type=Warning | tail -n 20
	kubectl logs -l cluster-name=batman --prefix --tail 30 || true
	while [ -n "${PODS_KEEP:-}" ]; do sleep 1; done
	exit 1
}

soon() {
	local deadline=$((SECONDS + ${PATRONI_TEST_TIMEOUT:-300}))
	until "$@" > "$work/output" 2>&1; do
		[ $SECONDS -lt $deadline ] || give_up "not in time: $*"
		sleep 2
	done
}

start_control_plane() {
	ip link set lo up
	ip link add bridge up address 02:00:00:00:00:fe type bridge
	ip address add 10.0.0.254/24 dev bridge
	openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=kubernetes -addext subjectAltName=IP:10.0.0.254,IP:10.96.0.1 \
		-keyout api.key -out api.crt 2> output
	echo 'test,admin,1,system:masters' > users
	cat > kubeconfig <<- END
		current-context: test
		contexts: [{name: test, context: {cluster: test, user: test}}]
		clusters: [{name: test, cluster: {server: "https://10.0.0.254:6443", certificate-authority: $work/api.crt}}]
		users: [{name: test, user: {token: test}}]
	END
	etcd --data-dir etcd > etcd.log 2>&1 &
	kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=10.0.0.254 --service-cluster-ip-range=10.96.0.0/24 \
		--authorization-mode=RBAC --token-auth-file=users --tls-cert-file=api.crt --tls-private-key-file=api.key \
		--service-account-issuer=test --service-account-key-file=api.crt --service-account-signing-key-file=api.key \
		--kubelet-preferred-address-types=InternalIP > api.log 2>&1 &
	soon kubectl get --raw /readyz
	kube-controller-manager --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 --root-ca-file=api.crt \
		--flex-volume-plugin-dir="$work/plugins" > controllers.log 2>&1 &
	kube-scheduler --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 > scheduler.log 2>&1 &
}

# The files of node $1, in the current directory.  Its pods have addresses in 10.1.$1.0/24.
configure_node() {
	mkdir -p cni lib/volume log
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
	ip route add 10.96.0.0/24 dev eth0
	for other in 1 2 3; do [ "$other" = "$1" ] || ip route add "10.1.$other.0/24" via "10.0.0.$other"; done
	containerd --config containerd.toml > containerd.log 2>&1 &
	until ctr version > /dev/null 2>&1; do sleep 0.2; done
	for part in pause patroni-bgw; do
		ctr -n k8s.io images list -q | grep -q $part || ctr -n k8s.io images import "$work/../$part.tar"
	done
	kubelet --config=kubelet.yml --kubeconfig="$KUBECONFIG" --node-ip="10.0.0.$1" --housekeeping-interval=1m > kubelet.log 2>&1 &
	kube-proxy --kubeconfig="$KUBECONFIG" --proxy-mode=nftables --conntrack-max-per-core=0 --oom-score-adj=0 > proxy.log 2>&1 &
	wait
}

boot() {
	unshare --mount --net --ipc --uts --pid --mount-proc --fork --kill-child "$script" "$work/.." node "$1" \
		3< /proc/self/ns/net > "node$1.log" 2>&1 &
	node_pids[$1]=$!
	disown
}

create_volume() {
	kubectl create -f - > output <<- END
		{apiVersion: v1, kind: PersistentVolume, metadata: {name: node$1}, spec: {
		 capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce], local: {path: /var/lib/volume}, nodeAffinity: {required: {
		 nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node$1]}]}]}}}}
	END
}

# sql STATEMENT: through the Service, from node $client
sql() {
	PGPASSWORD=secret nsenter --target "${node_pids[client]}" --net \
		psql -XAtq "host=$service port=5432 user=postgres connect_timeout=2 tcp_user_timeout=4000 keepalives_idle=1 keepalives_interval=1" -c "$1"
}

ready_pods() {
	kubectl get endpointslices -l "kubernetes.io/service-name=$1" \
		-o 'jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name}'
}

# Sets $primary.
is_settled() {
	primary=$(ready_pods batman)
	[ "$(sql "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'")" = 2 ] &&
		[ "$(ready_pods batman-replicas | wc -w)" = 2 ] &&
		kubectl exec "$primary" -- patronictl list | tee /dev/stderr | grep -q 'Sync Standby'
}

has_other_primary() {
	[[ $(ready_pods batman) =~ ^batman-[012]$ && ${BASH_REMATCH[0]} != "$1" ]] && sql 'SELECT pg_current_xact_id()'
}

has_all_rows() {
	[ "$(kubectl exec "$1" -- psql -XAtc "SELECT count(*) FROM writes WHERE id IN ($(paste -s -d , acknowledged))")" = "$(wc -l < acknowledged)" ]
}

has_more_rows() { [ "$(wc -l < acknowledged)" -gt "$1" ]; }

# under_writes DESCRIPTION COMMAND...: the command can use $primary and its $node
under_writes() {
	local description=$1 writer pod
	shift
	node=$(kubectl get pod "$primary" -o 'jsonpath={.spec.nodeName}' | tr -dc 0-9)
	client=$((node % 3 + 1))
	touch is_writing
	while [ -e is_writing ]; do
		if id=$(sql 'INSERT INTO writes DEFAULT VALUES RETURNING id'); then echo "'$id'" >> acknowledged; fi
		sleep 0.3
	done 2>> writer.log &
	writer=$!
	soon has_more_rows "$(wc -l < acknowledged)"
	"$@"
	soon is_settled
	soon has_more_rows "$(wc -l < acknowledged)"
	rm is_writing
	wait $writer
	for pod in batman-{0,1,2}; do soon has_all_rows "$pod"; done
	echo "ok - $description; all pods have the $(wc -l < acknowledged) acknowledged rows"
}

delete_primary() {
	kubectl delete pod "$primary" > output
	soon has_other_primary "$primary"
}

lose_node() {
	kill -KILL "${node_pids[node]}"
	soon has_other_primary "$primary"
	boot "$node"
}

switch_over() {
	kubectl exec "$primary" -- patronictl switchover --force > output
	soon has_other_primary "$primary"
}

roll_out() {
	kubectl rollout restart statefulset batman > output
	kubectl rollout status --timeout 10m statefulset batman > output
}

delete_all() { kubectl delete pods -l cluster-name=batman > output; }

trial() {
	local example=$PWD/examples/kubernetes.yml n
	set -E
	trap '[ "$BASH_SUBSHELL" -gt 0 ] || give_up "line $LINENO"' ERR
	mount -t tmpfs tmpfs "$work"
	cd "$work"
	start_control_plane
	for n in 1 2 3; do
		boot $n
		create_volume $n
		ip route add 10.1.$n.0/24 via 10.0.0.$n
	done
	kubectl label namespace default pod-security.kubernetes.io/enforce=restricted > output
	kubectl create secret generic batman --from-literal=PATRONI_{SUPERUSER,REPLICATION,RESTAPI}_PASSWORD=secret > output
	# The only change is a user ID that the image does not know.
	sed 's/runAsNonRoot: true/&, runAsUser: 1000650000/' "$example" | kubectl apply -f - > output
	service=$(kubectl get service batman -o 'jsonpath={.spec.clusterIP}') client=1
	soon is_settled
	kubectl exec "$primary" -- sh -c '[ "$(id -u)" = 1000650000 ] && grep " / overlay ro," /proc/mounts' > output
	echo 'ok - three restricted pods form a cluster, with an arbitrary user ID and a read-only root'

	sql 'CREATE TABLE writes (id uuid DEFAULT gen_random_uuid())'
	touch acknowledged
	under_writes 'a deleted primary is replaced and rejoins' delete_primary
	under_writes 'the primary of a node that loses power is replaced and rejoins' lose_node
	under_writes 'the Service follows a switchover' switch_over
	under_writes 'the StatefulSet is restarted' roll_out
	under_writes 'all pods are deleted at once' delete_all
}

# The cgroups that runc has created, which outlast the namespaces.
container_cgroups() { find /sys/fs/cgroup -type d -regextype egrep -regex '.*/[0-9a-f]{64}' | sort; }

script=$(realpath "$0")
case ${2:-} in
	node) run_node "$3" ;;
	trial) trial ;;
	*)
		for program in kube-{apiserver,controller-manager,scheduler}:server {kubelet,kube-proxy}:node kubectl:client; do
			BUILD=$programs scripts/test-store.sh "${program%:*}" "kubernetes-${program#*:}"
			hash "${program%:*}" 2> /dev/null && continue
			echo "pods: ${program%:*} is not installed" | tee -a ${TALLY:+"$TALLY.skips"}
			exit 0
		done
		mkdir -p "$work"
		before=$(container_cgroups)
		trap 'container_cgroups | grep -vxF "$before" | xargs -r rmdir || true' EXIT
		unshare --mount --net --pid --mount-proc --fork --kill-child "$script" "$1" trial
		;;
esac

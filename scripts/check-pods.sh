#!/bin/bash
# check-pods.sh DIR: run examples/kubernetes.yml on three nodes of Kubernetes, and follow docs/reference/kubernetes.md
# under a writer and a logical consumer.  The steps are named as in t/lib/Life/Table.pm.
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
declare -a node_pids secrets=()

give_up() {
	echo "not ok - $1"
	tail -n 20 "$work/output" "$work/said" || true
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

# The servers and the nodes have sessions of their own.  Otherwise Linux schedules them all as one task (sched(7), autogroup).
start_control_plane() {
	ip link set lo up
	ip link add bridge up address 02:00:00:00:00:fe type bridge
	ip address add 10.0.0.254/24 dev bridge
	openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=kubernetes -addext subjectAltName=IP:10.0.0.254,IP:10.96.0.1,DNS:10.0.0.254 \
		-keyout api.key -out api.crt 2> output
	echo 'test,admin,1,system:masters' > users
	cat > kubeconfig <<- END
		current-context: test
		contexts: [{name: test, context: {cluster: test, user: test}}]
		clusters: [{name: test, cluster: {server: "https://10.0.0.254:6443", certificate-authority: $work/api.crt}}]
		users: [{name: test, user: {token: test}}]
	END
	setsid etcd --data-dir etcd > etcd.log 2>&1 &
	setsid kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=10.0.0.254 --service-cluster-ip-range=10.96.0.0/24 \
		--authorization-mode=RBAC --token-auth-file=users --tls-cert-file=api.crt --tls-private-key-file=api.key \
		--service-account-issuer=test --service-account-key-file=api.crt --service-account-signing-key-file=api.key \
		--kubelet-preferred-address-types=InternalIP > api.log 2>&1 &
	api_pid=$!
	soon kubectl get --raw /readyz
	setsid kube-controller-manager --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 --root-ca-file=api.crt \
		--flex-volume-plugin-dir="$work/plugins" > controllers.log 2>&1 &
	kube-scheduler --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 > scheduler.log 2>&1 &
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
	setsid unshare --mount --net --ipc --uts --pid --mount-proc --fork --kill-child "$script" "$work/.." node "$1" \
		3< /proc/self/ns/net > "node$1.log" 2>&1 &
	node_pids[$1]=$!
	disown
}

# create_volume NODE [SUFFIX]
create_volume() {
	mkdir -p "node$1/lib/volume${2:-}"
	kubectl create -f - > output <<- END
		{apiVersion: v1, kind: PersistentVolume, metadata: {name: node$1${2:-}}, spec: {
		 capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce], local: {path: /var/lib/volume${2:-}}, nodeAffinity: {required: {
		 nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node$1]}]}]}}}}
	END
}

# sql STATEMENT: through the Service, from node $client
sql() {
	PGPASSWORD=$(cat password) nsenter --target "${node_pids[client]}" --net \
		psql -XAtq "host=$service port=5432 user=postgres connect_timeout=2 tcp_user_timeout=4000 keepalives_idle=1 keepalives_interval=1" -c "$1"
}

ready_pods() {
	kubectl get endpointslices -l "kubernetes.io/service-name=$1" \
		-o 'jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name}'
}

# ctl WORD...: patroni_ctl in the primary's pod, with the variables of the array $secrets
ctl() { kubectl exec "$primary" -- env "${secrets[@]}" patroni_ctl "$@" > said 2>&1; }
reports() { ctl list && grep -q "$1" said; }

# Sets $primary.
is_replicating() {
	primary=$(ready_pods batman)
	[ "$(sql "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'")" = $((replicas - 1)) ] &&
		[ "$(ready_pods batman-replicas | wc -w)" = $((replicas - 1)) ] &&
		[ "$(kubectl get statefulset batman -o 'jsonpath={.status.availableReplicas}')" = "$replicas" ] &&
		{ [ "$replicas" = 1 ] || reports 'Sync Standby'; }
}

is_settled() { is_replicating && reports '\bhealthy\b'; }

create_slot() {
	sql "SELECT pg_create_logical_replication_slot('consumer', 'test_decoding')" > output
	for pod in batman-{0,1,2}; do soon has_slot "$pod"; done
}

has_slot() { kubectl exec "$1" -- psql -XAtc 'TABLE pg_replication_slots' | grep -q '^consumer'; }

has_consumed_all() {
	sql "SELECT data FROM pg_logical_slot_get_changes('consumer', NULL, NULL)" | grep -o "'.*'" >> consumed
	! grep -vxFf consumed acknowledged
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
	soon has_consumed_all
	echo "ok - $description; all pods and the consumer have the $(wc -l < acknowledged) acknowledged rows"
}

delete_primary() {
	kubectl delete pod "$primary" > output
	soon has_other_primary "$primary"
}

failover() {
	kill -KILL "${node_pids[node]}"
	soon has_other_primary "$primary"
	boot "$node"
}

switchover() {
	kubectl exec "$primary" -- patronictl switchover --force > output
	soon has_other_primary "$primary"
}

roll_out() {
	kubectl rollout restart statefulset batman > output
	kubectl rollout status --timeout 10m statefulset batman > output
}

# apply [SED-SCRIPT]: the example, with a user ID that the image does not know, and the default fsGroupChangePolicy
apply() {
	sed -e 's/runAsNonRoot: true/&, runAsUser: 1000650000/; s/ fsGroupChangePolicy: OnRootMismatch,//' -e "${1:-}" "$example" |
		kubectl apply -f - > output
}

set_secret() {
	kubectl create secret generic batman --from-literal=PATRONI_{SUPERUSER,REPLICATION,RESTAPI}_PASSWORD="$1" --dry-run=client -o yaml |
		kubectl apply -f - > output
}

# As a provisioner does for a claim that was deleted.
renew_volume() {
	kubectl delete pv "node$1" > output
	find "node$1/lib/volume" -mindepth 1 -delete
	create_volume "$1"
}

evict() {
	echo "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}}" |
		kubectl create --raw "/api/v1/namespaces/default/pods/$1/eviction" -f - > output 2>&1
}

evict_two() {
	local standbys
	standbys=$(ready_pods batman-replicas)
	evict "$primary"
	if evict "${standbys% *}"; then give_up 'two pods were evicted together'; fi
	grep -q 'disruption budget' output
	soon has_other_primary "$primary"
}

# The pause lasts for three times ttl, and then until a write succeeds.
pause_api_server() {
	local started
	started=$(sql 'SELECT pg_postmaster_start_time()')
	kill -STOP "$api_pid"
	sleep $((3 * $(sql "SELECT patroni.config() ->> 'ttl'")))
	sql 'INSERT INTO writes DEFAULT VALUES' > output 2>&1 || started=
	kill -CONT "$api_pid"
	soon is_settled
	[ "$(sql 'SELECT pg_postmaster_start_time()')" = "$started" ]
}

rolling_restart() { ctl restart batman --rolling --force; }

proxy_by_platform() {
	local service
	service=$(kubectl get service batman-replicas -o 'jsonpath={.spec.clusterIP}')
	if ctl proxy add haproxy 10.0.0.254 --local; then give_up 'proxy add is not refused'; fi
	grep -q 'by hand' said
	[ "$(sql 'SELECT pg_is_in_recovery()')" = t ]
}

stop_start() {
	ctl stop-cluster --force
	if sql 'SELECT' > output 2>&1; then give_up 'the cluster still runs'; fi
	kubectl get --raw "/api/v1/namespaces/default/pods/$primary:8008/proxy/liveness" > output
	ctl start-cluster --force
}

replace_node_by_platform() {
	kubectl delete --wait=false pvc "data-$primary" > output
	delete_primary
	renew_volume "$node"
}

scale() {
	replicas=$1
	kubectl scale statefulset batman --replicas="$1" > output
}

scale_down_and_up() {
	local n
	for n in 2 1; do
		scale $n
		kubectl wait --for=delete --timeout=5m "pod/batman-$n" > output
		soon is_replicating
		soon reports 'kubectl logs'
		ctl forget batman "batman-$n"
		soon is_settled
	done
	scale 3
}

turn_on_tls() {
	openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=demo -keyout ca.key -out ca.crt 2> output
	openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=batman -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE \
		-addext subjectAltName=DNS:batman,DNS:batman-replicas -keyout tls.key -out tls.crt 2> output
	kubectl create secret generic batman-tls --from-file=ca.crt --from-file=tls.crt --from-file=tls.key > output
	apply 's/#tls1 //'
	roll_out
	soon is_settled
	apply 's/#tls[12] //'
	roll_out
	soon is_settled
	PGSSLMODE=verify-ca PGSSLROOTCERT=ca.crt sql "SELECT bool_and(api_url LIKE 'https:%') FROM patroni.member" | grep -qx t
	PGSSLMODE=disable sql 'SELECT' 2>&1 | grep -q 'pg_hba.conf rejects'
}

# SeaweedFS has the certificate of the API server, which each pod can verify.
start_s3() {
	mkdir s3
	echo '{"identities": [{"name": "test", "actions": ["Admin"], "credentials": [{"accessKey": "id", "secretKey": "key"}]}]}' > s3.json
	no_proxy='*' weed -logdir=s3 server -ip=10.0.0.254 -dir=s3 -master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=30 \
		-volume.minFreeSpace=0 -s3 -s3.port.iceberg=0 -s3.config=s3.json -s3.cert.file=api.crt -s3.key.file=api.key \
		-s3.localSocket="$work/s3.sock" -filer.localSocket="$work/filer.sock" > s3.log 2>&1 &
	soon curl -sf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -H x-amz-content-sha256:UNSIGNED-PAYLOAD --cacert api.crt -u id:key \
		-X PUT https://10.0.0.254:8333/backups
	repository='s3://backups/batman?endpoint=10.0.0.254:8333&region=us-east-1&uri_style=path'
	repository+='&ca_file=/var/run/secrets/kubernetes.io/serviceaccount/ca.crt'
}

with_secrets() {
	local secrets=(AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=key ${passphrase:+"PGBACKREST_REPO1_CIPHER_PASS=$passphrase"})
	ctl "$@" --repository "$repository" --force
}

backups() {
	with_secrets backup enable
	ctl backup key
	passphrase=$(cat said)
}

is_archived() { [ "$(sql "SELECT last_archived_wal >= '$1' FROM pg_stat_archiver")" = t ]; }
archive() { soon is_archived "$(sql "SELECT pg_walfile_name(pg_switch_wal()) FROM pg_logical_emit_message(false, '', '')")"; }

# Sets $lsn to a position before the drop.
drop_table() {
	sql 'DROP TABLE IF EXISTS orders; CREATE TABLE orders AS SELECT 42' 2> output
	lsn=$(sql 'SELECT pg_current_wal_insert_lsn()')
	sql 'DROP TABLE orders'
	archive
}

dropped_table() {
	drop_table
	ctl copy create --database postgres --lsn "$lsn"
	ctl copy restore --table orders --force
	ctl copy remove --force
	[ "$(sql 'TABLE orders')" = 42 ]
}

# A restore keeps no logical slot.
check_restored() {
	soon is_settled
	[ "$(sql 'TABLE orders')" = 42 ]
	create_slot
	under_writes "$1" archive
}

restore() {
	drop_table
	ctl restore --lsn "$lsn" --force
	for pod in batman-{0,1,2}; do primary=$pod ctl discard --force; done
	check_restored 'the cluster is restored in place'
}

new_hosts() {
	local n
	archive
	kubectl delete --cascade=foreground statefulset batman > output
	kubectl delete pvc,configmaps -l application=patroni,cluster-name=batman > output
	for n in 1 2 3; do renew_volume $n; done
	apply 's/#tls[12] //'
	soon is_settled
	with_secrets restore --latest
	check_restored 'the cluster is restored on new volumes'
}

# The writer runs in a subshell, and so reads the password from a file.
passwords_by_hand() {
	local pod
	if ctl rotate-password all --force; then give_up 'rotate-password is not refused'; fi
	grep -q 'kubernetes.md#changing-passwords' said
	sql "ALTER ROLE postgres PASSWORD 'changed'; ALTER ROLE replicator PASSWORD 'changed'"
	echo changed > password
	set_secret changed
	for pod in $(ready_pods batman-replicas) "$primary"; do
		kubectl delete pod "$pod" > output
		soon is_replicating
	done
	soon reports 'could not decrypt backup'
	with_secrets backup enable
}

# The second cluster has the same image, because only one version of PostgreSQL is packaged here.
upgrade_by_hand() {
	if ctl upgrade --to 18 --force; then give_up 'upgrade is not refused'; fi
	grep -q 'cannot upgrade a cluster on Kubernetes' said
	create_volume 1 -robin
	kubectl create secret generic robin --from-literal=PATRONI_{SUPERUSER,REPLICATION,RESTAPI}_PASSWORD=secret > output
	apply 's/batman/robin/g; s/replicas: 3/replicas: 1/'
	kubectl rollout status --timeout 10m statefulset robin > output
	kubectl exec "$primary" -- pg_dump > dump
	kubectl exec -i robin-0 -- psql -X -v ON_ERROR_STOP=1 < dump > output
	[ "$(kubectl exec robin-0 -- psql -XAtc 'TABLE orders')" = 42 ]
	kubectl delete statefulset robin > output
}

# Each pod gets a new address.
delete_all() {
	kubectl delete pods -l cluster-name=batman > output
	soon is_settled
	archive
	kubectl logs -l cluster-name=batman --tail -1 > output
	if grep 'still uses the backup repository' output; then give_up 'the cluster takes itself for another one'; fi
}

reboot() {
	local n
	kill -KILL "${node_pids[@]}"
	for n in 1 2 3; do boot $n; done
	soon is_settled
	under_writes 'all nodes lose power' archive
}

create_cluster() {
	local n
	mount -t tmpfs tmpfs "$work"
	cd "$work"
	start_control_plane
	for n in 1 2 3; do
		boot $n
		create_volume $n
		ip route add 10.1.$n.0/24 via 10.0.0.$n
	done
	kubectl label namespace default pod-security.kubernetes.io/enforce=restricted > output
	echo secret > password
	set_secret secret
	apply
	service=$(kubectl get service batman -o 'jsonpath={.spec.clusterIP}') client=1 replicas=3
	soon is_settled
	kubectl exec "$primary" -- sh -c '[ "$(id -u)" = 1000650000 ] && grep " / overlay ro," /proc/mounts' > output
	echo 'ok - three restricted pods form a cluster, with an arbitrary user ID and a read-only root'
	ctl explain
	kubectl exec "$primary" -- sh -c 'command -v editor && test -s /etc/ssl/certs/ca-certificates.crt' > output

	sql 'CREATE TABLE writes (id uuid DEFAULT gen_random_uuid())'
	touch acknowledged
	create_slot
}

trial() {
	local example=$PWD/examples/kubernetes.yml
	set -E
	trap '[ "$BASH_SUBSHELL" -gt 0 ] || give_up "line $LINENO"' ERR
	create_cluster
	under_writes 'an evicted primary is replaced, and a second eviction is refused' evict_two
	under_writes 'the primary of a node that loses power is replaced and rejoins' failover
	under_writes 'the Service follows a switchover' switchover
	under_writes 'writes continue while the API server is frozen' pause_api_server
	under_writes 'a rolling restart' rolling_restart
	under_writes 'the Services take the place of a proxy' proxy_by_platform
	under_writes 'the cluster is stopped and started' stop_start
	under_writes 'the volume of the primary is replaced' replace_node_by_platform
	under_writes 'the StatefulSet is scaled to one pod and back' scale_down_and_up
	under_writes 'two rollouts turn on TLS' turn_on_tls
	start_s3
	under_writes 'backups to S3 are enabled' backups
	under_writes 'a dropped table is brought back' dropped_table
	under_writes 'all pods are deleted at once' delete_all
	restore
	under_writes 'the passwords are changed' passwords_by_hand
	new_hosts
	under_writes 'a major upgrade is refused, and pg_dump moves the data' upgrade_by_hand
	reboot
}

# The cgroups that runc has created, which outlast the namespaces.
container_cgroups() { find /sys/fs/cgroup -type d -regextype egrep -regex '.*/[0-9a-f]{64}' | sort; }

script=$(realpath "$0")
case ${2:-} in
	node) run_node "$3" ;;
	trial) trial ;;
	*)
		for program in kube-{apiserver,controller-manager,scheduler}:server {kubelet,kube-proxy}:node kubectl:client weed; do
			package=kubernetes-${program#*:}
			[ "$program" != weed ] || package=seaweedfs
			BUILD=$programs scripts/test-store.sh "${program%:*}" "$package"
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

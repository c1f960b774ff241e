# The benchmarks: docs/internals/benchmarks.md.
#
#   make bench         connection pools, the floor and an idle cluster; takes an hour
#   make bench-all     all products and scenarios; takes hours
#   make bench-quick   a sample, in minutes
#   make bench-many    1, 100 and 1000 idle clusters on one etcd; takes 7 minutes
#   make bench-stores  patroni_bgw beside Patroni on each DCS

.PHONY: bench bench-all bench-quick bench-many bench-stores

# BENCH_OPTIONS: bench/bench.pl --help
bench: BENCH_SELECTION = --only '[.]pool-|^(ours-setup|patroni-30)[.]idle|^(ours-setup|floor)[.](switchover|postmaster)'
bench bench-all: all
	@scripts/install-deps.sh bench
	@bench/bench.pl $(BENCH_SELECTION) --disk --runs 10 --peer-runs 10 --other-runs 1 --freeze 12 --outage 12 --idle 60 \
		--results bench/results/benchmarks.json --report docs/internals $(BENCH_OPTIONS)

bench-quick: all
	@bench/bench.pl --quick --results bench/results/quick.json $(BENCH_OPTIONS)

# MANY: what bench/many_clusters.sh shall measure, if not all; --help says how
bench-many: $(BUILD)/many_clusters
	@RESULTS=bench/results/many_clusters.json bench/many_clusters.sh $(MANY)
	@bench/bench.pl --report-only --results bench/results/benchmarks.json --report docs/internals

# Us and Patroni on each store; most of an hour.
bench-stores: all
	@scripts/test-store.sh kube-apiserver kubernetes-server
	@TAP_TIMEOUT=0 scripts/tap.sh t/stores.bench

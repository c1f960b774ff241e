# For "promtool test rules": PatroniClusterDown with two sites.
rule_files: [../examples/prometheus-rules.yml]
tests:
  - name: the witness is down
    interval: 1m
    input_series:
      - {series: 'patroni_cluster_health{scope="s",name="north"}', values: '2x5'}
      - {series: 'patroni_multisite_primary_site{scope="s",name="north"}', values: '1x5'}
      - {series: 'patroni_cluster_health{scope="s",name="south"}', values: '1x5'}
      - {series: 'patroni_multisite_primary_site{scope="s",name="south"}', values: '0x5'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="PatroniClusterDown",alertstate="firing"}) or vector(0)
        eval_time: 3m
        exp_samples: [{value: 1}]
  - name: a site that is cut off has been replaced
    interval: 1m
    input_series:
      - {series: 'patroni_cluster_health{scope="s",name="north"}', values: '2x5'}
      - {series: 'patroni_multisite_primary_site{scope="s",name="north"}', values: '1x5'}
      - {series: 'patroni_cluster_health{scope="s",name="south"}', values: '1x5'}
      - {series: 'patroni_multisite_primary_site{scope="s",name="south"}', values: '1x5'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="PatroniClusterDown",alertstate="firing"}) or vector(0)
        eval_time: 3m
        exp_samples: [{value: 0}]
  - name: the standby site is cut off
    interval: 1m
    input_series:
      - {series: 'patroni_cluster_health{scope="s",name="north"}', values: '1x5'}
      - {series: 'patroni_multisite_primary_site{scope="s",name="north"}', values: '1x5'}
      - {series: 'patroni_cluster_health{scope="s",name="south"}', values: '2x5'}
      - {series: 'patroni_multisite_primary_site{scope="s",name="south"}', values: '0x5'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="PatroniClusterDown",alertstate="firing"}) or vector(0)
        eval_time: 3m
        exp_samples: [{value: 0}]

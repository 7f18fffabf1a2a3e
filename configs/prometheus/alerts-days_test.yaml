# Run with: promtool test rules alerts-days_test.yaml
# These cases of alerts.yaml last a day, so they evaluate the rules less often.
rule_files: [alerts.yaml]
evaluation_interval: 30m
tests:
  - name: a node that is late for a deletion warns after a day
    interval: 5m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x300}
      - {series: 'tae_keyset_withdrawn{keyset="",instance="n1"}', values: 0x300}
      - {series: 'tae_keyset_withdrawn{keyset="a",instance="n3"}', values: 1x300}
      - {series: 'tae_keyset_withdrawn{keyset="b",instance="n3"}', values: 1x300}
      - {series: 'tae_keyset_withdrawn{keyset="c",instance="n4"}', values: 1x300}
      - {series: 'tae_keyset_will_follow{keyset="c",instance="n4"}', values: 1x300}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 23h
        exp_samples: []
      - expr: count by (alertname, severity, instance) (ALERTS{alertstate="firing"})
        eval_time: 24h30m
        exp_samples:
          - {labels: '{alertname="TaeWithdrawalMissed",severity="warn",instance="n3"}', value: 1}
  - name: a restart waits for a day
    interval: 1m
    input_series:
      - {series: 'tae_config_problem{file="node",problem="not_loaded",instance="n1"}', values: 0x4 1x1500}
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertstate="firing",file!=""}[23h]) # at no time
        eval_time: 23h
        exp_samples: []
      - expr: group by (alertname) (ALERTS{alertstate="firing",file!=""})
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="TaeRestartPending"}', value: 1}

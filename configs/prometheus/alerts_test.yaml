# Run with: promtool test rules alerts_test.yaml
# Faults begin after five minutes. Each case lists all alerts that fire ten minutes later.
rule_files: [alerts.yaml]
tests:
  - name: healthy 2 of 3
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x4 1x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n1"}', values: 3x4 3x10}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n1"}', values: 3x4 3x10}
      - {series: 'tae_quorum_margin{keyset="k",instance="n1"}', values: 1x4 1x10}
      - {series: 'up{job="tae",instance="n2"}', values: 1x4 1x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n2"}', values: 3x4 3x10}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n2"}', values: 3x4 3x10}
      - {series: 'tae_quorum_margin{keyset="k",instance="n2"}', values: 1x4 1x10}
      - {series: 'up{job="tae",instance="n3"}', values: 1x4 1x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n3"}', values: 3x4 3x10}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n3"}', values: 3x4 3x10}
      - {series: 'tae_quorum_margin{keyset="k",instance="n3"}', values: 1x4 1x10}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []
  - name: healthy 2 of 2
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x4 1x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n1"}', values: 2x4 2x10}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n1"}', values: 2x4 2x10}
      - {series: 'tae_quorum_margin{keyset="k",instance="n1"}', values: 0x4 0x10}
      - {series: 'up{job="tae",instance="n2"}', values: 1x4 1x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n2"}', values: 2x4 2x10}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n2"}', values: 2x4 2x10}
      - {series: 'tae_quorum_margin{keyset="k",instance="n2"}', values: 0x4 0x10}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []
  - name: one node is partitioned
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x4 1x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n1"}', values: 3x4 3x10}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n1"}', values: 3x4 2x10}
      - {series: 'tae_quorum_margin{keyset="k",instance="n1"}', values: 1x4 0x10}
      - {series: 'up{job="tae",instance="n2"}', values: 1x4 1x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n2"}', values: 3x4 3x10}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n2"}', values: 3x4 2x10}
      - {series: 'tae_quorum_margin{keyset="k",instance="n2"}', values: 1x4 0x10}
      - {series: 'up{job="tae",instance="n3"}', values: 1x4 1x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n3"}', values: 3x4 3x10}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n3"}', values: 3x4 1x10}
      - {series: 'tae_quorum_margin{keyset="k",instance="n3"}', values: 1x4 -1x10}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeQuorumDegraded",severity="warn"}', value: 1}
  - name: two of three are down
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x4 1x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n1"}', values: 3x4 3x10}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n1"}', values: 3x4 1x10}
      - {series: 'tae_quorum_margin{keyset="k",instance="n1"}', values: 1x4 -1x10}
      - {series: 'up{job="tae",instance="n2"}', values: 1x4 0x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n2"}', values: 3x4 stale}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n2"}', values: 3x4 stale}
      - {series: 'tae_quorum_margin{keyset="k",instance="n2"}', values: 1x4 stale}
      - {series: 'up{job="tae",instance="n3"}', values: 1x4 0x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n3"}', values: 3x4 stale}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n3"}', values: 3x4 stale}
      - {series: 'tae_quorum_margin{keyset="k",instance="n3"}', values: 1x4 stale}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeQuorumDegraded",severity="warn"}', value: 1}
          - {labels: '{alertname="TaeNodeDown",severity="warn"}', value: 1}
          - {labels: '{alertname="TaeQuorumLost",severity="page"}', value: 1}
  - name: two of four are down
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x4 1x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n1"}', values: 4x4 4x10}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n1"}', values: 4x4 2x10}
      - {series: 'tae_quorum_margin{keyset="k",instance="n1"}', values: 2x4 0x10}
      - {series: 'up{job="tae",instance="n2"}', values: 1x4 1x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n2"}', values: 4x4 4x10}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n2"}', values: 4x4 2x10}
      - {series: 'tae_quorum_margin{keyset="k",instance="n2"}', values: 2x4 0x10}
      - {series: 'up{job="tae",instance="n3"}', values: 1x4 0x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n3"}', values: 4x4 stale}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n3"}', values: 4x4 stale}
      - {series: 'tae_quorum_margin{keyset="k",instance="n3"}', values: 2x4 stale}
      - {series: 'up{job="tae",instance="n4"}', values: 1x4 0x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n4"}', values: 4x4 stale}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n4"}', values: 4x4 stale}
      - {series: 'tae_quorum_margin{keyset="k",instance="n4"}', values: 2x4 stale}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeQuorumDegraded",severity="warn"}', value: 1}
          - {labels: '{alertname="TaeNodeDown",severity="warn"}', value: 1}
          - {labels: '{alertname="TaeQuorumAtLimit",severity="page"}', value: 1}
  - name: total outage
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x4 0x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n1"}', values: 3x4 stale}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n1"}', values: 3x4 stale}
      - {series: 'tae_quorum_margin{keyset="k",instance="n1"}', values: 1x4 stale}
      - {series: 'up{job="tae",instance="n2"}', values: 1x4 0x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n2"}', values: 3x4 stale}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n2"}', values: 3x4 stale}
      - {series: 'tae_quorum_margin{keyset="k",instance="n2"}', values: 1x4 stale}
      - {series: 'up{job="tae",instance="n3"}', values: 1x4 0x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n3"}', values: 3x4 stale}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n3"}', values: 3x4 stale}
      - {series: 'tae_quorum_margin{keyset="k",instance="n3"}', values: 1x4 stale}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeNodeDown",severity="warn"}', value: 1}
          - {labels: '{alertname="TaeClusterDown",severity="page"}', value: 1}
  - name: no scrape targets
    interval: 1m
    input_series: []
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeClusterDown",severity="page"}', value: 1}
  - name: only a non-member is up
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x4 0x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n1"}', values: 2x4 stale}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n1"}', values: 2x4 stale}
      - {series: 'tae_quorum_margin{keyset="k",instance="n1"}', values: 0x4 stale}
      - {series: 'up{job="tae",instance="n2"}', values: 1x4 0x10}
      - {series: 'tae_quorum_members{keyset="k",instance="n2"}', values: 2x4 stale}
      - {series: 'tae_quorum_reachable{keyset="k",instance="n2"}', values: 2x4 stale}
      - {series: 'tae_quorum_margin{keyset="k",instance="n2"}', values: 0x4 stale}
      - {series: 'up{job="tae",instance="n3"}', values: 1x4 1x10}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeNodeDown",severity="warn"}', value: 1}
          - {labels: '{alertname="TaeKeysetAbsent",severity="page"}', value: 1}
  - name: held and overdue destructions alert, a scheduled deletion does not
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x15}
      - {series: 'tae_quorum_margin{keyset="old",instance="n1"}', values: 1x4 stale}
      - {series: 'tae_quorum_threshold{keyset="old",instance="n1"}', values: 2x4 stale}
      - {series: 'tae_keyset_disabled{keyset="old",instance="n1"}', values: _x5 1x10}
      - {series: 'tae_keyset_disabled{keyset="old",instance="n2"}', values: _x5 1x10}
      - {series: 'tae_destructions{keyset="old",state="scheduled",instance="n1"}', values: 1x15}
      - {series: 'tae_destructions{keyset="a",state="held",instance="n1"}', values: 1x15}
      - {series: 'tae_destructions{keyset="b",state="overdue",instance="n1"}', values: 1x15}
    promql_expr_test:
      - expr: group by (alertname, keyset) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeDestructionHeld",keyset="a"}', value: 1}
          - {labels: '{alertname="TaeDestructionStalled",keyset="b"}', value: 1}
  - name: a needed archive alerts at once, and a delayed purge unless a pass ends the doubt
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x70}
      - {series: 'tae_archived_epochs_needed{keyset="a",instance="n1"}', values: 1x70}
      - {series: 'tae_archived_epochs_needed{keyset="b",instance="n1"}', values: 0x70}
      - {series: 'tae_purges_delayed{keyset="b",instance="n1"}', values: 1x70}
      - {series: 'tae_purges_delayed{keyset="c",instance="n1"}', values: 0x59 1x10}
    promql_expr_test:
      - expr: group by (alertname, keyset) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="TaeDestroyedEpochNeeded",keyset="a"}', value: 1}
          - {labels: '{alertname="TaePurgeDelayed",keyset="b"}', value: 1}
  - name: a precautionary hold does not claim that reads are failing
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x15}
      - {series: 'tae_destructions{keyset="moved",state="held",instance="n1"}', values: 2x15}
      - {series: 'tae_precautionary_holds{keyset="moved",instance="n1"}', values: 2x15}
      - {series: 'tae_destructions{keyset="read",state="held",instance="n1"}', values: 2x15}
      - {series: 'tae_precautionary_holds{keyset="read",instance="n1"}', values: 1x15}
    promql_expr_test:
      - expr: group by (alertname, keyset) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeHoldUnacknowledged",keyset="moved"}', value: 1}
          - {labels: '{alertname="TaeHoldUnacknowledged",keyset="read"}', value: 1}
          - {labels: '{alertname="TaeDestructionHeld",keyset="read"}', value: 1}
  - name: each stall of unattended rotation alerts, a healthy or unscheduled keyset does not
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x15}
      - {series: 'tae_active_epoch_age_seconds{keyset="healthy",instance="n1"}', values: 3000+60x15}
      - {series: 'tae_rotation_period_seconds{keyset="healthy",instance="n1"}', values: 3600x15}
      - {series: 'tae_era_epochs_left{keyset="healthy",instance="n1"}', values: 40x15}
      - {series: 'tae_active_epoch_age_seconds{keyset="manual",instance="n1"}', values: 900000+60x15}
      - {series: 'tae_rotation_period_seconds{keyset="manual",instance="n1"}', values: 0x15}
      - {series: 'tae_era_epochs_left{keyset="manual",instance="n1"}', values: 0x15}
      - {series: 'tae_active_epoch_age_seconds{keyset="era",instance="n1"}', values: 0+60x15}
      - {series: 'tae_rotation_period_seconds{keyset="era",instance="n1"}', values: 3600x15}
      - {series: 'tae_era_epochs_left{keyset="era",instance="n1"}', values: 3x15}
      - {series: 'tae_active_epoch_age_seconds{keyset="aborted",instance="n1"}', values: 7200+60x15}
      - {series: 'tae_rotation_period_seconds{keyset="aborted",instance="n1"}', values: 3600x15}
      - {series: 'tae_era_epochs_left{keyset="aborted",instance="n1"}', values: 40x15}
      - {series: 'tae_active_epoch_age_seconds{keyset="clock",instance="n1"}', values: -900000+60x15}
      - {series: 'tae_rotation_period_seconds{keyset="clock",instance="n1"}', values: 3600x15}
      - {series: 'tae_era_epochs_left{keyset="clock",instance="n1"}', values: 40x15}
      - {series: 'tae_retired_epoch_age_seconds{keyset="healthy",epoch="1",instance="n1"}', values: 3000+60x15}
      - {series: 'tae_retired_epoch_limit_seconds{keyset="healthy",epoch="1",instance="n1"}', values: 7000x15}
      - {series: 'tae_retired_epoch_age_seconds{keyset="manual",epoch="1",instance="n1"}', values: 900000+60x15}
      - {series: 'tae_retired_epoch_limit_seconds{keyset="manual",epoch="1",instance="n1"}', values: 0x15}
      - {series: 'tae_retired_epoch_age_seconds{keyset="restarting",epoch="1",instance="n1"}', values: 7000+60x15}
      - {series: 'tae_retired_epoch_limit_seconds{keyset="restarting",epoch="1",instance="n1"}', values: 7000x15}
      - {series: 'tae_erased_epoch_reads{keyset="healthy",instance="n1"}', values: 0x15}
      - {series: 'tae_erased_epoch_reads{keyset="lost",instance="n1"}', values: 0x5 1x10}
    promql_expr_test:
      - expr: group by (alertname, keyset) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeEraEnding",keyset="era"}', value: 1}
          - {labels: '{alertname="TaeRotationOverdue",keyset="aborted"}', value: 1}
          - {labels: '{alertname="TaeEpochDatedAhead",keyset="clock"}', value: 1}
          - {labels: '{alertname="TaeEpochOutlived",keyset="restarting"}', value: 1}
          - {labels: '{alertname="TaeErasedEpochRead",keyset="lost"}', value: 1}
  - name: one operator's quota of keysets runs low
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x20}
      - {series: 'tae_keyset_quota_used_ratio{pattern="tenant-*",instance="n1"}', values: 0.4x20}
      - {series: 'tae_keyset_quota_used_ratio{pattern="tenant-*",instance="n2"}', values: 0.8x20}
      - {series: 'tae_keyset_quota_used_ratio{pattern="trial-*",instance="n1"}', values: 0.79x20}
    promql_expr_test:
      - expr: group by (alertname, pattern) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TaeKeysetQuotaFilling",pattern="tenant-*"}', value: 1}
  - name: a backup disk is unmounted during a recall
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x4 1x10}
      - {series: 'tae_backup_problem{problem="failing",instance="n1"}', values: 0x4 1x10}
      - {series: 'tae_backup_problem{problem="unset",instance="n2"}', values: 1x4 1x10}
      - {series: 'tae_epochs_recalled{keyset="k",instance="n1"}', values: 0x4 1x10}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeBackupProblem",severity="warn"}', value: 1}
          - {labels: '{alertname="TaeEpochRecalled",severity="warn"}', value: 1}
  - name: full checks at t = 2
    interval: 1m
    input_series:
      - {series: 'tae_quorum_members{keyset="healthy",instance="n1"}', values: 4x15}
      - {series: 'tae_quorum_reachable{keyset="healthy",instance="n1"}', values: 4x15}
      - {series: 'tae_quorum_margin{keyset="healthy",instance="n1"}', values: 2x15}
      - {series: 'tae_quorum_write_margin{keyset="healthy",instance="n1"}', values: 1x15}
      - {series: 'tae_quorum_members{keyset="healthy-of-three",instance="n1"}', values: 3x15}
      - {series: 'tae_quorum_reachable{keyset="healthy-of-three",instance="n1"}', values: 3x15}
      - {series: 'tae_quorum_margin{keyset="healthy-of-three",instance="n1"}', values: 1x15}
      - {series: 'tae_quorum_write_margin{keyset="healthy-of-three",instance="n1"}', values: 0x15}
      - {series: 'tae_quorum_members{keyset="one-down",instance="n1"}', values: 4x15}
      - {series: 'tae_quorum_reachable{keyset="one-down",instance="n1"}', values: 3x15}
      - {series: 'tae_quorum_margin{keyset="one-down",instance="n1"}', values: 1x15}
      - {series: 'tae_quorum_write_margin{keyset="one-down",instance="n1"}', values: 0x15}
      - {series: 'tae_quorum_members{keyset="two-down",instance="n1"}', values: 4x15}
      - {series: 'tae_quorum_reachable{keyset="two-down",instance="n1"}', values: 2x15}
      - {series: 'tae_quorum_margin{keyset="two-down",instance="n1"}', values: 0x15}
      - {series: 'tae_quorum_write_margin{keyset="two-down",instance="n1"}', values: -1x15}
      - {series: 'tae_quorum_members{keyset="three-down",instance="n1"}', values: 4x15}
      - {series: 'tae_quorum_reachable{keyset="three-down",instance="n1"}', values: 1x15}
      - {series: 'tae_quorum_margin{keyset="three-down",instance="n1"}', values: -1x15}
      - {series: 'tae_quorum_write_margin{keyset="three-down",instance="n1"}', values: -2x15}
      # The only node that requires them is cut off.
      - {series: 'tae_quorum_members{keyset="partitioned",instance="n1"}', values: 4x15}
      - {series: 'tae_quorum_reachable{keyset="partitioned",instance="n1"}', values: 1x15}
      - {series: 'tae_quorum_margin{keyset="partitioned",instance="n1"}', values: -1x15}
      - {series: 'tae_quorum_write_margin{keyset="partitioned",instance="n1"}', values: -2x15}
      - {series: 'tae_quorum_members{keyset="partitioned",instance="n2"}', values: 4x15}
      - {series: 'tae_quorum_reachable{keyset="partitioned",instance="n2"}', values: 3x15}
      - {series: 'tae_quorum_margin{keyset="partitioned",instance="n2"}', values: 1x15}
    promql_expr_test:
      - expr: group by (alertname, severity, keyset) (ALERTS{alertstate="firing",alertname=~".*Write.*"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeNoWriteMargin",severity="warn",keyset="one-down"}', value: 1}
          - {labels: '{alertname="TaeNoWriteMargin",severity="warn",keyset="partitioned"}', value: 1}
          - {labels: '{alertname="TaeWritesStopped",severity="page",keyset="two-down"}', value: 1}
  - name: stores need destroyed epochs
    interval: 1m
    input_series:
      - {series: 'tae_archived_epochs_needed{keyset="archived",instance="n1"}', values: 0x4 1x70}
      - {series: 'tae_purges_delayed{keyset="unmounted",instance="n1"}', values: 0x4 1x70}
      - {series: 'tae_purged_epochs_needed{keyset="purged",instance="n1"}', values: 0x4 1x70}
      - {series: 'tae_purged_epochs_needed{keyset="acknowledged",instance="n1"}', values: 0x4 1x10 0x60}
    promql_expr_test:
      - expr: group by (alertname, severity, keyset) (ALERTS{alertstate="firing",keyset!=""})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="TaeDestroyedEpochNeeded",severity="page",keyset="archived"}', value: 1}
          - {labels: '{alertname="TaePurgeDelayed",severity="warn",keyset="unmounted"}', value: 1}
          - {labels: '{alertname="TaePurgedEpochNeeded",severity="page",keyset="purged"}', value: 1}
  - name: keys are corrupted in memory
    interval: 1m
    input_series:
      - {series: 'up{job="tae",instance="n1"}', values: 1x60}
      - {series: 'tae_keys_corrupted{instance="n1"}', values: 0x55 1x5}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="TaeKeysCorrupted",severity="page"}', value: 1}
  - name: backups that would not help
    interval: 1m
    input_series:
      - {series: 'tae_backup_problem{problem="unshipped",instance="n1"}', values: 1x70}
      - {series: 'tae_backup_problem{problem="lost_holder",instance="n2"}', values: 1x70}
      - {series: 'tae_backup_problem{problem="unsaved",instance="n3"}', values: 1x70}
    promql_expr_test:
      - expr: group by (alertname, problem) (ALERTS{alertstate="firing",problem!=""})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="TaeBackupProblem",problem="unshipped"}', value: 1}
          - {labels: '{alertname="TaeBackupProblem",problem="lost_holder"}', value: 1}
          - {labels: '{alertname="TaeKeysUnsaved",problem="unsaved"}', value: 1}
  - name: a blocked node is not down, and alerts only where a step is owed
    interval: 1m
    input_series:
      - {series: 'tae_peer_up{peer="n4",instance="n1"}', values: 0x70}
      - {series: 'tae_blocked_node_step_owed{peer="n4",instance="n1"}', values: 1x70}
      - {series: 'tae_blocked_node_step_owed{peer="n4",instance="n2"}', values: 1x30 0x40}
      - {series: 'tae_exposed_keysets{peer="n0",stage="held",instance="n1"}', values: 3x70}
    promql_expr_test:
      - expr: group by (alertname, instance) (ALERTS{alertstate="firing",peer!=""})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="TaeEvictionUnfinished",instance="n1"}', value: 1}
  - name: n1 sees another version of the access file for long, and n2 while one spreads
    interval: 1m
    input_series:
      - {series: 'tae_access_differing_nodes{instance="n1"}', values: 0x2 1x15}
      - {series: 'tae_access_differing_nodes{instance="n2"}', values: 0x13 3x4}
    promql_expr_test:
      - expr: group by (alertname, instance) (ALERTS{alertstate="firing",alertname="TaeAccessDiffers"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeAccessDiffers",instance="n1"}', value: 1}
  - name: files that are not in force
    interval: 1m
    input_series:
      - {series: 'tae_config_problem{file="policy",problem="not_loaded",instance="n1"}', values: 0x4 1x10}
      - {series: 'tae_config_problem{file="cluster",problem="not_loaded",instance="n2"}', values: 0x4 1x6 0x3}
      - {series: 'tae_config_problem{file="cluster",problem="invalid",instance="n2"}', values: 0x11 1x3}
      - {series: 'tae_config_problem{file="node",problem="invalid",instance="n3"}', values: 0x4 1x10}
    promql_expr_test:
      - expr: group by (alertname, instance, file) (ALERTS{alertstate="firing",file!=""})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TaeConfigNotInForce",instance="n1",file="policy"}', value: 1}
          - {labels: '{alertname="TaeConfigNotInForce",instance="n2",file="cluster"}', value: 1}
          - {labels: '{alertname="TaeConfigNotInForce",instance="n3",file="node"}', value: 1}
  - name: n1 keeps refusing a replica, and n2 refuses a few connections once
    interval: 1m
    input_series:
      - {series: 'tae_connections_over_limit_total{instance="n1"}', values: 0+2x20}
      - {series: 'tae_connections_over_limit_total{instance="n2"}', values: 0x4 3x15}
    promql_expr_test:
      - expr: group by (instance) (max_over_time(ALERTS{alertstate="firing",alertname="TaeConnectionLimit"}[20m]))
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="n1"}', value: 1}
  - name: n1 is overloaded, n2 serves many requests quickly, n3 has one burst, and n4 gets only queries
    interval: 1m
    input_series:
      - {series: 'tae_request_wait_seconds_total{instance="n1"}', values: 0+6000x20}
      - {series: 'tae_request_seconds_count{instance="n1",op="decrypt"}', values: 0+6000x20}
      - {series: 'tae_request_wait_seconds_total{instance="n2"}', values: 0+600x20}
      - {series: 'tae_request_seconds_count{instance="n2",op="decrypt"}', values: 0+600000x20}
      - {series: 'tae_request_wait_seconds_total{instance="n3"}', values: 0x4 60000x15}
      - {series: 'tae_request_seconds_count{instance="n3",op="decrypt"}', values: 0+6000x20}
      - {series: 'tae_request_wait_seconds_total{instance="n4"}', values: 0+1x20}
      - {series: 'tae_request_seconds_count{instance="n4",op="decrypt"}', values: 0x20}
    promql_expr_test:
      - expr: group by (instance) (max_over_time(ALERTS{alertstate="firing",alertname="TaeOverloaded"}[20m]))
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="n1"}', value: 1}
  - name: the first shipment of an old audit log
    interval: 1m
    input_series:
      - {series: 'tae_audit_unshipped_seconds{instance="n1"}', values: 0x54 900000x5}
      - {series: 'tae_audit_shipping_gap{instance="n1"}', values: 0x59 1}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing",alertname=~"TaeAudit.*"})
        eval_time: 1h
        exp_samples: []
  - name: audit shipping has stopped
    interval: 1m
    input_series:
      - {series: 'tae_audit_unshipped_seconds{instance="n1"}', values: 3000+60x60}
      - {series: 'tae_audit_shipping_gap{instance="n1"}', values: 0x60}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing",alertname=~"TaeAudit.*"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="TaeAuditUnshipped",severity="warn"}', value: 1}
  - name: retention has overtaken audit shipping
    interval: 1m
    input_series:
      - {series: 'tae_audit_unshipped_seconds{instance="n1"}', values: 200x60}
      - {series: 'tae_audit_shipping_gap{instance="n1"}', values: 0x50 1x9}
    promql_expr_test:
      - expr: group by (alertname, severity) (ALERTS{alertstate="firing",alertname=~"TaeAudit.*"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="TaeAuditShippingGap",severity="warn"}', value: 1}
  - name: a policy is loaded after three minutes
    interval: 1m
    input_series:
      - {series: 'tae_config_problem{file="policy",problem="not_loaded",instance="n1"}', values: 0x4 1x3 0x10}
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertstate="firing",file!=""}[15m]) # at no time
        eval_time: 15m
        exp_samples: []

  - name: a cancellation by only some operators warns, unless the others soon follow
    interval: 1m
    input_series:
      - {series: 'tae_cancelled_destructions{instance="n2",keyset="stopped"}', values: 1x20}
      - {series: 'tae_cancelled_destructions{instance="n3",keyset="stopped"}', values: 1x20}
      - {series: 'tae_cancelled_destructions{instance="n2",keyset="just-now"}', values: _x10 1x10}
    promql_expr_test:
      - expr: count by (keyset) (ALERTS{alertname="TaeDestructionCancelled",alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{keyset="stopped"}', value: 1}

# For `promtool test rules`: each shipped alert fires on the trouble that it is about, and none on a healthy cluster.
rule_files: [../../docs/examples/alerts.yml]
evaluation_interval: 1m
tests:
  - name: healthy
    interval: 1m
    input_series:
      - {series: 'up{job="serai", instance="a"}', values: 1x30}
      - {series: 'nomad_raft_is_leader{instance="a"}', values: 1x30}
      - {series: 'nomad_raft_is_leader{instance="b"}', values: 0x30}
      - {series: 'nomad_raft_state_leader{instance="a"}', values: 7x30}
      - {series: 'nomad_raft_peers{instance="a"}', values: 1x30}
      - {series: nomad_nomad_autopilot_healthy, values: 1x30}
      - {series: 'nomad_nomad_autopilot_failure_tolerance{instance="a"}', values: 0x30}
      - {series: nomad_raft_commitTime_sum, values: 0+100x30}
      - {series: nomad_raft_commitTime_count, values: 0+100x30}
      - {series: nomad_nomad_rpc_request, values: 0+100x30}
      - {series: nomad_nomad_rpc_request_error, values: 0+1x30}
      - {series: nomad_agent_tls_cert_expiration_seconds, values: 9000000x30}
      - {series: 'nomad_nomad_job_summary_queued{job="web"}', values: 0x25 1x4}
      - {series: 'nomad_nomad_job_health_status{job="web", status="healthy"}', values: 1x26 stale}
      - {series: 'nomad_nomad_job_health_status{job="web", status="degraded"}', values: _x27 1x3}
      - {series: 'nomad_nomad_job_health_status{job="slow", status="deploying"}', values: 1x30}
      - {series: 'nomad_client_allocs_failed{job="old"}', values: 0 1x29}
      - {series: 'nomad_client_allocs_restart{job="web"}', values: 0x20 1x9}
      - {series: 'nomad_nomad_nodes{status="ready"}', values: 3x30}
      - {series: 'nomad_nomad_nodes{status="down"}', values: 0x30}
      - {series: nomad_client_host_disk_used_percent, values: 60x30}
      - {series: nomad_client_log_sink_up, values: 1x30}
      - {series: nomad_autoscaler_failing, values: 0x30}
      - {series: nomad_autoscaler_count, values: 2x30}
      - {series: nomad_autoscaler_max, values: 5x30}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 30m, exp_samples: []}
  - name: everything is wrong
    interval: 1m
    input_series:
      - {series: 'up{job="serai", instance="a"}', values: 0x30}
      - {series: 'nomad_raft_is_leader{instance="b"}', values: 0x30}
      - {series: 'nomad_raft_state_leader{instance="b"}', values: 0+1x30}
      - {series: nomad_raft_peers, values: 3x30}
      - {series: nomad_nomad_autopilot_healthy, values: 0x30}
      - {series: nomad_nomad_autopilot_failure_tolerance, values: 0x30}
      - {series: nomad_raft_commitTime_sum, values: 0+3000x30}
      - {series: nomad_raft_commitTime_count, values: 0+10x30}
      - {series: nomad_nomad_rpc_request, values: 0+100x30}
      - {series: nomad_nomad_rpc_request_error, values: 0+10x30}
      - {series: nomad_agent_tls_ca_expiration_seconds, values: 1000x30}
      - {series: nomad_agent_tls_cert_expiration_seconds, values: 2500000x30}
      - {series: 'process_open_fds{job="serai"}', values: 900x30}
      - {series: 'process_max_fds{job="serai"}', values: 1024x30}
      - {series: nomad_nomad_broker_total_ready, values: 90x30}
      - {series: nomad_nomad_broker_total_pending, values: 20x30}
      - {series: 'nomad_nomad_job_summary_queued{job="web"}', values: 1x30}
      - {series: 'nomad_nomad_job_health_status{job="web", status="failing"}', values: 1x27 stale}
      - {series: 'nomad_nomad_job_health_status{job="web", status="starting"}', values: _x28 1x2}
      - {series: 'nomad_client_allocs_failed{job="at-first-scrape"}', values: _x28 1x2}
      - {series: 'nomad_client_allocs_oom_killed{job="later"}', values: 0x25 1x4}
      - {series: 'nomad_client_allocs_restart{job="web"}', values: 0+1x30}
      - {series: 'nomad_nomad_nodes{status="down"}', values: 1x30}
      - {series: 'nomad_nomad_nodes{status="initializing"}', values: 0x27 1x2}
      - {series: nomad_client_host_disk_inodes_percent, values: 95x30}
      - {series: nomad_client_host_memory_available, values: 1x30}
      - {series: nomad_client_host_memory_total, values: 100x30}
      - {series: nomad_client_log_sink_up, values: 0x30}
      - {series: nomad_autoscaler_failing, values: 1x30}
      - {series: nomad_autoscaler_count, values: 5x30}
      - {series: nomad_autoscaler_max, values: 5x30}
      - {series: nomad_client_log_sink_dropped_bytes, values: 0+5x30}
    promql_expr_test:
      - expr: count(count by (alertname) (ALERTS{alertstate="firing"}))
        eval_time: 30m
        exp_samples: [{labels: "{}", value: 24}]

# Prometheus alerting rules. See docs/operations/monitoring.md.
groups:
  # These two rules cover every health condition, including those of later versions.
  - name: strongroom-conditions
    rules:
      - alert: StrongroomCritical
        expr: strongroom_health_condition{severity="critical"} > 0
        for: 1m
        annotations: &annotations
          summary: "{{ $labels.condition }} on {{ $labels.instance }}"
          description: "Occurrences: {{ $value }}. Run `strongroom status` there for the cause and the next step."
      - alert: StrongroomWarning
        expr: strongroom_health_condition{severity="warning"} > 0
        for: 2m
        annotations: *annotations
  # Traffic and single metrics. Some of these also fire for a condition, with other thresholds.
  - name: strongroom
    rules:
      - alert: StrongroomDown
        expr: up{job="strongroom"} == 0
        for: 1m
      - alert: StrongroomSealed
        expr: strongroom_sealed == 1
        for: 1m
      - alert: StrongroomServerErrors
        expr: sum by (instance) (rate(strongroom_requests_total{result="server_error"}[5m])) > 0
        for: 5m
      - alert: StrongroomThrottles
        expr: sum by (instance) (rate(strongroom_requests_total{result="throttled"}[5m])) > 1
        for: 10m
      - alert: StrongroomManyDenials                 # unauthorized access attempts, or a wrong policy
        expr: sum by (instance) (rate(strongroom_requests_total{result="denied"}[10m])) > 1
        for: 10m
      - alert: StrongroomUnauthenticated
        expr: rate(strongroom_unauthenticated_requests_total[10m]) > 1
        for: 10m
      - alert: StrongroomSlow
        expr: >
          histogram_quantile(0.99, sum by (instance, le) (rate(
            strongroom_request_duration_seconds_bucket{operation=~"Encrypt|Decrypt|GenerateDataKey"}[5m]))) > 0.25
        for: 10m
      - alert: StrongroomKeyProcessRestarted         # indicates an attack, a bug or a kill by the kernel
        expr: increase(strongroom_key_process_restarts_total[15m]) > 0
      - alert: StrongroomCrashLoop
        expr: strongroom_crash_looping_processes > 0
      - alert: StrongroomHsmDown
        expr: strongroom_hsms{state=~"sealed|failing"} > 0
        for: 1m
      - alert: StrongroomGatewayDown
        expr: strongroom_health_condition{condition="gateway_down"} > 0
        for: 1m
      - alert: StrongroomStoreReadOnly
        expr: strongroom_store_writable == 0
      - alert: StrongroomStoreFailures
        expr: increase(strongroom_store_commit_failures_total[5m]) > 0
      - alert: StrongroomDiskFull
        expr: strongroom_audit_reserve < 2
      - alert: StrongroomAuditBehind
        expr: strongroom_audit_unsynced_seconds > 1
      - alert: StrongroomAuditUnsigned               # records are written, but not signed
        expr: >
          rate(strongroom_audit_records_total[5m]) > 0
          and time() - strongroom_audit_last_checkpoint_timestamp_seconds > 300
        for: 5m
      - alert: StrongroomAuditRecordLost
        expr: strongroom_audit_passed_over_records > 0
      - alert: StrongroomOutboxStuck
        expr: strongroom_audit_outbox_records > 100
        for: 5m
      - alert: StrongroomClocksDisagree
        expr: strongroom_clock_offset_seconds != 0
        for: 5m
      - alert: StrongroomKeyDeletionPending
        expr: strongroom_keys_pending_deletion > 0
      - alert: StrongroomKeyMaterialExpires
        expr: strongroom_seconds_until_key_material_expiration < 7 * 86400
      - alert: StrongroomSecretRotationOverdue
        expr: strongroom_secret_rotations_overdue > 0
      - alert: StrongroomCaExpires
        expr: strongroom_ca_earliest_expiry_timestamp_seconds - time() < 90 * 86400
      - alert: StrongroomCrlExpires
        expr: strongroom_crl_earliest_expiry_timestamp_seconds - time() < 6 * 3600

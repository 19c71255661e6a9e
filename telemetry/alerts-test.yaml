# Each alert fires for its fault, which begins after five minutes, and not before: promtool test rules
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - { series: 'grapevine_findings{rule="instance_errors",instance="a"}', values: '0x20 1x60' }
      - { series: 'grapevine_findings{rule="slow_instance",instance="a"}', values: '0x20 1x60' }
      - { series: 'grapevine_members{state="dead",instance="a"}', values: '0x20 2x60' }
      - { series: 'up{job="grapevine",instance="c"}', values: '1x20 0x60' }
      - { series: 'grapevine_breakers{service="default/cart",state="open",instance="a"}', values: '0x20 1x60' }
      - { series: 'grapevine_retries_refused_total{service="default/cart",instance="a"}', values: '0x20 0+5x60' }
      - { series: 'grapevine_findings{rule="refused_caller",instance="a"}', values: '0x20 1x60' }
      - { series: 'grapevine_findings{rule="limit",instance="a"}', values: '0x20 1x60' }
      - { series: 'grapevine_instance_conflicts{instance="a"}', values: '0x20 1x60' }
      - { series: 'nodejs_eventloop_lag_p99_seconds{job="grapevine",instance="a"}', values: '0.01x20 0.4x60' }
      - { series: 'grapevine_instances{service="default/cart",health="passing",instance="a"}', values: '3x20 0x60' }
      - { series: 'grapevine_requests_total{service="default/search",code_class="2xx",instance="a"}', values: '0+300x80' }
      - { series: 'grapevine_requests_total{service="default/search",code_class="5xx",instance="a"}', values: '0x20 0+50x60' }
      - { series: 'grapevine_members{state="alive",instance="a"}', values: '6x80' }
      - { series: 'grapevine_members{state="alive",instance="b"}', values: '6x20 5x60' }
      - { series: 'grapevine_certificate_expiry_timestamp_seconds{instance="b"}', values: '605400x80' }
      - { series: 'grapevine_certificate_lifetime_seconds{instance="b"}', values: '7776000x80' }
      - { series: 'grapevine_certificate_expiry_timestamp_seconds{instance="a"}', values: '50000x80' }
      - { series: 'grapevine_certificate_lifetime_seconds{instance="a"}', values: '86400x80' }
      - { series: 'grapevine_findings{rule="no_issuer",instance="a"}', values: '0x20 1x60' }
      - { series: 'grapevine_findings{rule="forging_node",instance="a"}', values: '0x20 1x60' }
      - { series: 'grapevine_findings{rule="partial_revocations",instance="a"}', values: '0x20 1x60' }
    alert_rule_test:
      - { eval_time: 4m, alertname: GrapevineRevocationIgnored }
      - { eval_time: 4m, alertname: GrapevineInstanceFailing }
      - { eval_time: 4m, alertname: GrapevineInstanceSlow }
      - { eval_time: 4m, alertname: GrapevineNodeDead }
      - { eval_time: 4m, alertname: GrapevineAgentDown }
      - { eval_time: 4m, alertname: GrapevineBreakerOpen }
      - { eval_time: 4m, alertname: GrapevineRetriesExhausted }
      - { eval_time: 4m, alertname: GrapevineCallerRefused }
      - { eval_time: 4m, alertname: GrapevineLimitReached }
      - { eval_time: 4m, alertname: GrapevineInstanceConflict }
      - { eval_time: 4m, alertname: GrapevineEventLoopSlow }
      - { eval_time: 4m, alertname: GrapevineServiceWithoutInstance }
      - { eval_time: 4m, alertname: GrapevineViewsDiffer }
      - { eval_time: 4m, alertname: GrapevineCertificateExpires }
      - { eval_time: 4m, alertname: GrapevineRenewalFailing }
      - { eval_time: 4m, alertname: GrapevineBadSignatures }
      - { eval_time: 4m, alertname: GrapevineServiceFailing }
      - eval_time: 15m
        alertname: GrapevineInstanceFailing
        exp_alerts:
          - exp_labels: { severity: inform }
            exp_annotations: { summary: 'an instance fails far more than the others of its service: grapevine status names it' }
      - eval_time: 15m
        alertname: GrapevineInstanceSlow
        exp_alerts:
          - exp_labels: { severity: inform }
            exp_annotations: { summary: 'an instance is far slower than the others of its service: grapevine status names it' }
      - eval_time: 15m
        alertname: GrapevineNodeDead
        exp_alerts:
          - exp_labels: { severity: inform }
            exp_annotations: { summary: '2 nodes are dead: start their agents, or forget them' }
      - eval_time: 15m
        alertname: GrapevineAgentDown
        exp_alerts:
          - exp_labels: { severity: inform, job: grapevine, instance: c }
            exp_annotations: { summary: 'the agent at c does not answer' }
      - eval_time: 15m
        alertname: GrapevineBreakerOpen
        exp_alerts:
          - exp_labels: { severity: inform, service: default/cart }
            exp_annotations: { summary: '1 breakers for default/cart have been open for five minutes' }
      - eval_time: 15m
        alertname: GrapevineRetriesExhausted
        exp_alerts:
          - exp_labels: { severity: inform, service: default/cart }
            exp_annotations: { summary: 'failures of default/cart are no longer retried: its retry budget is spent' }
      - eval_time: 15m
        alertname: GrapevineCallerRefused
        exp_alerts:
          - exp_labels: { severity: inform }
            exp_annotations: { summary: 'requests are refused because of who sends them: grapevine status names caller and service' }
      - eval_time: 15m
        alertname: GrapevineLimitReached
        exp_alerts:
          - exp_labels: { severity: inform }
            exp_annotations: { summary: 'a limit is reached: grapevine status names it' }
      - eval_time: 15m
        alertname: GrapevineInstanceConflict
        exp_alerts:
          - exp_labels: { severity: inform }
            exp_annotations: { summary: '1 instance ids are registered with two agents' }
      - eval_time: 15m
        alertname: GrapevineEventLoopSlow
        exp_alerts:
          - exp_labels: { severity: inform, job: grapevine, instance: a }
            exp_annotations: { summary: 'the agent at a is short of processor time: it may be taken for dead' }
      - eval_time: 15m
        alertname: GrapevineServiceWithoutInstance
        exp_alerts:
          - exp_labels: { severity: page, service: default/cart }
            exp_annotations: { summary: 'no agent knows a healthy instance of default/cart' }
      - eval_time: 15m
        alertname: GrapevineViewsDiffer
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations: { summary: 'agents disagree by 1 about who is alive: the network is partitioned' }
      - eval_time: 15m
        alertname: GrapevineCertificateExpires
        exp_alerts:
          - exp_labels: { severity: inform, instance: b }
            exp_annotations: { summary: 'the certificate of b expires in 6d 23h 55m 0s' }
      - eval_time: 15m
        alertname: GrapevineRenewalFailing
        exp_alerts:
          - exp_labels: { severity: inform }
            exp_annotations: { summary: 'certificates are not being renewed: grapevine status says why, and how long they last' }
      - eval_time: 15m
        alertname: GrapevineBadSignatures
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations: { summary: 'a member sends bad signatures: grapevine status names it' }
      - eval_time: 15m
        alertname: GrapevineRevocationIgnored
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations: { summary: 'agents of an earlier release accept revoked certificates: grapevine status names them' }
      - eval_time: 15m
        alertname: GrapevineServiceFailing
        exp_alerts:
          - exp_labels: { severity: page, service: default/search }
            exp_annotations:
              summary: 'default/search fails 14.29% of its requests'
              description: 'grapevine status names the instance and the remedy'
  # By OTLP, an agent that stops after five minutes leaves no stale marker and has no series "up".
  - interval: 1m
    input_series:
      - { series: 'target_info{job="grapevine",instance="a"}', values: '1x20' }
      - { series: 'target_info{job="grapevine",instance="b"}', values: '1x5' }
      - { series: 'grapevine_members{state="alive",instance="a"}', values: '2x5 1x14' }
      - { series: 'grapevine_members{state="alive",instance="b"}', values: '2x5' }
    alert_rule_test:
      - { eval_time: 9m30s, alertname: GrapevineViewsDiffer }
      - { eval_time: 11m, alertname: GrapevineAgentDown }
      - eval_time: 13m
        alertname: GrapevineAgentDown
        exp_alerts:
          - exp_labels: { severity: inform, job: grapevine, instance: b }
            exp_annotations: { summary: 'the agent at b does not answer' }
  # Failed gRPC calls count alone (orders) and with 5xx (stock); NOT_FOUND (users) does not.
  - interval: 15s
    input_series:
      - { series: 'grapevine_requests_total{service="default/orders",code_class="2xx"}', values: '0+100x80' }
      - { series: 'grapevine_grpc_failures_total{source="clients",service="default/orders"}', values: '0x20 0+100x60' }
      - { series: 'grapevine_requests_total{service="default/stock",code_class="2xx"}', values: '0+96x80' }
      - { series: 'grapevine_requests_total{service="default/stock",code_class="5xx"}', values: '0+4x80' }
      - { series: 'grapevine_grpc_failures_total{source="clients",service="default/stock"}', values: '0x20 0+4x60' }
      - { series: 'grapevine_requests_total{service="default/users",code_class="2xx"}', values: '0+100x80' }
      - { series: 'grapevine_grpc_requests_total{service="default/users",grpc_code="NOT_FOUND"}', values: '0+100x80' }
      - { series: 'grapevine_grpc_failures_total{source="clients",service="default/users"}', values: '0x80' }
    alert_rule_test:
      - { eval_time: 4m, alertname: GrapevineServiceFailing }
      - eval_time: 15m
        alertname: GrapevineServiceFailing
        exp_alerts:
          - exp_labels: { severity: page, service: default/orders }
            exp_annotations:
              summary: 'default/orders fails 100% of its requests'
              description: 'grapevine status names the instance and the remedy'
          - exp_labels: { severity: page, service: default/stock }
            exp_annotations:
              summary: 'default/stock fails 8% of its requests'
              description: 'grapevine status names the instance and the remedy'

  - name: an actor type whose store fails
    interval: 1m
    input_series:
      - { series: 'grapevine_actor_calls_total{service="a",outcome="rejected"}', values: 0+60x10 }
      - { series: 'grapevine_actor_calls_total{service="a",outcome="store_full"}', values: 0+60x10 }
      - { series: 'grapevine_actor_store_up{service="a"}', values: 0x10 }
      - { series: 'grapevine_actor_stuck{service="a"}', values: 1x10 }
      - { series: 'grapevine_actor_oldest_due_seconds{service="a"}', values: 0+60x10 }
      - { series: 'grapevine_actor_calls_total{service="calm",outcome="rejected"}', values: 0+60x10 }
      - { series: 'grapevine_actor_store_up{service="calm"}', values: 1x10 }
      - { series: 'grapevine_actor_stuck{service="calm"}', values: 0x10 }
      - { series: 'grapevine_actor_oldest_due_seconds{service="calm"}', values: 2x10 }
    promql_expr_test:
      - expr: count by (alertname, service) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="GrapevineActorCallsFailing",service="a"}', value: 1 }
          - { labels: '{alertname="GrapevineActorStoreDown",service="a"}', value: 1 }
          - { labels: '{alertname="GrapevineActorStuck",service="a"}', value: 1 }
          - { labels: '{alertname="GrapevineActorMessagesLate",service="a"}', value: 1 }

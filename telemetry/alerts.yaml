# Alerts for a mesh that Prometheus scrapes as job "grapevine", or that sends it metrics by OTLP.
# Symptoms page somebody; causes inform.
# `grapevine status` on any host, and the dashboard of any agent, name the culprit and the remedy.
groups:
  - name: grapevine
    rules:
      - record: service:grapevine_requests:rate5m
        expr: sum by (service) (rate(grapevine_requests_total[5m]))
      - record: service:grapevine_errors:ratio5m
        # A gRPC call that fails usually has the HTTP status 200. No request is in both terms.
        expr: |
          sum by (service) (
            rate(grapevine_requests_total{code_class="5xx"}[5m]) or rate(grapevine_grpc_failures_total[5m])
          )
            / (service:grapevine_requests:rate5m > 0)

      - alert: GrapevineServiceFailing
        expr: service:grapevine_errors:ratio5m > 0.05 and service:grapevine_requests:rate5m > 0.2
        for: 2m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.service }} fails {{ $value | humanizePercentage }} of its requests'
          description: 'grapevine status names the instance and the remedy'
      - alert: GrapevineServiceWithoutInstance
        expr: max by (service) (grapevine_instances{health="passing"}) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'no agent knows a healthy instance of {{ $labels.service }}'
      - alert: GrapevineViewsDiffer
        # By OTLP, the last value of an agent that has stopped would count for five minutes.
        expr: |
          max(last_over_time(grapevine_members{state="alive"}[2m]))
            - min(last_over_time(grapevine_members{state="alive"}[2m])) > 0
        for: 3m
        labels: { severity: page }
        annotations:
          summary: 'agents disagree by {{ $value }} about who is alive: the network is partitioned'

      - alert: GrapevineInstanceFailing
        expr: max(grapevine_findings{rule="instance_errors"}) > 0
        for: 1m
        labels: { severity: inform }
        annotations:
          summary: 'an instance fails far more than the others of its service: grapevine status names it'
      - alert: GrapevineInstanceSlow
        expr: max(grapevine_findings{rule="slow_instance"}) > 0
        for: 2m
        labels: { severity: inform }
        annotations:
          summary: 'an instance is far slower than the others of its service: grapevine status names it'
      - alert: GrapevineActorCallsFailing
        expr: |
          sum by (service) (rate(grapevine_actor_calls_total{outcome!~"ok|rejected|canceled"}[5m]))
            / (sum by (service) (rate(grapevine_actor_calls_total[5m])) > 0.2) > 0.05
        for: 2m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.service }} fails {{ $value | humanizePercentage }} of its calls'
      - alert: GrapevineActorStoreDown
        expr: min by (service) (grapevine_actor_store_up) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'the store of {{ $labels.service }} fails: grapevine status names the hosts'
      - alert: GrapevineActorStuck
        expr: max by (service) (grapevine_actor_stuck) > 0
        for: 1m
        labels: { severity: inform }
        annotations:
          summary: 'actors of {{ $labels.service }} are stuck: the log of their host names them'
      - alert: GrapevineActorMessagesLate
        expr: max by (service) (grapevine_actor_oldest_due_seconds) > 60
        for: 1m
        labels: { severity: inform }
        annotations:
          summary: 'messages for {{ $labels.service }} are late: see grapevine store messages'
      - alert: GrapevineNodeDead
        expr: max(grapevine_members{state="dead"}) > 0
        for: 1m
        labels: { severity: inform }
        annotations:
          summary: '{{ $value }} nodes are dead: start their agents, or forget them'
      - alert: GrapevineAgentDown
        # Agents that send OTLP have target_info instead of up; a silent one is remembered for a day.
        expr: |
          up{job="grapevine"} == 0
            or max by (job, instance) (last_over_time(target_info{job="grapevine"}[1d]))
              unless max by (job, instance) (last_over_time(target_info{job="grapevine"}[2m]))
        for: 5m
        labels: { severity: inform }
        annotations:
          summary: 'the agent at {{ $labels.instance }} does not answer'
      - alert: GrapevineBreakerOpen
        expr: sum by (service) (grapevine_breakers{state="open"}) > 0
        for: 5m
        labels: { severity: inform }
        annotations:
          summary: '{{ $value }} breakers for {{ $labels.service }} have been open for five minutes'
      - alert: GrapevineRetriesExhausted
        expr: sum by (service) (rate(grapevine_retries_refused_total[5m])) > 0
        for: 5m
        labels: { severity: inform }
        annotations:
          summary: 'failures of {{ $labels.service }} are no longer retried: its retry budget is spent'
      - alert: GrapevineCallerRefused
        expr: max(grapevine_findings{rule="refused_caller"}) > 0
        for: 5m
        labels: { severity: inform }
        annotations:
          summary: 'requests are refused because of who sends them: grapevine status names caller and service'
      - alert: GrapevineLimitReached
        expr: max(grapevine_findings{rule="limit"}) > 0
        for: 1m
        labels: { severity: inform }
        annotations:
          summary: 'a limit is reached: grapevine status names it'
      - alert: GrapevineInstanceConflict
        expr: max(grapevine_instance_conflicts) > 0
        for: 1m
        labels: { severity: inform }
        annotations:
          summary: '{{ $value }} instance ids are registered with two agents'
      - alert: GrapevineCertificateExpires
        # The certificates of issuers are short, and are renewed at half of their life.
        expr: >
          grapevine_certificate_expiry_timestamp_seconds - time() < 7 * 86400
          unless grapevine_certificate_expiry_timestamp_seconds - time() > grapevine_certificate_lifetime_seconds / 3
        labels: { severity: inform }
        annotations:
          summary: 'the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
      - alert: GrapevineRenewalFailing
        expr: max(grapevine_findings{rule=~"renewal|no_issuer|gateway_certificate"}) > 0
        for: 5m
        labels: { severity: inform }
        annotations:
          summary: 'certificates are not being renewed: grapevine status says why, and how long they last'
      - alert: GrapevineBadSignatures
        expr: max(grapevine_findings{rule="forging_node"}) > 0
        labels: { severity: page }
        annotations:
          summary: 'a member sends bad signatures: grapevine status names it'
      - alert: GrapevineRevocationIgnored
        expr: max(grapevine_findings{rule="partial_revocations"}) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'agents of an earlier release accept revoked certificates: grapevine status names them'
      - alert: GrapevineEventLoopSlow
        expr: nodejs_eventloop_lag_p99_seconds{job="grapevine"} > 0.1
        for: 5m
        labels: { severity: inform }
        annotations:
          summary: 'the agent at {{ $labels.instance }} is short of processor time: it may be taken for dead'

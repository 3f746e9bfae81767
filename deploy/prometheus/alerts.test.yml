# `promtool test rules alerts.test.yml`. One value a minute; `0x9` is ten times 0, `0+5x9` ten values that rise by 5.
# The last tests look at all alerts at once: what one loss, a planned restart and an idle center raise.

rule_files:
  - alerts.yml
evaluation_interval: 1m

tests:
  - name: a caller waits beside a free agent for more than a moment; two nodes say so, and it is one alert
    interval: 1m
    input_series:
      - { series: 'tandem_queue_waiting_beside_free_agent{tenant="default", queue="sales", instance="a"}', values: 0 1 0 1x4 0x4 }
      - { series: 'tandem_queue_waiting_beside_free_agent{tenant="default", queue="sales", instance="b"}', values: 0 0 0 1x4 0x4 }
    alert_rule_test:
      - { eval_time: 1m, alertname: TandemCallerWaitsBesideFreeAgent, exp_alerts: [] }
      - { eval_time: 2m, alertname: TandemCallerWaitsBesideFreeAgent, exp_alerts: [] }
      - eval_time: 5m
        alertname: TandemCallerWaitsBesideFreeAgent
        exp_alerts:
          - exp_labels: { severity: critical, tenant: default, queue: sales }
            exp_annotations:
              summary: In queue sales callers wait although an agent who may serve them is free.
              runbook: docs/alerts/TandemCallerWaitsBesideFreeAgent.md
      - { eval_time: 9m, alertname: TandemCallerWaitsBesideFreeAgent, exp_alerts: [] }

  - name: deadlines pass under a leader; at a node that is behind they say nothing
    interval: 1m
    input_series:
      - { series: 'tandem_decision_overdue_seconds{instance="a"}', values: 0x4 60+60x4 0x4 }
      - { series: 'tandem_node_current{instance="a"}', values: 1x14 }
      - { series: 'tandem_decision_overdue_seconds{instance="b"}', values: 60+60x14 }
      - { series: 'tandem_node_current{instance="b"}', values: 0x14 }
    alert_rule_test:
      - { eval_time: 4m, alertname: TandemDecisionsStopped, exp_alerts: [] }
      - eval_time: 8m
        alertname: TandemDecisionsStopped
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: The cluster has a leader, and its decisions do not happen.
              runbook: docs/alerts/TandemDecisionsStopped.md
      - { eval_time: 11m, alertname: TandemDecisionsStopped, exp_alerts: [] }

  - name: commands fail on and on; those of one election do not count
    interval: 1m
    input_series:
      - { series: 'tandem_decisions_failed_total{instance="a", outcome="unknown"}', values: 0 9x5 10+5x4 30x4 }
      - { series: 'tandem_node_current{instance="a"}', values: 1x16 }
    alert_rule_test:
      - { eval_time: 2m, alertname: TandemDecisionsStopped, exp_alerts: [] }
      - { eval_time: 3m, alertname: TandemDecisionsStopped, exp_alerts: [] }
      - eval_time: 10m
        alertname: TandemDecisionsStopped
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: The cluster has a leader, and its decisions do not happen.
              runbook: docs/alerts/TandemDecisionsStopped.md
      - { eval_time: 14m, alertname: TandemDecisionsStopped, exp_alerts: [] }

  - name: a site has no relay; a closed one, and one whose second node accepts, are left alone
    interval: 1m
    input_series:
      - { series: 'tandem_raft_lease_held{node="lon-1", site="lon"}', values: 1x12 }
      - { series: 'tandem_node_accepts_calls{node="lon-1", site="lon"}', values: 1 0x5 1x5 }
      - { series: 'tandem_node_refusing{node="lon-1", site="lon", reason="no-relay"}', values: 0 1x5 0x5 }
      - { series: 'tandem_node_accepts_calls{node="fra-1", site="fra"}', values: 0x12 }
      - { series: 'tandem_node_refusing{node="fra-1", site="fra", reason="site-closed"}', values: 1x12 }
      - { series: 'tandem_node_accepts_calls{node="mil-1", site="mil"}', values: 0x12 }
      - { series: 'tandem_node_accepts_calls{node="mil-2", site="mil"}', values: 1x12 }
    alert_rule_test:
      - { eval_time: 2m, alertname: TandemSiteRefusesCallers, exp_alerts: [] }
      - eval_time: 4m
        alertname: TandemSiteRefusesCallers
        exp_alerts:
          - exp_labels: { severity: critical, site: lon }
            exp_annotations:
              summary: No node of site lon takes callers in.
              runbook: docs/alerts/TandemSiteRefusesCallers.md
      - { eval_time: 8m, alertname: TandemSiteRefusesCallers, exp_alerts: [] }

  - name: a replica differs until it is removed
    interval: 1m
    input_series:
      - { series: 'tandem_cluster_member_diverged{member="lon-1", site="lon"}', values: 0 0 1x4 stale }
    alert_rule_test:
      - { eval_time: 1m, alertname: TandemReplicasDiffer, exp_alerts: [] }
      - eval_time: 2m
        alertname: TandemReplicasDiffer
        exp_alerts:
          - exp_labels: { severity: critical, member: lon-1, site: lon }
            exp_annotations:
              summary: The state of node lon-1 differs from the majority's.
              runbook: docs/alerts/TandemReplicasDiffer.md
      - { eval_time: 8m, alertname: TandemReplicasDiffer, exp_alerts: [] }

  - name: five callers are lost; one, counted by three nodes, is not enough
    interval: 1m
    input_series:
      - { series: 'tandem_contacts_ended_total{instance="a", reason="caller-leg-lost"}', values: 0x10 1x11 6x15 }
      - { series: 'tandem_contacts_ended_total{instance="b", reason="caller-leg-lost"}', values: 0x10 1x11 6x15 }
      - { series: 'tandem_contacts_ended_total{instance="c", reason="caller-leg-lost"}', values: 0x10 1x11 6x15 }
      - { series: 'tandem_contacts_ended_total{instance="a", reason="caller-hung-up"}', values: 0+10x38 }
    alert_rule_test:
      - { eval_time: 12m, alertname: TandemCallersLost, exp_alerts: [] }
      - eval_time: 24m
        alertname: TandemCallersLost
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: Calls end without anybody hanging up.
              runbook: docs/alerts/TandemCallersLost.md
      - { eval_time: 36m, alertname: TandemCallersLost, exp_alerts: [] }

  - name: five of a thousand callers are lost
    interval: 1m
    input_series:
      - { series: 'tandem_contacts_ended_total{reason="failed"}', values: 0x10 5x5 }
      - { series: 'tandem_contacts_ended_total{reason="caller-hung-up"}', values: 0+100x16 }
    alert_rule_test:
      - { eval_time: 12m, alertname: TandemCallersLost, exp_alerts: [] }

  - name: a caller waits for nobody; a queue with only a voicemail needs nobody
    interval: 1m
    input_series:
      - { series: 'tandem_queue_callers_unserved{tenant="default", queue="sales"}', values: _x4 1x4 stale }
      - { series: 'tandem_queue_longest_wait_seconds{tenant="default", queue="sales"}', values: 30+60x13 }
      - { series: 'tandem_queue_agents_logged_in{tenant="default", queue="sales"}', values: 0x8 1x4 }
    alert_rule_test:
      - { eval_time: 3m, alertname: TandemNobodyAtWork, exp_alerts: [] }
      - { eval_time: 5m, alertname: TandemNobodyAtWork, exp_alerts: [] }
      - eval_time: 7m
        alertname: TandemNobodyAtWork
        exp_alerts:
          - exp_labels: { severity: critical, tenant: default, queue: sales }
            exp_annotations:
              summary: Callers wait in queue sales, and none of its agents is logged in.
              runbook: docs/alerts/TandemNobodyAtWork.md
      - { eval_time: 10m, alertname: TandemNobodyAtWork, exp_alerts: [] }

  - name: callers wait at a site that serves alone, although the majority has agents for their queues
    interval: 1m
    input_series:
      - { series: 'tandem_queue_agents_logged_in{tenant="default", queue="sales"}', values: 6x14 }
      - { series: 'tandem_queue_agents_logged_in{tenant="default", queue="sales", node="lon-1", site="lon"}', values: 0x12 stale }
      - { series: 'tandem_queue_callers_unserved{tenant="default", queue="sales", node="lon-1", site="lon"}', values: 2x12 stale }
      - { series: 'tandem_queue_agents_logged_in{tenant="default", queue="help", node="lon-1", site="lon"}', values: 1x12 stale }
      - { series: 'tandem_queue_callers_unserved{tenant="default", queue="help", node="lon-1", site="lon"}', values: 1x12 stale }
      - { series: 'tandem_queue_longest_wait_seconds{tenant="default", queue="help", node="lon-1", site="lon"}', values: 90+60x12 stale }
    alert_rule_test:
      - eval_time: 12m
        alertname: TandemNobodyAtWork
        exp_alerts:
          - exp_labels: { severity: critical, tenant: default, queue: sales, site: lon }
            exp_annotations:
              summary: Callers wait in queue sales, and none of its agents is logged in.
              runbook: docs/alerts/TandemNobodyAtWork.md
      - eval_time: 12m
        alertname: TandemNobodyReady
        exp_alerts:
          - exp_labels: { severity: critical, tenant: default, queue: help, site: lon }
            exp_annotations:
              summary: Callers wait in queue help, and all of its agents are away.
              runbook: docs/alerts/TandemNobodyReady.md
      - eval_time: 12m
        alertname: TandemLongWaits
        exp_alerts:
          - exp_labels: { severity: warning, tenant: default, queue: help, site: lon }
            exp_annotations:
              summary: In queue help callers wait for more than a minute, again and again.
              runbook: docs/alerts/TandemLongWaits.md
      - { eval_time: 14m, alertname: TandemNobodyAtWork, exp_alerts: [] }

  - name: callers wait while every agent is away, until one comes back
    interval: 1m
    input_series:
      - { series: 'tandem_queue_callers_unserved{tenant="default", queue="sales"}', values: _x4 4x4 stale }
      - { series: 'tandem_queue_agents_logged_in{tenant="default", queue="sales"}', values: 6x14 }
    alert_rule_test:
      - { eval_time: 3m, alertname: TandemNobodyReady, exp_alerts: [] }
      - { eval_time: 5m, alertname: TandemNobodyReady, exp_alerts: [] }
      - eval_time: 7m
        alertname: TandemNobodyReady
        exp_alerts:
          - exp_labels: { severity: critical, tenant: default, queue: sales }
            exp_annotations:
              summary: Callers wait in queue sales, and all of its agents are away.
              runbook: docs/alerts/TandemNobodyReady.md
      - { eval_time: 10m, alertname: TandemNobodyReady, exp_alerts: [] }

  - name: a trunk loses its registration; one that some node reaches is not down
    interval: 1m
    input_series:
      - { series: 'tandem_trunk_registered{trunk="main"}', values: 1 0 1 0x4 1x4 }
      - { series: 'tandem_trunk_reachable{trunk="backup", member="lon-1"}', values: 0x12 }
      - { series: 'tandem_trunk_reachable{trunk="backup", member="fra-1"}', values: 1x12 }
    alert_rule_test:
      - { eval_time: 2m, alertname: TandemTrunkDown, exp_alerts: [] }
      - { eval_time: 5m, alertname: TandemTrunkDown, exp_alerts: [] }
      - eval_time: 7m
        alertname: TandemTrunkDown
        exp_alerts:
          - exp_labels: { severity: critical, trunk: main }
            exp_annotations:
              summary: Trunk main is not registered, or no node reaches it.
              runbook: docs/alerts/TandemTrunkDown.md
      - { eval_time: 9m, alertname: TandemTrunkDown, exp_alerts: [] }

  - name: a trunk is full for more than a moment
    interval: 1m
    input_series:
      - { series: 'tandem_trunk_channels{trunk="main"}', values: 10 60 59 60x3 20x3 }
      - { series: 'tandem_trunk_channels_max{trunk="main"}', values: 60x10 }
    alert_rule_test:
      - { eval_time: 2m, alertname: TandemTrunkFull, exp_alerts: [] }
      - { eval_time: 4m, alertname: TandemTrunkFull, exp_alerts: [] }
      - eval_time: 6m
        alertname: TandemTrunkFull
        exp_alerts:
          - exp_labels: { severity: warning, trunk: main }
            exp_annotations:
              summary: All channels of trunk main are in use.
              runbook: docs/alerts/TandemTrunkFull.md
      - { eval_time: 8m, alertname: TandemTrunkFull, exp_alerts: [] }

  - name: a number leads nowhere; a closed queue and a stranger do not count
    interval: 1m
    input_series:
      - { series: 'tandem_calls_refused_total{trunk="main", status="404"}', values: 0x2 1x5 4+3x11 37x9 }
      - { series: 'tandem_calls_refused_total{trunk="main", status="480"}', values: 0+9x30 }
      - { series: 'tandem_calls_refused_total{trunk="", status="404"}', values: 0+9x30 }
    alert_rule_test:
      - { eval_time: 8m, alertname: TandemCallersRefused, exp_alerts: [] }
      - eval_time: 18m
        alertname: TandemCallersRefused
        exp_alerts:
          - exp_labels: { severity: warning, trunk: main, status: "404" }
            exp_annotations:
              summary: Callers from trunk main are refused with 404, again and again.
              runbook: docs/alerts/TandemCallersRefused.md
      - { eval_time: 28m, alertname: TandemCallersRefused, exp_alerts: [] }

  - name: most asks fail; a few that fail do not count
    interval: 1m
    input_series:
      - { series: 'tandem_flow_asks_total{outcome="failed"}', values: 0+1x5 15+10x14 155x9 }
      - { series: 'tandem_flow_asks_total{outcome="answered"}', values: 0+9x5 45x14 55+10x9 }
    alert_rule_test:
      - { eval_time: 5m, alertname: TandemAsksFailing, exp_alerts: [] }
      - eval_time: 18m
        alertname: TandemAsksFailing
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: Most ask steps of call flows get no answer from their program.
              runbook: docs/alerts/TandemAsksFailing.md
      - { eval_time: 28m, alertname: TandemAsksFailing, exp_alerts: [] }

  - name: a node fails three times; two restarts do not count
    interval: 1m
    input_series:
      - { series: 'tandem_cluster_member_up{member="lon-1", site="lon"}', values: 1 0 1 0 1x5 0 1x70 }
    alert_rule_test:
      - { eval_time: 8m, alertname: TandemNodeFlapping, exp_alerts: [] }
      - eval_time: 12m
        alertname: TandemNodeFlapping
        exp_alerts:
          - exp_labels: { severity: warning, member: lon-1, site: lon }
            exp_annotations:
              summary: Node lon-1 has been lost or stopped three times within an hour.
              runbook: docs/alerts/TandemNodeFlapping.md
      - { eval_time: 70m, alertname: TandemNodeFlapping, exp_alerts: [] }

  - name: a clock is a minute behind; a second does not count
    interval: 1m
    input_series:
      - { series: 'tandem_clock_offset_seconds{node="lon-1", site="lon"}', values: 1x6 -60x7 0x3 }
    alert_rule_test:
      - { eval_time: 6m, alertname: TandemClockOff, exp_alerts: [] }
      - { eval_time: 10m, alertname: TandemClockOff, exp_alerts: [] }
      - eval_time: 13m
        alertname: TandemClockOff
        exp_alerts:
          - exp_labels: { severity: warning, node: lon-1, site: lon }
            exp_annotations:
              summary: The clock of node lon-1 differs from the cluster's by more than 5 s.
              runbook: docs/alerts/TandemClockOff.md
      - { eval_time: 16m, alertname: TandemClockOff, exp_alerts: [] }

  - name: for two minutes, half of the legs at a site bring no audio; a few among many do not count
    interval: 1m
    input_series:
      - { series: 'tandem_media_legs_ended_total{site="lon", audio="silent"}', values: 0+1x10 30 50x18 }
      - { series: 'tandem_media_legs_ended_total{site="lon", audio="heard"}', values: 0+20x30 }
    alert_rule_test:
      - { eval_time: 10m, alertname: TandemCallsSilent, exp_alerts: [] }
      - eval_time: 12m
        alertname: TandemCallsSilent
        exp_alerts:
          - exp_labels: { severity: critical, site: lon }
            exp_annotations:
              summary: At site lon, many calls bring no audio.
              runbook: docs/alerts/TandemCallsSilent.md
      - { eval_time: 28m, alertname: TandemCallsSilent, exp_alerts: [] }

  - name: a receiver is away for a quarter of an hour, as two nodes say; another one restarts within four minutes
    interval: 1m
    input_series:
      - { series: 'tandem_webhook_lag_seconds{tenant="acme", webhook="crm", instance="a"}', values: 0+60x15 1x4 }
      - { series: 'tandem_webhook_lag_seconds{tenant="acme", webhook="crm", instance="b"}', values: 0+60x15 1x4 }
      - { series: 'tandem_webhook_lag_seconds{webhook="reports", instance="a"}', values: 1x9 60+60x3 1x6 }
    alert_rule_test:
      - { eval_time: 10m, alertname: TandemWebhookLagging, exp_alerts: [] }
      - eval_time: 13m
        alertname: TandemWebhookLagging
        exp_alerts:
          - exp_labels: { severity: warning, tenant: acme, webhook: crm }
            exp_annotations:
              summary: Webhook crm is more than 30 s behind the events.
              runbook: docs/alerts/TandemWebhookLagging.md
      - { eval_time: 17m, alertname: TandemWebhookLagging, exp_alerts: [] }

  - name: test calls fail for four minutes; one failed call is no alert
    interval: 1m
    input_series:
      - { series: 'tandem_test_call_failing{node="lon-1", site="lon", to="par-1"}', values: 0 1x3 0x3 }
      - { series: 'tandem_test_call_failing{node="lon-1", site="lon", to="ber-1"}', values: 0x2 1 0x4 }
    alert_rule_test:
      - { eval_time: 3m, alertname: TandemTestCallsFailing, exp_alerts: [] }
      - eval_time: 4m
        alertname: TandemTestCallsFailing
        exp_alerts:
          - exp_labels: { severity: warning, node: lon-1, site: lon, to: par-1 }
            exp_annotations:
              summary: Test calls from lon-1 to par-1 fail.
              runbook: docs/alerts/TandemTestCallsFailing.md
      - { eval_time: 6m, alertname: TandemTestCallsFailing, exp_alerts: [] }

  - name: voicemail nears its limit; a tenant that may have none has no outage
    interval: 1m
    input_series:
      - { series: 'tandem_voicemail_seconds{tenant="acme"}', values: 400x2 500x7 0x3 }
      - { series: 'tandem_voicemail_max_seconds{tenant="acme"}', values: 600x14 }
      - { series: 'tandem_voicemail_seconds{tenant="default"}', values: 0x14 }
      - { series: 'tandem_voicemail_max_seconds{tenant="default"}', values: 0x14 }
    alert_rule_test:
      - { eval_time: 6m, alertname: TandemVoicemailFilling, exp_alerts: [] }
      - eval_time: 9m
        alertname: TandemVoicemailFilling
        exp_alerts:
          - exp_labels: { severity: warning, tenant: acme }
            exp_annotations:
              summary: Tenant acme has little room left for voicemail.
              runbook: docs/alerts/TandemVoicemailFilling.md
      - { eval_time: 12m, alertname: TandemVoicemailFilling, exp_alerts: [] }

  - name: one command meets a bug
    interval: 1m
    input_series:
      - { series: 'tandem_bugs_total{node="lon-1"}', values: 0x3 1x20 }
    alert_rule_test:
      - { eval_time: 2m, alertname: TandemBugMet, exp_alerts: [] }
      - eval_time: 5m
        alertname: TandemBugMet
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: A command has met a bug, and was undone.
              runbook: docs/alerts/TandemBugMet.md
      - { eval_time: 20m, alertname: TandemBugMet, exp_alerts: [] }

  - name: a test of the emergency number wakes nobody, and the first real call does
    interval: 1m
    input_series:
      - { series: 'tandem_emergency_calls_total{node="lon-1", site="lon", kind="test"}', values: 0 1x23 }
      - { series: 'tandem_emergency_calls_total{node="lon-1", site="lon", kind="emergency"}', values: 0x3 1x20 }
    alert_rule_test:
      - { eval_time: 3m, alertname: TandemEmergencyCallMade, exp_alerts: [] }
      - eval_time: 4m
        alertname: TandemEmergencyCallMade
        exp_alerts:
          - exp_labels: { severity: critical, node: lon-1, site: lon }
            exp_annotations:
              summary: Somebody has dialled an emergency number at node lon-1.
              runbook: docs/alerts/TandemEmergencyCallMade.md
      - { eval_time: 20m, alertname: TandemEmergencyCallMade, exp_alerts: [] }

  - name: a test of the emergency number reaches nobody
    interval: 1m
    input_series:
      - { series: 'tandem_emergency_calls_failed_total{node="lon-1", site="lon", kind="test"}', values: 0x3 1x20 }
      - { series: 'tandem_emergency_calls_failed_total{node="lon-1", site="lon", kind="emergency"}', values: 0x24 }
    alert_rule_test:
      - { eval_time: 3m, alertname: TandemEmergencyCallFailed, exp_alerts: [] }
      - eval_time: 4m
        alertname: TandemEmergencyCallFailed
        exp_alerts:
          - exp_labels: { severity: critical, node: lon-1, site: lon, kind: test }
            exp_annotations:
              summary: At node lon-1, an emergency call, its test or its return call has reached nobody.
              runbook: docs/alerts/TandemEmergencyCallFailed.md
      - { eval_time: 20m, alertname: TandemEmergencyCallFailed, exp_alerts: [] }

  - name: a limit refuses an outside call; two nodes say so, and it is one alert
    interval: 1m
    input_series:
      - { series: 'tandem_outside_limit_reached{tenant="acme", limit="outside-minutes-max", instance="a"}', values: _x3 1x14 stale }
      - { series: 'tandem_outside_limit_reached{tenant="acme", limit="outside-minutes-max", instance="b"}', values: _x3 1x14 stale }
    alert_rule_test:
      - { eval_time: 2m, alertname: TandemOutsideLimitReached, exp_alerts: [] }
      - eval_time: 3m
        alertname: TandemOutsideLimitReached
        exp_alerts:
          - exp_labels: { severity: warning, tenant: acme, limit: outside-minutes-max }
            exp_annotations:
              summary: In tenant acme, the limit outside-minutes-max has refused an outside call.
              runbook: docs/alerts/TandemOutsideLimitReached.md
      - { eval_time: 19m, alertname: TandemOutsideLimitReached, exp_alerts: [] }

  - name: a detour lasts
    interval: 1m
    input_series:
      - { series: 'tandem_link_detoured{relay="lon-1", site="lon", peer="fra-1"}', values: 0 1 0 1x6 0x3 }
      - { series: 'tandem_link_flows{relay="lon-1", site="lon", peer="fra-1"}', values: 4x14 }
    alert_rule_test:
      - { eval_time: 2m, alertname: TandemLinkDetoured, exp_alerts: [] }
      - { eval_time: 7m, alertname: TandemLinkDetoured, exp_alerts: [] }
      - eval_time: 9m
        alertname: TandemLinkDetoured
        exp_alerts:
          - exp_labels: { severity: warning, relay: lon-1, site: lon, peer: fra-1 }
            exp_annotations:
              summary: Audio from relay lon-1 to fra-1 goes through a third relay.
              runbook: docs/alerts/TandemLinkDetoured.md
      - { eval_time: 11m, alertname: TandemLinkDetoured, exp_alerts: [] }

  - name: waits stay long; a queue without agents has its own alert
    interval: 1m
    input_series:
      - { series: 'tandem_queue_longest_wait_seconds{tenant="default", queue="sales"}', values: 90x4 20 90x12 20x4 }
      - { series: 'tandem_queue_agents_logged_in{tenant="default", queue="sales"}', values: 5x23 }
      - { series: 'tandem_queue_longest_wait_seconds{tenant="default", queue="night"}', values: 90x23 }
      - { series: 'tandem_queue_agents_logged_in{tenant="default", queue="night"}', values: 0x23 }
    alert_rule_test:
      - { eval_time: 12m, alertname: TandemLongWaits, exp_alerts: [] }
      - eval_time: 17m
        alertname: TandemLongWaits
        exp_alerts:
          - exp_labels: { severity: warning, tenant: default, queue: sales }
            exp_annotations:
              summary: In queue sales callers wait for more than a minute, again and again.
              runbook: docs/alerts/TandemLongWaits.md
      - { eval_time: 20m, alertname: TandemLongWaits, exp_alerts: [] }

  - name: an address floods; one burst is let pass
    interval: 1m
    input_series:
      - { series: 'tandem_sip_rate_limited_total{node="lon-1", site="lon", method="REGISTER"}', values: 0 500x7 600+100x7 1300x5 }
    alert_rule_test:
      - { eval_time: 2m, alertname: TandemRateLimited, exp_alerts: [] }
      - { eval_time: 6m, alertname: TandemRateLimited, exp_alerts: [] }
      - eval_time: 15m
        alertname: TandemRateLimited
        exp_alerts:
          - exp_labels: { severity: warning, node: lon-1, site: lon, method: REGISTER }
            exp_annotations:
              summary: Node lon-1 refuses REGISTER requests of an address that sends too many.
              runbook: docs/alerts/TandemRateLimited.md
      - { eval_time: 20m, alertname: TandemRateLimited, exp_alerts: [] }

  - name: the majority is lost; one node without a lease is not that
    interval: 1m
    input_series:
      - { series: 'tandem_raft_lease_held{node="lon-1", site="lon"}', values: 0x12 }
      - { series: 'tandem_raft_lease_held{node="fra-1", site="fra"}', values: 1x3 0x3 1x4 }
    alert_rule_test:
      - { eval_time: 3m, alertname: TandemNoQuorum, exp_alerts: [] }
      - eval_time: 6m
        alertname: TandemNoQuorum
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: No node that Prometheus reaches hears a majority.
              runbook: docs/alerts/TandemNoQuorum.md
      - { eval_time: 9m, alertname: TandemNoQuorum, exp_alerts: [] }

  - name: a site serves alone, and refuses nobody; a short cut is let pass
    interval: 1m
    input_series:
      - { series: 'tandem_alone{node="lon-1", site="lon"}', values: 0 1 0 1x5 0x3 }
      - { series: 'tandem_alone{node="fra-1", site="fra"}', values: 0x12 }
      - { series: 'tandem_node_accepts_calls{node="lon-1", site="lon"}', values: 1x12 }
      - { series: 'tandem_raft_lease_held{node="fra-1", site="fra"}', values: 1x12 }
    alert_rule_test:
      - { eval_time: 1m, alertname: TandemSiteServesAlone, exp_alerts: [] }
      - { eval_time: 4m, alertname: TandemSiteServesAlone, exp_alerts: [] }
      - eval_time: 6m
        alertname: TandemSiteServesAlone
        exp_alerts:
          - exp_labels: { severity: critical, site: lon }
            exp_annotations:
              summary: Site lon serves its callers alone, without the cluster.
              runbook: docs/alerts/TandemSiteServesAlone.md
      - { eval_time: 6m, alertname: TandemSiteRefusesCallers, exp_alerts: [] }
      - { eval_time: 10m, alertname: TandemSiteServesAlone, exp_alerts: [] }

  - name: a site is away for longer than a reboot; two nodes say so, and it is one alert
    interval: 1m
    input_series:
      - { series: 'tandem_site_away{site="lon", instance="a"}', values: 0 1x3 0 1x7 0x3 }
      - { series: 'tandem_site_away{site="lon", instance="b"}', values: 0 1x3 0 1x7 0x3 }
      - { series: 'tandem_site_away{site="fra", instance="a"}', values: 0x17 }
    alert_rule_test:
      - { eval_time: 4m, alertname: TandemSiteAway, exp_alerts: [] }
      - { eval_time: 10m, alertname: TandemSiteAway, exp_alerts: [] }
      - eval_time: 12m
        alertname: TandemSiteAway
        exp_alerts:
          - exp_labels: { severity: warning, site: lon }
            exp_annotations:
              summary: The majority has lost site lon, and rings none of its agents.
              runbook: docs/alerts/TandemSiteAway.md
      - { eval_time: 15m, alertname: TandemSiteAway, exp_alerts: [] }

  - name: no voter is spare; a cluster of one is left alone
    interval: 1m
    input_series:
      - { series: 'tandem_cluster_spare_voters', values: 0x40 1x4 }
      - { series: 'tandem_cluster_voters', values: 1x19 3x25 }
    alert_rule_test:
      - { eval_time: 19m, alertname: TandemNoSpareVoter, exp_alerts: [] }
      - { eval_time: 30m, alertname: TandemNoSpareVoter, exp_alerts: [] }
      - eval_time: 37m
        alertname: TandemNoSpareVoter
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: The loss of one more voter stops the cluster.
              runbook: docs/alerts/TandemNoSpareVoter.md
      - { eval_time: 42m, alertname: TandemNoSpareVoter, exp_alerts: [] }

  - name: a node is down; one that differs has its own alert
    interval: 1m
    input_series:
      - { series: 'tandem_cluster_member_up{member="lon-1", site="lon"}', values: 1 0x8 1x4 }
      - { series: 'tandem_cluster_member_up{member="fra-1", site="fra"}', values: 0x14 }
      - { series: 'tandem_cluster_member_diverged{member="fra-1", site="fra"}', values: 1x14 }
    alert_rule_test:
      - { eval_time: 4m, alertname: TandemNodeDown, exp_alerts: [] }
      - eval_time: 7m
        alertname: TandemNodeDown
        exp_alerts:
          - exp_labels: { severity: warning, member: lon-1, site: lon }
            exp_annotations:
              summary: Node lon-1 is lost or stopped.
              runbook: docs/alerts/TandemNodeDown.md
      - { eval_time: 11m, alertname: TandemNodeDown, exp_alerts: [] }

  - name: a node that is up is not scraped
    interval: 1m
    input_series:
      - { series: 'tandem_cluster_member_up{member="lon-1", site="lon"}', values: 1x16 }
      - { series: 'tandem_node_current{node="lon-1", site="lon"}', values: 1 1 stale _x8 1x5 }
      - { series: 'tandem_cluster_member_up{member="fra-1", site="fra"}', values: 0x16 }
    alert_rule_test:
      - { eval_time: 1m, alertname: TandemNodeNotScraped, exp_alerts: [] }
      - { eval_time: 5m, alertname: TandemNodeNotScraped, exp_alerts: [] }
      - eval_time: 8m
        alertname: TandemNodeNotScraped
        exp_alerts:
          - exp_labels: { severity: warning, member: lon-1, site: lon }
            exp_annotations:
              summary: Node lon-1 is up, and Prometheus gets no metrics from it.
              runbook: docs/alerts/TandemNodeNotScraped.md
      - { eval_time: 12m, alertname: TandemNodeNotScraped, exp_alerts: [] }

  - name: a disk fills
    interval: 1m
    input_series:
      - { series: 'tandem_disk_free_bytes{node="lon-1", site="lon"}', values: 11x6 9x6 50x3 }
      - { series: 'tandem_disk_size_bytes{node="lon-1", site="lon"}', values: 100x17 }
    alert_rule_test:
      - { eval_time: 6m, alertname: TandemDiskFilling, exp_alerts: [] }
      - eval_time: 13m
        alertname: TandemDiskFilling
        exp_alerts:
          - exp_labels: { severity: warning, node: lon-1, site: lon }
            exp_annotations:
              summary: Less than a tenth of the disk of node lon-1 is free.
              runbook: docs/alerts/TandemDiskFilling.md
      - { eval_time: 15m, alertname: TandemDiskFilling, exp_alerts: [] }

  - name: a disk is slow; at rest its last sync does not count
    interval: 1m
    input_series:
      - { series: 'tandem_disk_sync_seconds{node="lon-1", site="lon"}', values: 0.3x20 }
      - { series: 'tandem_disk_syncs_total{node="lon-1", site="lon"}', values: 0x7 10+10x7 80x4 }
      - { series: 'tandem_disk_queued_bytes{node="lon-1", site="lon"}', values: 0x20 }
    alert_rule_test:
      - { eval_time: 7m, alertname: TandemDiskSlow, exp_alerts: [] }
      - eval_time: 14m
        alertname: TandemDiskSlow
        exp_alerts:
          - exp_labels: { severity: warning, node: lon-1, site: lon }
            exp_annotations:
              summary: A sync on the disk of node lon-1 takes more than 100 ms.
              runbook: docs/alerts/TandemDiskSlow.md
      - { eval_time: 19m, alertname: TandemDiskSlow, exp_alerts: [] }

  - name: a sync hangs while entries wait
    interval: 1m
    input_series:
      - { series: 'tandem_disk_sync_seconds{node="lon-1", site="lon"}', values: 0.002 60+60x6 0.002x3 }
      - { series: 'tandem_disk_syncs_total{node="lon-1", site="lon"}', values: 7x7 8+1x3 }
      - { series: 'tandem_disk_queued_bytes{node="lon-1", site="lon"}', values: 0 4096x6 0x3 }
    alert_rule_test:
      - { eval_time: 0m, alertname: TandemDiskSlow, exp_alerts: [] }
      - eval_time: 7m
        alertname: TandemDiskSlow
        exp_alerts:
          - exp_labels: { severity: warning, node: lon-1, site: lon }
            exp_annotations:
              summary: A sync on the disk of node lon-1 takes more than 100 ms.
              runbook: docs/alerts/TandemDiskSlow.md
      - { eval_time: 9m, alertname: TandemDiskSlow, exp_alerts: [] }

  - name: hourly backups stop; one that is missed is let pass
    interval: 1m
    input_series:
      - { series: 'tandem_backup_interval_seconds{node="lon-1", site="lon"}', values: 3600x150 }
      - { series: 'tandem_backup_last_success_timestamp_seconds{node="lon-1", site="lon"}', values: 0x139 8400x10 }
    alert_rule_test:
      - { eval_time: 119m, alertname: TandemBackupOverdue, exp_alerts: [] }
      - eval_time: 137m
        alertname: TandemBackupOverdue
        exp_alerts:
          - exp_labels: { severity: warning, node: lon-1, site: lon }
            exp_annotations:
              summary: Node lon-1 has made no backup for two of its intervals.
              runbook: docs/alerts/TandemBackupOverdue.md
      - { eval_time: 141m, alertname: TandemBackupOverdue, exp_alerts: [] }

  - name: the disk of recordings is full at one node, and another finds no place for second copies
    interval: 1m
    input_series:
      - { series: 'tandem_recording_store_fit{node="lon-1", site="lon"}', values: 1x2 0x9 1x4 }
      - { series: 'tandem_recordings_short_of_copies{node="fra-1", site="fra"}', values: 0x2 7x9 0x4 }
    alert_rule_test:
      - { eval_time: 6m, alertname: TandemRecordingsAtRisk, exp_alerts: [] }
      - eval_time: 10m
        alertname: TandemRecordingsAtRisk
        exp_alerts:
          - exp_labels: { severity: warning, node: lon-1, site: lon }
            exp_annotations:
              summary: Node lon-1 cannot store recordings, or has the only copy of some.
              runbook: docs/alerts/TandemRecordingsAtRisk.md
          - exp_labels: { severity: warning, node: fra-1, site: fra }
            exp_annotations:
              summary: Node fra-1 cannot store recordings, or has the only copy of some.
              runbook: docs/alerts/TandemRecordingsAtRisk.md
      - { eval_time: 15m, alertname: TandemRecordingsAtRisk, exp_alerts: [] }

  - name: one storage fails for a quarter of an hour, and another is too slow
    interval: 1m
    input_series:
      - { series: 'tandem_storage_failing{node="lon-1", storage="main"}', values: 1x14 0x5 }
      - { series: 'tandem_storage_oldest_wait_seconds{node="lon-1", storage="far"}', values: 3700x14 5x5 }
    alert_rule_test:
      - { eval_time: 9m, alertname: TandemStorageBehind, exp_alerts: [] }
      - eval_time: 12m
        alertname: TandemStorageBehind
        exp_alerts:
          - exp_labels: { severity: warning, storage: main }
            exp_annotations:
              summary: The storage main fails, or recordings have waited an hour for it.
              runbook: docs/alerts/TandemStorageBehind.md
          - exp_labels: { severity: warning, storage: far }
            exp_annotations:
              summary: The storage far fails, or recordings have waited an hour for it.
              runbook: docs/alerts/TandemStorageBehind.md
      - { eval_time: 17m, alertname: TandemStorageBehind, exp_alerts: [] }

  - name: a certificate has fourteen days left after twenty minutes, and is renewed
    interval: 1m
    input_series:
      - { series: 'tandem_certificate_expiry_timestamp_seconds{job="tandem-relay", instance="192.0.2.10:9471", site="lon"}', values: 1210800x39 31536000x4 }
    alert_rule_test:
      - { eval_time: 19m, alertname: TandemCertificateEndsSoon, exp_alerts: [] }
      - eval_time: 37m
        alertname: TandemCertificateEndsSoon
        exp_alerts:
          - exp_labels: { severity: warning, job: tandem-relay, instance: "192.0.2.10:9471", site: lon }
            exp_annotations:
              summary: A certificate of tandem-relay at 192.0.2.10:9471 ends within 14 days.
              runbook: docs/alerts/TandemCertificateEndsSoon.md
      - { eval_time: 41m, alertname: TandemCertificateEndsSoon, exp_alerts: [] }

  - name: the web port's certificate ends while the node's own lasts, and is renewed
    interval: 1m
    input_series:
      - { series: 'tandem_certificate_expiry_timestamp_seconds{job="tandem-node", instance="192.0.2.10:9470", site="lon"}', values: 31536000x44 }
      - { series: 'tandem_web_certificate_expiry_timestamp_seconds{job="tandem-node", instance="192.0.2.10:9470", site="lon"}', values: 1210800x39 31536000x4 }
    alert_rule_test:
      - { eval_time: 19m, alertname: TandemCertificateEndsSoon, exp_alerts: [] }
      - eval_time: 37m
        alertname: TandemCertificateEndsSoon
        exp_alerts:
          - exp_labels: { severity: warning, job: tandem-node, instance: "192.0.2.10:9470", site: lon }
            exp_annotations:
              summary: A certificate of tandem-node at 192.0.2.10:9470 ends within 14 days.
              runbook: docs/alerts/TandemCertificateEndsSoon.md
      - { eval_time: 41m, alertname: TandemCertificateEndsSoon, exp_alerts: [] }

  - name: the authority ends, and is replaced
    interval: 1m
    input_series:
      - { series: 'tandem_authority_expiry_timestamp_seconds{job="tandem-node", instance="192.0.2.10:9470", site="lon"}', values: 86400x22 31536000x4 }
    alert_rule_test:
      - { eval_time: 6m, alertname: TandemCertificateEndsSoon, exp_alerts: [] }
      - eval_time: 20m
        alertname: TandemCertificateEndsSoon
        exp_alerts:
          - exp_labels: { severity: warning, job: tandem-node, instance: "192.0.2.10:9470", site: lon }
            exp_annotations:
              summary: A certificate of tandem-node at 192.0.2.10:9470 ends within 14 days.
              runbook: docs/alerts/TandemCertificateEndsSoon.md
      - { eval_time: 25m, alertname: TandemCertificateEndsSoon, exp_alerts: [] }

  - name: a token nears its end; two nodes say so, and it is one alert
    interval: 1m
    input_series:
      - { series: 'tandem_warnings{kind="token", node="lon-1", site="lon"}', values: 0x2 1x19 0x4 }
      - { series: 'tandem_warnings{kind="token", node="fra-1", site="fra"}', values: 0x2 1x19 0x4 }
    alert_rule_test:
      - { eval_time: 6m, alertname: TandemTokenEndsSoon, exp_alerts: [] }
      - eval_time: 20m
        alertname: TandemTokenEndsSoon
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: A token ends within 14 days, has just ended, or was created by a removed user.
              runbook: docs/alerts/TandemTokenEndsSoon.md
      - { eval_time: 25m, alertname: TandemTokenEndsSoon, exp_alerts: [] }

  - name: the disk of recordings fills; a node whose data disk fills has its own alert
    interval: 1m
    input_series:
      - { series: 'tandem_warnings{kind="disk", node="lon-1", site="lon"}', values: 0x2 1x19 0x4 }
      - { series: 'tandem_warnings{kind="disk", node="fra-1", site="fra"}', values: 0x2 1x19 0x4 }
      - { series: 'tandem_disk_free_bytes{node="fra-1", site="fra"}', values: 5x27 }
      - { series: 'tandem_disk_size_bytes{node="fra-1", site="fra"}', values: 100x27 }
    alert_rule_test:
      - { eval_time: 6m, alertname: TandemRoomRunsOut, exp_alerts: [] }
      - eval_time: 20m
        alertname: TandemRoomRunsOut
        exp_alerts:
          - exp_labels: { severity: warning, node: lon-1, site: lon }
            exp_annotations:
              summary: Node lon-1 has little room left for recordings or backups.
              runbook: docs/alerts/TandemRoomRunsOut.md
      - { eval_time: 25m, alertname: TandemRoomRunsOut, exp_alerts: [] }

  - name: events come faster than a node can keep them
    interval: 1m
    input_series:
      - { series: 'tandem_warnings{kind="events", node="lon-1", site="lon"}', values: 0x2 1x19 0x4 }
      - { series: 'tandem_warnings{kind="events", node="fra-1", site="fra"}', values: 0x27 }
    alert_rule_test:
      - { eval_time: 6m, alertname: TandemEventsRunOut, exp_alerts: [] }
      - eval_time: 20m
        alertname: TandemEventsRunOut
        exp_alerts:
          - exp_labels: { severity: warning, node: lon-1, site: lon }
            exp_annotations:
              summary: Node lon-1 will drop events sooner than they are needed.
              runbook: docs/alerts/TandemEventsRunOut.md
      - { eval_time: 25m, alertname: TandemEventsRunOut, exp_alerts: [] }

  - name: the links of two nodes would not carry a lost site; a short peak of sessions raises nothing
    interval: 1m
    input_series:
      - { series: 'tandem_warnings{kind="links", node="lon-1", site="lon"}', values: 0x2 1x19 0x4 }
      - { series: 'tandem_warnings{kind="links", node="fra-1", site="fra"}', values: 0x2 1x19 0x4 }
      - { series: 'tandem_warnings{kind="sessions", node="lon-1", site="lon"}', values: 0x17 1x2 0x6 }
    alert_rule_test:
      - { eval_time: 6m, alertname: TandemNoRoomForLostSite, exp_alerts: [] }
      - eval_time: 20m
        alertname: TandemNoRoomForLostSite
        exp_alerts:
          - exp_labels: { severity: warning, kind: links }
            exp_annotations:
              summary: After the loss of a site, the limit of links would not carry the present load.
              runbook: docs/alerts/TandemNoRoomForLostSite.md
      - { eval_time: 25m, alertname: TandemNoRoomForLostSite, exp_alerts: [] }

  - name: a relay is down beside its node; a host that is gone is not counted twice
    interval: 1m
    input_series:
      - { series: 'up{job="tandem-relay", instance="192.0.2.10:9471"}', values: 1 0x8 1x4 }
      - { series: 'up{job="tandem-node", instance="192.0.2.10:9470"}', values: 1x14 }
      - { series: 'up{job="tandem-relay", instance="192.0.2.20:9471"}', values: 0x14 }
      - { series: 'up{job="tandem-node", instance="192.0.2.20:9470"}', values: 0x14 }
    alert_rule_test:
      - { eval_time: 4m, alertname: TandemRelayDown, exp_alerts: [] }
      - eval_time: 7m
        alertname: TandemRelayDown
        exp_alerts:
          - exp_labels: { severity: warning, job: tandem-relay, instance: "192.0.2.10:9471", host: 192.0.2.10 }
            exp_annotations:
              summary: The relay at 192.0.2.10:9471 does not answer.
              runbook: docs/alerts/TandemRelayDown.md
      - { eval_time: 11m, alertname: TandemRelayDown, exp_alerts: [] }

  - name: a link is cut; one to a relay that is gone, and one with a detour, are not counted
    interval: 1m
    input_series:
      - { series: 'tandem_link_up{relay="lon-1", site="lon", peer="fra-1"}', values: 1 0 1 0x3 1x3 }
      - { series: 'tandem_link_up{relay="lon-1", site="lon", peer="mil-1"}', values: 0x10 }
      - { series: 'tandem_link_up{relay="mil-1", site="mil", peer="fra-1"}', values: 0x10 }
      - { series: 'tandem_link_flows{relay="lon-1", site="lon", peer="fra-1"}', values: 4x10 }
      - { series: 'tandem_link_flows{relay="lon-1", site="lon", peer="mil-1"}', values: 4x10 }
      - { series: 'tandem_link_flows{relay="mil-1", site="mil", peer="fra-1"}', values: 4x10 }
      - { series: 'tandem_link_detoured{relay="mil-1", site="mil", peer="fra-1"}', values: 1x10 }
      - { series: 'tandem_relay_accepts_sessions{relay="fra-1", site="fra"}', values: 1x10 }
      - { series: 'tandem_raft_lease_held{node="lon-1", site="lon"}', values: 1x10 }
      - { series: 'tandem_raft_lease_held{node="fra-1", site="fra"}', values: 1x10 }
      - { series: 'tandem_raft_lease_held{node="mil-1", site="mil"}', values: 1x10 }
    alert_rule_test:
      - { eval_time: 1m, alertname: TandemLinkDown, exp_alerts: [] }
      - { eval_time: 2m, alertname: TandemLinkDown, exp_alerts: [] }
      - eval_time: 5m
        alertname: TandemLinkDown
        exp_alerts:
          - exp_labels: { severity: critical, relay: lon-1, site: lon, peer: fra-1 }
            exp_annotations:
              summary: No audio passes between the relays lon-1 and fra-1.
              runbook: docs/alerts/TandemLinkDown.md
      - { eval_time: 8m, alertname: TandemLinkDown, exp_alerts: [] }

  - name: a link loses 5 %; 1 %, and lost keep-alives, are let pass
    interval: 1m
    input_series:
      - { series: 'tandem_link_up{relay="lon-1", site="lon", peer="fra-1"}', values: 1x24 }
      - { series: 'tandem_link_quic_sent_packets_total{relay="lon-1", site="lon", peer="fra-1"}', values: 0+6000x24 }
      - { series: 'tandem_link_quic_lost_packets_total{relay="lon-1", site="lon", peer="fra-1"}', values: 0+60x8 780+300x8 3180x6 }
      - { series: 'tandem_link_up{relay="lon-1", site="lon", peer="mil-1"}', values: 1x24 }
      - { series: 'tandem_link_quic_sent_packets_total{relay="lon-1", site="lon", peer="mil-1"}', values: 0+120x24 }
      - { series: 'tandem_link_quic_lost_packets_total{relay="lon-1", site="lon", peer="mil-1"}', values: 0+30x24 }
    alert_rule_test:
      - { eval_time: 8m, alertname: TandemLinkLossy, exp_alerts: [] }
      - eval_time: 16m
        alertname: TandemLinkLossy
        exp_alerts:
          - exp_labels: { severity: warning, relay: lon-1, site: lon, peer: fra-1 }
            exp_annotations:
              summary: More than 3 % of the packets from relay lon-1 to fra-1 are lost.
              runbook: docs/alerts/TandemLinkLossy.md
      - { eval_time: 21m, alertname: TandemLinkLossy, exp_alerts: [] }

  - name: a host is lost
    interval: 1m
    input_series:
      - { series: 'tandem_cluster_member_up{member="lon-1", site="lon"}', values: 1 0x19 1x3 }
      - { series: 'tandem_cluster_spare_voters', values: 1 0x19 1x3 }
      - { series: 'tandem_cluster_voters', values: 3x24 }
      - { series: 'up{job="tandem-node", instance="lon:9470"}', values: 1 0x19 1x3 }
      - { series: 'up{job="tandem-relay", instance="lon:9471"}', values: 1 0x19 1x3 }
      - { series: 'tandem_node_current{node="lon-1", site="lon"}', values: 1 stale _x19 1x3 }
      - { series: 'tandem_node_accepts_calls{node="lon-1", site="lon"}', values: 1 stale _x19 1x3 }
      - { series: 'tandem_raft_lease_held{node="lon-1", site="lon"}', values: 1 stale _x19 1x3 }
      - { series: 'tandem_relay_accepts_sessions{relay="lon-1", site="lon"}', values: 1 stale _x19 1x3 }
      - { series: 'tandem_link_up{relay="lon-1", site="lon", peer="fra-1"}', values: 1 stale _x19 1x3 }
      - { series: 'tandem_raft_lease_held{node="fra-1", site="fra"}', values: 1x24 }
      - { series: 'tandem_relay_accepts_sessions{relay="fra-1", site="fra"}', values: 1x24 }
      - { series: 'tandem_link_up{relay="fra-1", site="fra", peer="lon-1"}', values: 1 0x19 1x3 }
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="TandemNodeDown"}', value: 1 }
          - { labels: '{alertname="TandemNoSpareVoter"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: []

  - name: a site is cut off
    interval: 1m
    input_series:
      - { series: 'tandem_cluster_member_up{member="lon-1", site="lon"}', values: 1 0x19 1x3 }
      - { series: 'tandem_cluster_spare_voters', values: 1 0x19 1x3 }
      - { series: 'tandem_cluster_voters', values: 3x24 }
      - { series: 'up{job="tandem-node", instance="lon:9470"}', values: 1x24 }
      - { series: 'up{job="tandem-relay", instance="lon:9471"}', values: 1x24 }
      - { series: 'tandem_node_current{node="lon-1", site="lon"}', values: 1 0x19 1x3 }
      - { series: 'tandem_node_accepts_calls{node="lon-1", site="lon"}', values: 1 0x19 1x3 }
      - { series: 'tandem_raft_lease_held{node="lon-1", site="lon"}', values: 1 0x19 1x3 }
      - { series: 'tandem_relay_accepts_sessions{relay="lon-1", site="lon"}', values: 1x24 }
      - { series: 'tandem_link_up{relay="lon-1", site="lon", peer="fra-1"}', values: 1 0x19 1x3 }
      - { series: 'tandem_raft_lease_held{node="fra-1", site="fra"}', values: 1x24 }
      - { series: 'tandem_relay_accepts_sessions{relay="fra-1", site="fra"}', values: 1x24 }
      - { series: 'tandem_link_up{relay="fra-1", site="fra", peer="lon-1"}', values: 1 0x19 1x3 }
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="TandemNodeDown"}', value: 1 }
          - { labels: '{alertname="TandemNoSpareVoter"}', value: 1 }
          - { labels: '{alertname="TandemSiteRefusesCallers"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: []

  - name: a host is rebooted, which takes four minutes
    interval: 1m
    input_series:
      - { series: 'tandem_cluster_member_up{member="lon-1", site="lon"}', values: 1 0x3 1x15 }
      - { series: 'tandem_cluster_spare_voters', values: 1 0x3 1x15 }
      - { series: 'tandem_cluster_voters', values: 3x20 }
      - { series: 'up{job="tandem-node", instance="lon:9470"}', values: 1 0x3 1x15 }
      - { series: 'up{job="tandem-relay", instance="lon:9471"}', values: 1 0x3 1x15 }
      - { series: 'tandem_node_current{node="lon-1", site="lon"}', values: 1 stale _x3 1x15 }
      - { series: 'tandem_node_accepts_calls{node="lon-1", site="lon"}', values: 1 stale _x3 1x15 }
      - { series: 'tandem_raft_lease_held{node="lon-1", site="lon"}', values: 1 stale _x3 1x15 }
      - { series: 'tandem_relay_accepts_sessions{relay="lon-1", site="lon"}', values: 1 stale _x3 1x15 }
      - { series: 'tandem_link_up{relay="lon-1", site="lon", peer="fra-1"}', values: 1 stale _x3 1x15 }
      - { series: 'tandem_raft_lease_held{node="fra-1", site="fra"}', values: 1x20 }
      - { series: 'tandem_relay_accepts_sessions{relay="fra-1", site="fra"}', values: 1x20 }
      - { series: 'tandem_link_up{relay="fra-1", site="fra", peer="lon-1"}', values: 1 0x3 1x15 }
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 20m
        exp_samples: []

  - name: two of three nodes are lost
    interval: 1m
    input_series:
      - { series: 'tandem_cluster_member_up{member="lon-1", site="lon"}', values: 1 stale }
      - { series: 'tandem_cluster_spare_voters', values: 1 stale }
      - { series: 'tandem_node_current{node="fra-1", site="fra", instance="b"}', values: 1 0x19 }
      - { series: 'tandem_node_accepts_calls{node="fra-1", site="fra"}', values: 1 0x19 }
      - { series: 'tandem_raft_lease_held{node="fra-1", site="fra"}', values: 1 0x19 }
      - { series: 'tandem_decision_overdue_seconds{node="fra-1", site="fra", instance="b"}', values: 0+60x20 }
      - { series: 'tandem_link_up{relay="fra-1", site="fra", peer="lon-1"}', values: 1 0x19 }
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="TandemNoQuorum"}', value: 1 }

  - name: nobody calls and nobody works
    interval: 1m
    input_series:
      - { series: 'tandem_raft_lease_held{node="lon-1", site="lon"}', values: 1x20 }
      - { series: 'tandem_node_accepts_calls{node="lon-1", site="lon"}', values: 1x20 }
      - { series: 'tandem_queue_longest_wait_seconds{tenant="default", queue="sales"}', values: 0x20 }
      - { series: 'tandem_queue_agents_logged_in{tenant="default", queue="sales"}', values: 0x20 }
      - { series: 'tandem_contacts_ended_total{reason="failed"}', values: 4x20 }
      - { series: 'tandem_disk_sync_seconds{node="lon-1", site="lon"}', values: 0.2x20 }
      - { series: 'tandem_disk_syncs_total{node="lon-1", site="lon"}', values: 70x20 }
      - { series: 'tandem_link_up{relay="lon-1", site="lon", peer="fra-1"}', values: 1x20 }
      - { series: 'tandem_link_quic_sent_packets_total{relay="lon-1", site="lon", peer="fra-1"}', values: 9x20 }
      - { series: 'tandem_link_quic_lost_packets_total{relay="lon-1", site="lon", peer="fra-1"}', values: 9x20 }
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 20m
        exp_samples: []

# Tandem's alerts. `critical`: wake somebody. `warning`: look within the working day. `runbook` is the page in
# Tandem's documentation. Tests: `promtool test rules alerts.test.yml`.
#
# Every node that is current serves the series of the whole cluster, so those are taken with `max by`, after `rate`.
# A node that serves alone adds the gauges of its own queues. Only those have `site`, so each side is judged by itself.
# Each `for` is longer than a restart of what the rule watches.

groups:
  - name: tandem-promises
    rules:
      - alert: TandemCallerWaitsBesideFreeAgent
        expr: max by (tenant, queue, site) (tandem_queue_waiting_beside_free_agent) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: In queue {{ $labels.queue }} callers wait although an agent who may serve them is free.
          runbook: docs/alerts/TandemCallerWaitsBesideFreeAgent.md

      # What fails during an election has left the window before `for` is over.
      - alert: TandemDecisionsStopped
        expr: |
          count(
            (tandem_decision_overdue_seconds > 5 or rate(tandem_decisions_failed_total[1m]) > 0)
            and on (instance) tandem_node_current == 1
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The cluster has a leader, and its decisions do not happen.
          runbook: docs/alerts/TandemDecisionsStopped.md

      # Not a site that an operator has closed or not joined yet, and not all sites for want of a majority.
      - alert: TandemSiteRefusesCallers
        expr: |
          max by (site) (tandem_node_accepts_calls) == 0
          unless on (site) tandem_node_refusing{reason=~"site-closed|no-member"} == 1
          and on () tandem_raft_lease_held == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No node of site {{ $labels.site }} takes callers in.
          runbook: docs/alerts/TandemSiteRefusesCallers.md

      - alert: TandemReplicasDiffer
        expr: max by (member, site) (tandem_cluster_member_diverged) == 1
        labels:
          severity: critical
        annotations:
          summary: The state of node {{ $labels.member }} differs from the majority's.
          runbook: docs/alerts/TandemReplicasDiffer.md

  - name: tandem-callers
    rules:
      # At least three, and more than one in a hundred: a single caller in a tunnel wakes nobody.
      - alert: TandemCallersLost
        expr: |
          (sum(max by (reason) (increase(tandem_contacts_ended_total{reason=~"caller-leg-lost|failed"}[10m]))) >= 3)
          > 0.01 * sum(max by (reason) (increase(tandem_contacts_ended_total[10m])))
        labels:
          severity: critical
        annotations:
          summary: Calls end without anybody hanging up.
          runbook: docs/alerts/TandemCallersLost.md

      - alert: TandemNobodyAtWork
        expr: |
          max by (tenant, queue, site) (tandem_queue_callers_unserved) > 0
          and max by (tenant, queue, site) (tandem_queue_agents_logged_in) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Callers wait in queue {{ $labels.queue }}, and none of its agents is logged in.
          runbook: docs/alerts/TandemNobodyAtWork.md

      - alert: TandemNobodyReady
        expr: |
          max by (tenant, queue, site) (tandem_queue_callers_unserved) > 0
          and max by (tenant, queue, site) (tandem_queue_agents_logged_in) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Callers wait in queue {{ $labels.queue }}, and all of its agents are away.
          runbook: docs/alerts/TandemNobodyReady.md

      - alert: TandemLongWaits
        expr: |
          max by (tenant, queue, site) (tandem_queue_longest_wait_seconds) > 60
          and max by (tenant, queue, site) (tandem_queue_agents_logged_in) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: In queue {{ $labels.queue }} callers wait for more than a minute, again and again.
          runbook: docs/alerts/TandemLongWaits.md

      # Without a trunk no call comes in, so the queues look calm.
      - alert: TandemTrunkDown
        expr: max by (trunk) (tandem_trunk_registered) == 0 or max by (trunk) (tandem_trunk_reachable) == 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Trunk {{ $labels.trunk }} is not registered, or no node reaches it.
          runbook: docs/alerts/TandemTrunkDown.md

      - alert: TandemTrunkFull
        expr: |
          max by (trunk) (tandem_trunk_channels >= tandem_trunk_channels_max)
          or max by (trunk) (tandem_trunk_calls >= tandem_trunk_calls_max)
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: All channels of trunk {{ $labels.trunk }} are in use.
          runbook: docs/alerts/TandemTrunkFull.md

      # Not 480 of closed queues, 503 of closed sites, or 403 of strangers: those are meant.
      - alert: TandemCallersRefused
        expr: sum by (trunk, status) (increase(tandem_calls_refused_total{trunk!="", status=~"404|486|488"}[5m])) >= 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Callers from trunk {{ $labels.trunk }} are refused with {{ $labels.status }}, again and again.
          runbook: docs/alerts/TandemCallersRefused.md

      - alert: TandemAsksFailing
        expr: sum(rate(tandem_flow_asks_total{outcome="failed"}[5m])) > 0.5 * sum(rate(tandem_flow_asks_total[5m]))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Most ask steps of call flows get no answer from their program.
          runbook: docs/alerts/TandemAsksFailing.md

      # A node makes one test call a minute to each other one, so this takes at least three failures in a row.
      - alert: TandemTestCallsFailing
        expr: max by (node, site, to) (tandem_test_call_failing) > 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: Test calls from {{ $labels.node }} to {{ $labels.to }} fail.
          runbook: docs/alerts/TandemTestCallsFailing.md

      # The leader records its progress once a second, so a healthy webhook lags by a second or two.
      - alert: TandemWebhookLagging
        expr: max by (tenant, webhook) (tandem_webhook_lag_seconds) > 30
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Webhook {{ $labels.webhook }} is more than 30 s behind the events.
          runbook: docs/alerts/TandemWebhookLagging.md

      - alert: TandemVoicemailFilling
        expr: max by (tenant) (tandem_voicemail_seconds > 0.8 * tandem_voicemail_max_seconds)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Tenant {{ $labels.tenant }} has little room left for voicemail.
          runbook: docs/alerts/TandemVoicemailFilling.md

      - alert: TandemRateLimited
        expr: sum by (node, site, method) (rate(tandem_sip_rate_limited_total[2m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} refuses {{ $labels.method }} requests of an address that sends too many.
          runbook: docs/alerts/TandemRateLimited.md

  - name: tandem-outgoing
    rules:
      # Each node counts its own, even without a majority. A test or a return call wakes nobody.
      - alert: TandemEmergencyCallMade
        expr: sum by (node, site) (increase(tandem_emergency_calls_total{kind="emergency"}[10m])) > 0
        labels:
          severity: critical
        annotations:
          summary: Somebody has dialled an emergency number at node {{ $labels.node }}.
          runbook: docs/alerts/TandemEmergencyCallMade.md

      # A failed test counts, because a real call would take the same trunks.
      - alert: TandemEmergencyCallFailed
        expr: sum by (node, site, kind) (increase(tandem_emergency_calls_failed_total[10m])) > 0
        labels:
          severity: critical
        annotations:
          summary: At node {{ $labels.node }}, an emergency call, its test or its return call has reached nobody.
          runbook: docs/alerts/TandemEmergencyCallFailed.md

      # The series lasts for 15 minutes after the latest refusal.
      - alert: TandemOutsideLimitReached
        expr: max by (tenant, limit) (tandem_outside_limit_reached) == 1
        labels:
          severity: warning
        annotations:
          summary: In tenant {{ $labels.tenant }}, the limit {{ $labels.limit }} has refused an outside call.
          runbook: docs/alerts/TandemOutsideLimitReached.md

  - name: tandem-cluster
    rules:
      - alert: TandemNoQuorum
        expr: absent(tandem_raft_lease_held == 1)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No node that Prometheus reaches hears a majority.
          runbook: docs/alerts/TandemNoQuorum.md

      # Such a site takes callers in, so TandemSiteRefusesCallers is silent.
      - alert: TandemSiteServesAlone
        expr: max by (site) (tandem_alone) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Site {{ $labels.site }} serves its callers alone, without the cluster.
          runbook: docs/alerts/TandemSiteServesAlone.md

      # The majority's side of it, which cannot tell a lone site from a dead one.
      - alert: TandemSiteAway
        expr: max by (site) (tandem_site_away) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The majority has lost site {{ $labels.site }}, and rings none of its agents.
          runbook: docs/alerts/TandemSiteAway.md

      # One or two voters never had one to spare.
      - alert: TandemNoSpareVoter
        expr: |
          max(tandem_cluster_spare_voters) < 1
          and max(tandem_cluster_voters) >= 3
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: The loss of one more voter stops the cluster.
          runbook: docs/alerts/TandemNoSpareVoter.md

      - alert: TandemNodeDown
        expr: |
          max by (member, site) (tandem_cluster_member_up) == 0
          unless on (member) tandem_cluster_member_diverged == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.member }} is lost or stopped.
          runbook: docs/alerts/TandemNodeDown.md

      - alert: TandemNodeNotScraped
        expr: |
          max by (member, site) (tandem_cluster_member_up) == 1
          unless on (member) label_replace(tandem_node_current, "member", "$1", "node", "(.+)")
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.member }} is up, and Prometheus gets no metrics from it.
          runbook: docs/alerts/TandemNodeNotScraped.md

      # Each return begins the time of TandemNodeDown anew. Six changes are three losses.
      - alert: TandemNodeFlapping
        expr: max by (member, site) (changes(tandem_cluster_member_up[1h])) >= 6
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.member }} has been lost or stopped three times within an hour.
          runbook: docs/alerts/TandemNodeFlapping.md

      - alert: TandemClockOff
        expr: max by (node, site) (abs(tandem_clock_offset_seconds)) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The clock of node {{ $labels.node }} differs from the cluster's by more than 5 s.
          runbook: docs/alerts/TandemClockOff.md

      - alert: TandemBugMet
        expr: max(increase(tandem_bugs_total[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: A command has met a bug, and was undone.
          runbook: docs/alerts/TandemBugMet.md

      - alert: TandemDiskFilling
        expr: max by (node, site) (tandem_disk_free_bytes / tandem_disk_size_bytes) < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Less than a tenth of the disk of node {{ $labels.node }} is free.
          runbook: docs/alerts/TandemDiskFilling.md

      # At rest the time of the last sync stays, and says nothing.
      - alert: TandemDiskSlow
        expr: |
          max by (node, site) (
            tandem_disk_sync_seconds > 0.1
            and (rate(tandem_disk_syncs_total[2m]) > 0 or tandem_disk_queued_bytes > 0)
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A sync on the disk of node {{ $labels.node }} takes more than 100 ms.
          runbook: docs/alerts/TandemDiskSlow.md

      - alert: TandemRecordingsAtRisk
        expr: |
          max by (node, site) (tandem_recording_store_fit == 0)
          or max by (node, site) (tandem_recordings_short_of_copies > 0)
          or max by (node, site) (tandem_recordings_live{copies="none"} > 0)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} cannot store recordings, or has the only copy of some.
          runbook: docs/alerts/TandemRecordingsAtRisk.md

      - alert: TandemStorageBehind
        expr: |
          max by (storage) (tandem_storage_failing) > 0
          or max by (storage) (tandem_storage_oldest_wait_seconds) > 3600
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The storage {{ $labels.storage }} fails, or recordings have waited an hour for it.
          runbook: docs/alerts/TandemStorageBehind.md

      - alert: TandemBackupOverdue
        expr: |
          max by (node, site) (
            time() - tandem_backup_last_success_timestamp_seconds > 2 * tandem_backup_interval_seconds
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} has made no backup for two of its intervals.
          runbook: docs/alerts/TandemBackupOverdue.md

      # The others are the certificates of [web] listen and [sip] tls, and the authorities.
      - alert: TandemCertificateEndsSoon
        expr: |
          max by (job, instance, site) (tandem_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
          or max by (job, instance, site) (tandem_web_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
          or max by (job, instance, site) (tandem_sip_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
          or max by (job, instance, site) (tandem_authority_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A certificate of {{ $labels.job }} at {{ $labels.instance }} ends within 14 days.
          runbook: docs/alerts/TandemCertificateEndsSoon.md

  # The nodes judge these themselves, and `tandem cluster status` has their words.
  - name: tandem-warnings
    rules:
      - alert: TandemTokenEndsSoon
        expr: max(tandem_warnings{kind="token"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A token ends within 14 days, has just ended, or was created by a removed user.
          runbook: docs/alerts/TandemTokenEndsSoon.md

      # Not beside TandemDiskFilling, because the folders often share one disk.
      - alert: TandemRoomRunsOut
        expr: |
          max by (node, site) (tandem_warnings{kind="disk"}) > 0
          unless on (node) tandem_disk_free_bytes / tandem_disk_size_bytes < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} has little room left for recordings or backups.
          runbook: docs/alerts/TandemRoomRunsOut.md

      - alert: TandemEventsRunOut
        expr: max by (node, site) (tandem_warnings{kind="events"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} will drop events sooner than they are needed.
          runbook: docs/alerts/TandemEventsRunOut.md

      - alert: TandemNoRoomForLostSite
        expr: max by (kind) (tandem_warnings{kind=~"sessions|links|trunks"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: After the loss of a site, the limit of {{ $labels.kind }} would not carry the present load.
          runbook: docs/alerts/TandemNoRoomForLostSite.md

  - name: tandem-media
    rules:
      # A host that is gone with node and relay is one alert, TandemNodeDown.
      - alert: TandemRelayDown
        expr: |
          label_replace(up{job="tandem-relay"} == 0, "host", "$1", "instance", "(.+):.+")
          unless on (host) label_replace(up{job="tandem-node"} == 0, "host", "$1", "instance", "(.+):.+")
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The relay at {{ $labels.instance }} does not answer.
          runbook: docs/alerts/TandemRelayDown.md

      # At least three, and more than a fifth: a few phones that send nothing wake nobody.
      - alert: TandemCallsSilent
        expr: |
          (sum by (site) (increase(tandem_media_legs_ended_total{audio="silent"}[3m])) >= 3)
          > 0.2 * sum by (site) (increase(tandem_media_legs_ended_total[3m]))
        labels:
          severity: critical
        annotations:
          summary: At site {{ $labels.site }}, many calls bring no audio.
          runbook: docs/alerts/TandemCallsSilent.md

      # Only between relays that run, at sites that belong to the majority, and while calls need the link: a relay of
      # an earlier release keeps none without them.
      - alert: TandemLinkDown
        expr: |
          max by (relay, site, peer) (tandem_link_up unless tandem_link_detoured == 1) == 0
          and on (relay, peer) max_over_time(tandem_link_flows[1m]) > 0
          and on (site) tandem_raft_lease_held == 1
          and on (peer) label_replace(
            tandem_relay_accepts_sessions and on (site) tandem_raft_lease_held == 1,
            "peer", "$1", "relay", "(.+)"
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No audio passes between the relays {{ $labels.relay }} and {{ $labels.peer }}.
          runbook: docs/alerts/TandemLinkDown.md

      - alert: TandemLinkDetoured
        expr: |
          max by (relay, site, peer) (tandem_link_detoured) == 1
          and on (relay, peer) max_over_time(tandem_link_flows[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Audio from relay {{ $labels.relay }} to {{ $labels.peer }} goes through a third relay.
          runbook: docs/alerts/TandemLinkDetoured.md

      # One call makes 50 packets a second; fewer than 10 are the keep-alives of a link at rest.
      - alert: TandemLinkLossy
        expr: |
          max by (relay, site, peer) (
            rate(tandem_link_quic_lost_packets_total[2m]) / (rate(tandem_link_quic_sent_packets_total[2m]) > 10) > 0.03
            and tandem_link_up == 1
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: More than 3 % of the packets from relay {{ $labels.relay }} to {{ $labels.peer }} are lost.
          runbook: docs/alerts/TandemLinkLossy.md

apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tandem
  labels: { app.kubernetes.io/name: tandem }
spec:
  replicas: 3
  serviceName: tandem
  # No node is ready without a majority, so none may wait for another to start.
  podManagementPolicy: Parallel
  # A rolling update of parallel pods does not wait between them, and restarts one while another is down.
  # docs/operating/containers.md has a loop that restarts them safely.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app.kubernetes.io/name: tandem }
  template:
    metadata:
      labels: { app.kubernetes.io/name: tandem }
      annotations: { kubectl.kubernetes.io/default-container: node }
    spec:
      # A node's address stands in SIP, in SDP and in the cluster's log: it must last, and bear no NAT.
      hostNetwork: true
      # So that a flow's program or a collector of traces can be a Service.
      dnsPolicy: ClusterFirstWithHostNet
      # The relay sees the node's process end, and tells the other nodes at once.
      shareProcessNamespace: true
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The node's 30 s, then the relay's 10 s for giving its calls away.
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        - name: prepare
          image: tandem
          command: [tandem-prepare, $(POD)]
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: TANDEM_PROBE_ADDRESS
              valueFrom: { fieldRef: { fieldPath: status.hostIP } }
          resources:
            requests: { cpu: 10m, memory: 32Mi }
            limits: { memory: 32Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: plan, mountPath: /etc/tandem/plan, readOnly: true }
            - { name: certs, mountPath: /etc/tandem/certs, readOnly: true }
            - { name: node-settings, mountPath: /etc/tandem/node }
            - { name: relay-settings, mountPath: /etc/tandem/relay }
        # A sidecar: it starts before the node, goes on while that is restarted, and is stopped after it.
        - name: relay
          image: tandem
          restartPolicy: Always
          command: [tandem-relay, --config, /etc/tandem/relay/node.toml]
          ports:
            - { name: relay-control, containerPort: 7300 }
            - { name: relay-link, containerPort: 7301, protocol: UDP }
            - { name: relay-metrics, containerPort: 9471 }
          startupProbe:
            httpGet: { path: /livez, port: relay-metrics }
            periodSeconds: 1
            failureThreshold: 30
          # Its calls are silent while it does not answer.
          livenessProbe:
            httpGet: { path: /livez, port: relay-metrics }
            periodSeconds: 2
            failureThreshold: 3
            terminationGracePeriodSeconds: 1
          readinessProbe:
            httpGet: { path: /readyz, port: relay-metrics }
            periodSeconds: 2
          # No limit for the processor: a throttled relay is heard.
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 1Gi }
          securityContext:
            runAsUser: 10002
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: relay-settings, mountPath: /etc/tandem/relay, readOnly: true }
            - { name: relay-run, mountPath: /run/tandem }
      containers:
        - name: node
          image: tandem
          command: [tandem, node, --config, /etc/tandem/node/node.toml]
          terminationMessagePolicy: FallbackToLogsOnError
          ports:
            - { name: sip-udp, containerPort: 5060, protocol: UDP }
            - { name: sip-tcp, containerPort: 5060 }
            - { name: cluster, containerPort: 7100 }
            - { name: api, containerPort: 7200 }
            - { name: metrics, containerPort: 9470 }
          # Opening a large store may take minutes.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 2
          resources:
            requests: { cpu: 500m, memory: 3Gi }
            limits: { memory: 3Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: node-settings, mountPath: /etc/tandem/node, readOnly: true }
            - { name: data, mountPath: /var/lib/tandem }
      volumes:
        - name: plan
          configMap: { name: tandem-plan }
        - name: certs
          secret: { secretName: tandem-certs, defaultMode: 288 } # 0440
        - name: node-settings
          emptyDir: { medium: Memory, sizeLimit: 1Mi }
        - name: relay-settings
          emptyDir: { medium: Memory, sizeLimit: 1Mi }
        - name: relay-run
          emptyDir: { medium: Memory, sizeLimit: 1Mi }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        storageClassName: tandem-local
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
---
# Names the pods, for Prometheus. Nodes, phones and trunks use the machines' addresses, ready or not.
apiVersion: v1
kind: Service
metadata:
  name: tandem
  labels: { app.kubernetes.io/name: tandem }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: tandem }
  ports:
    - { name: api, port: 7200 }
    - { name: metrics, port: 9470 }
    - { name: relay-metrics, port: 9471 }
---
# Three nodes bear the loss of one.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: tandem
  labels: { app.kubernetes.io/name: tandem }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: tandem }

# A disk on one machine for each pod. It ties the pod to that machine, and so to its address in plan/members.
# Write the machines' names as `kubectl get nodes` shows them, and make the folder on each:
#   install -d -o 10001 -g 10001 -m 0700 /var/lib/tandem
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: tandem-lon-1
spec:
  claimRef: { namespace: tandem, name: data-tandem-0 }
  storageClassName: tandem-local
  capacity: { storage: 20Gi }
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  local: { path: /var/lib/tandem }
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions:
            - { key: kubernetes.io/hostname, operator: In, values: [lon-1] }
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: tandem-par-1
spec:
  claimRef: { namespace: tandem, name: data-tandem-1 }
  storageClassName: tandem-local
  capacity: { storage: 20Gi }
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  local: { path: /var/lib/tandem }
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions:
            - { key: kubernetes.io/hostname, operator: In, values: [par-1] }
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: tandem-ber-1
spec:
  claimRef: { namespace: tandem, name: data-tandem-2 }
  storageClassName: tandem-local
  capacity: { storage: 20Gi }
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  local: { path: /var/lib/tandem }
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions:
            - { key: kubernetes.io/hostname, operator: In, values: [ber-1] }

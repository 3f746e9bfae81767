apiVersion: v1
kind: Namespace
metadata:
  name: tandem
  labels:
    # Only for the machine's network, which no stricter level allows. The pods meet "restricted" otherwise.
    pod-security.kubernetes.io/enforce: privileged

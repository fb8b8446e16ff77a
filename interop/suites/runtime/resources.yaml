apiVersion: dapr.io/v1alpha1
kind: Component
metadata:
  name: statestore
spec:
  type: state.settee
  version: v1
---
apiVersion: dapr.io/v1alpha1
kind: Component
metadata:
  name: shared
spec:
  type: state.settee
  version: v1
  metadata:
    - name: keyPrefix
      value: name
---
apiVersion: dapr.io/v1alpha1
kind: Component
metadata:
  name: lockstore
spec:
  type: lock.settee
  version: v1
  metadata:
    - name: keyPrefix
      value: name
---
apiVersion: dapr.io/v1alpha1
kind: Component
metadata:
  name: sequencer
spec:
  type: sequencer.settee
  version: v1
  metadata:
    - name: biggerThan
      value: '{"order": 9007199254740992}'
---
apiVersion: dapr.io/v1alpha1
kind: Component
metadata:
  name: pubsub
spec:
  type: pubsub.settee
  version: v1
---
apiVersion: dapr.io/v1alpha1
kind: Component
metadata:
  name: configstore
spec:
  type: configuration.settee
  version: v1
---
apiVersion: dapr.io/v1alpha1
kind: Component
metadata:
  name: vault
spec:
  type: secretstores.local.env
  version: v1
  metadata:
    - name: prefix
      value: INTEROP_SECRET_
---
apiVersion: settee/v1
kind: TccAction
metadata:
  name: reserve
spec:
  try: /try
  confirm: /confirm
  cancel: /cancel
scopes: [node-http, node-grpc, python, java]
---
apiVersion: dapr.io/v1alpha1
kind: Component
metadata:
  name: mail
spec:
  type: bindings.http
  version: v1
  metadata:
    - name: url
      envRef: INTEROP_MAIL_URL

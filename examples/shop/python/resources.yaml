apiVersion: settee/v1
kind: TccAction
metadata:
  name: award-points
spec:
  try: /points/reserve
  confirm: /points/confirm
  cancel: /points/cancel
scopes: [points]

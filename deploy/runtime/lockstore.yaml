apiVersion: dapr.io/v1alpha1
kind: Component
metadata:
  name: lockstore
spec:
  type: lock.redis
  version: v1
  metadata:
    - { name: redisHost, envRef: REDIS_HOST }
    - { name: redisPassword, envRef: REDIS_PASSWORD }

listeners:
  inbound:
    address: 0.0.0.0:15006
    intercept: redirect
    to: application
  outbound:
    address: 127.0.0.1:15001
    intercept: redirect
    to: destination
    timeoutMs: 5000
upstreams:
  application: local
  destination: original
limits:
  # Must be shorter than what the application leaves of terminationGracePeriodSeconds.
  drainTimeoutMs: 20000

# An application with a sidecar; see docs/sidecar/interception.md. It needs Kubernetes 1.33.
# Run: kubectl apply -k deploy/sidecar
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [deployment.yaml]
configMapGenerator:
  # The name stays the same, so that a change reaches the running sidecars and replaces no pod.
  - { name: orders-mesh, files: [mesh.yaml], options: { disableNameSuffixHash: true } }
images:
  # Set newName and newTag to the images that you have pushed.
  - { name: settee-sidecar, newName: registry.example.com/settee-sidecar, newTag: 0.5.0 }
  - { name: orders, newName: registry.example.com/orders, newTag: 1.0.0 }

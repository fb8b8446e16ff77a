# An application with a runtime; see docs/runtime/kubernetes.md. It needs Kubernetes 1.33.
# Run: kubectl apply -k deploy/runtime
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: shop
resources: [deployment.yaml, network.yaml]
configMapGenerator:
  # The name gets a hash of the files, so a change replaces the pods. A runtime reads them only at its start.
  - { name: orders-resources, files: [statestore.yaml, lockstore.yaml, pubsub.yaml] }
images:
  # Set newName and newTag to the images that you have pushed.
  - { name: settee-runtime, newName: registry.example.com/settee-runtime, newTag: 0.5.0 }
  - { name: orders, newName: registry.example.com/orders, newTag: 1.0.0 }

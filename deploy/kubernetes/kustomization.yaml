# Create the two secrets as in docs/operations/deploy.md, then run: kubectl apply -k deploy/kubernetes
# nodes.yaml and network.yaml are generated from the Helm chart. Change them with patches.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: settee
resources: [nodes.yaml, network.yaml]
images:
  # Set newName and newTag to the image that you have pushed.
  - { name: settee, newName: registry.example.com/settee, newTag: 0.5.0 }

apiVersion: v2
name: grapevine
description: A service mesh without a control plane. Label a namespace, and its pods are in the mesh.
type: application
version: 0.2.0
appVersion: 0.2.0
# Tokens name the node of their pod from this version on.
kubeVersion: ">=1.30.0-0"

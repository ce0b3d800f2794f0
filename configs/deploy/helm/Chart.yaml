apiVersion: v2
name: likectl
description: A like counter at any of its five tiers, over backends that you run yourself
type: application
version: 0.2.0
kubeVersion: ">=1.25.0-0"

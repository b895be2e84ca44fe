apiVersion: v2
name: slipway
description: Slipway's discovery service, provisioner and dashboard
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.25.0-0"

apiVersion: v2
name: catenary
description: A distributed, append-only, hash-chained log
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.25.0-0"

apiVersion: v2
name: tidemark
description: An event-streaming platform that speaks the Kafka protocol
type: application
# Both are those of the release of Tidemark.
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.28.0-0"

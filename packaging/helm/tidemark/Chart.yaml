apiVersion: v2
name: tidemark
description: An event-streaming platform that speaks the Kafka protocol
type: application
version: 0.1.0
kubeVersion: ">=1.28.0-0"

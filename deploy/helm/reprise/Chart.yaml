apiVersion: v2
name: reprise
description: A cluster of Reprise, the engine for durable orchestrations. It runs the server, or your service with an embedded node.
type: application
version: 0.7.0
appVersion: "0.7"
kubeVersion: ">=1.26.0-0"

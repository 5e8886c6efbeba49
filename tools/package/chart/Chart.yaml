apiVersion: v2
name: paxoskv
description: A replicated store for Redis clients that loses no answered write
version: 0.11.0
appVersion: "0.11.0"
kubeVersion: ">=1.30.0-0" # for the sleep before a stop

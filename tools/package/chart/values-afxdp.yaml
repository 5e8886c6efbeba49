# Replicas talk raw Ethernet over AF_XDP, on a dedicated NIC of each node. Clients still use TCP.
#
# - On each of those nodes bring the NIC up. `wirepaxos nic tune eth1 --loop-queue 0` may help.
# - Label them: `kubectl label node NODE wirepaxos/nic=true`.
# - Pods use the node's network, with its TCP ports 6379, 6380, 26379 and 9464. So the namespace
#   needs the label pod-security.kubernetes.io/enforce=privileged.
afxdp:
  macs: ["02:00:00:00:00:01", "02:00:00:00:00:02", "02:00:00:00:00:03"]
nodeSelector:
  wirepaxos/nic: "true"
antiAffinity: required

# A replica is known by its node's MAC, so its volume must stay on that node.
storage:
  className: local

# Kubernetes gives capabilities only to root.
securityContext:
  runAsNonRoot: false
  runAsUser: 0
  capabilities:
    add: [NET_RAW, NET_ADMIN, BPF, IPC_LOCK, SYS_NICE]

resources:
  requests:
    cpu: 2
# With a core that the node keeps free (isolcpus=2) the loop can spin:
# extraArgs: [--core=2]

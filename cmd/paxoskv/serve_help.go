package main

import (
	"wirepaxos/cmd/internal/peers"
	"wirepaxos/cmd/usage"
)

const serveText = `Runs a replica and serves Redis clients. With --peers a cluster needs no file:
run the same line on every machine and at every start. The cluster bootstraps
once all peers have started. Without --password-file only clients on this
machine are served.` + usage.More + peers.Help + `

In the file of --password-file, a line "take OLD" names a further password
that the replica accepts. Apart from that, the password is the one line of the
file that is neither blank nor a comment (#), without surrounding whitespace or
a byte order mark. If the file's literal text differs from that, the replica
warns and accepts the text too, because clients may send "$(cat FILE)". If no
line or several lines could be the password, or if the file is binary, PEM or
JSON, it warns and accepts only the literal text.

Limits on clients:

--idle-timeout also takes a duration such as 5m. It spares a client that reads,
or whose command runs.

--maxmemory-clients spares clients that sent CLIENT NO-EVICT ON. A percentage
means auto if maxmemory is not set. The class pubsub of
--client-output-buffer-limit also limits unread invalidations.

The Sentinel port accepts maxclients clients in addition to those of the other
ports. The limit on open files can lower maxclients, even while the replica
runs. The replica reserves an eighth of that limit, and at least 256
descriptors. All ports share the rest, and the Sentinel port gets at most half
of it. CONFIG GET and INFO show the maxclients in force.

The replica counts the replies to a burst only when it has all of them, so they
can exceed a limit by far.

Memory:

A replica lets garbage grow to a sixth of the heap before it collects. If the
data is in trees, garbage may grow to the size of the heap, and during a
checkpoint or a deletion it may grow further. If you set GOGC or GOMEMLIMIT,
Go's own rules apply instead. Returning unused memory to the system takes
longer if many millions of keys or elements remain, and pauses during a
checkpoint or an export.

The budget of a script:

If a script or a transaction frees memory that it allocated, that memory counts
as work and no longer as memory. Deleting data that existed before it began
returns nothing to the budget, because that data is kept for the rollback. The
memory of a command that takes over 40 MB is not returned either.

Sentinels:

The port of --sentinel-listen has the commands of Redis's Sentinel, with these
exceptions. CLIENT TRACKING, CACHING and NO-EVICT succeed without effect, so the
port reveals no key. CLIENT LIST, KILL, PAUSE, UNPAUSE and UNBLOCK are refused,
since the port has no password. So are PUBLISH, SHUTDOWN, and all of ACL but
WHOAMI. SENTINEL refuses FAILOVER and the subcommands that configure or debug a
Sentinel. It has neither INFO-CACHE nor IS-MASTER-DOWN-BY-ADDR. There is no
subcommand HELP, and no COMMAND GETKEYSANDFLAGS.

With "--listen :6379" and without --announce, the other replicas monitor a
replica at its node's address in the cluster. Over raw Ethernet, they use the
address of the interface that has the default route. If the replicas cannot
reach each other at these addresses, they still agree on a master, but each
lists the others as s_down. A replica that serves only its own machine names
itself as the master.

Each replica publishes these events on all its ports, in the order and format of
Redis's Sentinel. Except on the Sentinel port, the pattern * gets only
+switch-master.

  +sdown, -sdown  As this replica sees it, the master, a read-only port or a
                  Sentinel goes down or comes back.
  +odown          A master that is down is replaced. +switch-master follows at
                  once.
  +switch-master  There is a new master.
  +slave          There is a new read-only port. After a change of master, all
                  are announced again. So is the old master's main port, if it
                  has no read-only port.
  +sentinel       There is a new Sentinel.
  +reboot         The master or a read-only port has restarted.

` + peers.NodeDetails

package main

import (
	"wirepaxos/cmd/internal/peers"
	"wirepaxos/cmd/internal/usage"
)

const serveText = `Runs a replica and serves Redis clients. With --peers a cluster needs no file:
run the same line on every machine and at every start. Begin a new store with
"paxoskv admin bootstrap". Without --password-file only clients on this machine
are served.` + usage.More + peers.Help + `

In the file of --password-file, a line "take OLD" names a further password
that the replica accepts. Apart from that, the password is the one line of the
file that is neither blank nor a comment (#), without surrounding whitespace or
a byte order mark. If the file's literal text differs from that, the replica
warns and accepts the text too, because clients may send "$(cat FILE)". If no
line or several lines could be the password, or if the file is binary, PEM or
JSON, it warns and accepts only the literal text.

--idle-timeout also takes a duration such as 5m. It spares a client that reads,
or whose command runs.

--maxmemory-clients spares clients that sent CLIENT NO-EVICT ON. A percentage
means auto if maxmemory is 0. The class pubsub of
--client-output-buffer-limit also limits unread invalidations.

store-reference.md has the limits, memory and Sentinels.
` + peers.SeeReference

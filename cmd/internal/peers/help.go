package peers

// Help explains --peers, for the description of a command.
const Help = `In the list of --peers, MACs mean raw Ethernet over AF_XDP. Host names and IP
addresses, each with an optional port, mean UDP. Ids count from 1; ID=ADDRESS
sets one. A node finds itself by its MAC, its address or its host name, and
needs --id where none is in the list. So all machines run the same line, at
every start. Storage is "wal" unless --storage says otherwise.

The cluster bootstraps once all peers have started. From then on it keeps its
members itself ("wirepaxos admin members"), and the list only says where to look
for them. A member that starts with an empty state directory rejoins. If the
directories of all listed peers are empty at once, and they hear no other
member, a new and empty cluster begins: --no-bootstrap forbids that.`

// NodeDetails has the rare cases of a running node, for the end of its command's help.
const NodeDetails = `Addresses over UDP:

A node looks up a silent peer's name at least once a second. It keeps the
address of a peer that answers, even if the name now resolves to another. If a
name has several addresses, nodes prefer IPv4, and use the lowest address.

A node listens on its own address from the list of peers. If the machine does
not have that address, as with a public address in a cloud, or if the node's
name does not resolve yet, the node listens on all addresses. So does a node
whose name means 127.0.1.1 on its own machine.

A node that listens on all addresses sends to each peer and client from the
address at which that one reaches it. Until it hears a peer, it sends from its
listed address whenever the machine has that. Otherwise the kernel chooses the
source address. --bind sets both addresses. If the peers mix IPv4 and IPv6, bind
to ::.

Without a key, a peer's frames must also come from its listed port, with one
exception. Containers with published ports may start in any order. A stale
conntrack entry can hide such a port, and make the container send from another
one. The other replicas then use that port. Without a key that needs --peers and
private addresses.

Signals, output and connections:

If the other nodes do not answer, the shutdown after SIGTERM takes up to five
seconds, or longer on links with a long round trip. A second signal ends the
process at once.

SIGHUP, SIGPIPE, SIGUSR1 and SIGUSR2 do not end a node, "wirepaxos metrics" or
"wirepaxos relay". If a key, password or certificate file is unreadable or
invalid at SIGHUP, the old contents stay in use.

If the log's output is blocked, closed or full, the process goes on. It buffers
at most 1,024 lines, and later says how many it dropped. After "systemctl stop
systemd-journald", restart the node to reconnect it.

--http and the control socket each keep 32 to 1,024 connections, and the relay
up to 10,000, depending on the limit of open files. A further connection may
replace an idle one.`

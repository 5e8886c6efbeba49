package peers

// Help explains --peers, for the description of a command.
const Help = `In the list of --peers, MACs mean raw Ethernet over AF_XDP. Host names and IP
addresses, each with an optional port, mean UDP. Ids count from 1; ID=ADDRESS
sets one. A node finds itself by its MAC, its address or its host name, and
needs --id where none is in the list. So all machines run the same line, at
every start. Storage is "wal" unless --storage says otherwise.

A node with an empty state directory only joins a cluster. A new one begins when
all peers have started, and you run "wirepaxos admin bootstrap" at one of them.
From then on the cluster keeps its members itself ("wirepaxos admin members"),
and the list only says where to look for them. Nodes need a --key, unless all
are on the loopback.`

// SeeReference ends the help of a command that runs a node.
const SeeReference = "node-reference.md has addresses, signals and control sockets."

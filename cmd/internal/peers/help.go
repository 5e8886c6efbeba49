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

// SeeReference ends the help of a command that runs a node.
const SeeReference = "node-reference.md has addresses, signals and control sockets."

// Package statedir keeps a node's small state on disk: its lock, its state record and its pin.
//
// The life of a node's state directory:
//
//  1. cluster.DrawIdentity gives an acceptor the right to vote, before the cluster starts
//     (identity.go).
//  2. OpenState locks the node's files, so that no second process runs the node from them.
//     Repair restores a lost copy of the state record. Upgrade creates the record, from the files
//     of format 1 if there are any. While the node runs, CheckLock notices a deleted directory.
//  3. An acceptor asks Objection whether it may vote, and calls Mark before its first promise. From
//     then on it may vote after a restart only if it has its WAL. The other acceptors may readmit
//     it.
//  4. A proposer calls ReserveRounds before it uses a round. The block is on disk before the call
//     returns, so a ballot names at most one value per instance.
//  5. Close, or any end of the process, releases the lock. The files stay.
//
// The next version must read all files that this one writes, and those of earlier releases, with
// the same meaning. Nothing in this package belongs on a hot path.
package statedir

// Package seal keeps strangers out of a cluster: whoever hears its frames can neither forge, alter
// nor repeat one. With encryption they cannot read its messages either.
//
// The operator draws a Key and gives all servers a key file with it. A node that is nothing but a
// client gets a key that ForClient makes of it. That key speaks for this client alone.
//
// Each process has a Guard for its loop. Finish seals a frame with the tag of AES-GCM, and encrypts
// it if the Config or the key file says so. Open compares the seal of a received frame, decrypts
// it, and drops a frame that came before. SetKeys changes the keys while the process runs. Steady
// state allocates nothing.
//
// The file PROTOCOL.md of package paxos says under "Seals" what is promised, and why it holds. Only
// Load does I/O.
package seal

// Package seal authenticates and optionally encrypts frames. A "seal" is a frame's authentication
// tag (MAC). An attacker on the network cannot forge, alter or replay a frame, and with encryption
// cannot read its messages.
//
// The operator generates a Key and gives all servers a key file with it. A client-only node gets a
// key that ForClient derives from it, and that authenticates only this client. The remote
// clients of replica.Dial get the key of ForCallers.
//
// Each process has a Guard for its loop. Finish adds an AES-GCM tag to a frame, and encrypts it if
// the Config or the key file says so. Open verifies the tag of a received frame, decrypts it, and
// drops replays. SetKeys changes the keys while the process runs. The guard renews the AES key of
// a stream every 2^23 frames. Steady state allocates nothing but those ciphers.
//
// paxos/PROTOCOL.md, "Authentication and encryption", states the guarantees and why they hold.
// Only Load does I/O.
package seal

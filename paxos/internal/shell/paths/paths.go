// Package paths splits messages into path-MTU fragments (Piece messages), and reassembles them.
// PROTOCOL.md, "Links", has the rules. The package has no I/O and no clock, and belongs to one
// loop. It serves only this module's packages and programs.
package paths

// ShortMTU is the length up to which frames need no probe: a UDP datagram on any Ethernet.
const ShortMTU = 1472

// Challenge is the minimum sequence of a Path that validates an address.
const Challenge = 1 << 63

// Package header puts link headers in front of payloads, and checks and removes them. It serves
// only this module's packages and programs.
//
// To send: a port builds one Template per peer when it opens. Template.Put copies it in front of a
// payload and fills in what depends on the length: nothing for raw Ethernet, two lengths and the
// IPv4 header checksum for UDP.
//
// To receive: Link.Parse checks every header of a packet against the link's configuration. It
// returns where the payload lies and a key of the sender, or a Fault. It never reads past the
// packet and never panics.
//
// There are two kinds of links. Raw Ethernet has the two MACs, an optional 802.1Q tag (IEEE
// 802.1Q-2018, 9.6), an EtherType and the payload. UDP has the same Ethernet header with EtherType
// 0x0800, IPv4 without options (RFC 791), UDP (RFC 768) and the payload. All fields are big-endian.
// The views (Ethernet, Tag, IPv4, UDP) are slices of the packet's own bytes.
package header

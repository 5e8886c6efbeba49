// Package capture records the packets of ports in a file for Wireshark. tcpdump cannot see AF_XDP
// traffic. The package serves only this module's packages and programs.
//
//  1. NewRing allocates the capture buffer for one loop. Tap wraps a port of that loop.
//  2. The loop uses the taps instead of its ports. A tap passes everything on and copies each
//     packet into the ring. If the ring is full, the copy is dropped and counted.
//  3. Another goroutine calls Drain to stream the packets to the client, which may be another
//     process. The client calls Save to write them as pcapng.
//  4. The loop uses its ports again, and Close releases the memory. Without taps a capture costs
//     nothing.
package capture

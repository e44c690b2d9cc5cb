// Package wire packs and parses what two nodes say to each other on a link: the frames in the datagrams of its lanes, and
// the parts of control messages that need more than protobuf.
//
//	datagram  │ frame │ frame │ …
//	frame     │ type, length │ flow ID │ link sequence number │ layers, flags │ RTP packet
//
// # Entry points
//
//   - Next splits a datagram into frames. Each type has an Append and a Parse function, below a drawing of its octets.
//   - Header: what a link needs to know of an RTP packet, in a long or a short form. Context: RTP headers without the
//     fields that both sides know.
//   - Inbound: a parsed frame with its packet. Reassembler: packets that came in two halves.
//   - AppendSymbol, ParseSymbol: a frame as the bytes that parity protects.
//   - DemandMessage, ParseDemand, ParsePath and so on: parts of control messages (cascadepb).
//
// # Goroutines
//
// None. There is no lock and no clock.
//
// # Units and limits
//
// Parsers return an error of this package for anything malformed, and their results alias the datagram. A packet that
// does not fit a datagram is sent in two halves; 64 halves wait for the other. proto/README.md lists all frames, and
// which feature bit allows which.
//
// # References
//
// RFC 9221 (QUIC datagrams), RFC 9000 §16 (variable-length integers), RFC 4585 §6.2.1 (NACK), RFC 5795 (the idea of
// header contexts).
package wire

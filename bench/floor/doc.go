// Package floor measures the least CPU that forwarding takes. Its server only receives, decrypts, encrypts and sends, with the node's own
// code for SRTP and for batches. It has no signalling, handshake, queues or retransmissions, drops the subscribers' feedback once that is
// decrypted, and its keys are no secret.
//
// Serve is that server, and Load sends it the packets of a load.Scenario. A subscriber registers with a packet of two bytes, the number of its
// room. An SSRC has that number in its upper half, and its lowest bit set if the stream is forwarded.
package floor

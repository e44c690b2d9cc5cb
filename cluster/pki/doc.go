// Package pki controls which machines belong to the mesh: how a machine becomes a node without copying files by hand, how it
// keeps its certificate valid, and how it is removed.
//
//	new node ──── token, key ────▶ any member ──▶ a member with an issuer ──▶ uses counted by Raft ──▶ certificate
//	           meridian-join/1                the cluster
//	expiring certificate ── new request ─────▶ a member with an issuer ──▶ certificate; no restart
//	'meridian ca revoke' ──▶ one node ──▶ all nodes: connections of revoked nodes end
//
// The mesh CA stays offline. It signs three things: issuers, which some nodes have; join tokens, which admit machines; and the list
// of revocations. Tokens and the list are lines of text with a signature, so any node may forward them. Only counting the uses of a
// token needs a quorum. An issuer may sign invitations too, and nothing else but the certificates of nodes.
//
// A node is revoked by name and time. This needs neither a quorum nor serial numbers, which the offline CA does not know, and a
// token made later admits the node again. Renewal keeps the key, so only one file has to be replaced, atomically; QUIC's stateless
// resets also depend on the key. A joining machine sends nothing before it has verified the other node's chain up to the CA in its
// token. If the chain is valid only at another time, the error reports by how much the clock is off. CAs with ECDSA keys do not
// allow issuers (their path length is 0): such a mesh must rotate its CA first.
//
// A token's region goes into the certificate and its renewals, and gossip refuses a member that announces another. Certificates from the
// node's own issuer, from 'meridian ca issue' and from earlier releases have no region.
//
// # Entry points
//
// [MintToken] and [ParseToken]: join tokens. [Obtain]: the first certificate, before there is a network. [New] and [CertManager.Run]:
// keep the certificate valid, answer other nodes, and reload changed files. [Revoke] adds to the list of revocations, [Tell] sends
// it to a node. [Invitation.Mint] and [ParseInvitation]: the tokens of 'meridian join'.
//
// # Goroutines
//
// Run uses one goroutine (files, renewal, new revocations; every Config.Interval), and one that sends a new list to the members.
// All end with Run's context. Requests are answered in goroutines of the cluster, and those without a certificate in the network's.
//
// # Units and limits
//
// Requests: 80 KiB. Tokens: 4 KiB, 1 to 1000 uses. A certificate is valid for 30 days and renewed after 20. The list of
// revocations: 64 KiB. Package meshnet limits nodes without a certificate: 32 at once, 4 per address, 20 attempts and then one
// every 3 s.
//
// # References
//
// RFC 2986 (PKCS #10), RFC 5280 (X.509), RFC 8032 (Ed25519).
package pki

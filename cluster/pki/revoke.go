package pki

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
)

// revokedKind starts every list of revocations; the number is its version.
const revokedKind = "mrl1"

// Revocation names one thing to revoke. One field is set, or none to renew the signature of the list.
type Revocation struct {
	Node   mesh.NodeID         // its certificates issued until now
	Issuer meshnet.Fingerprint // fingerprint of an issuer's certificate, revoked with everything it signed
	Token  string              // ID of a join token
}

// Revoke adds an entry to the list of revocations and returns the new list, signed by the CA. list is the result of the previous
// call, or empty; in a rotation it may be signed by another CA. Nodes keep the entries of earlier lists too.
func Revoke(ca *meshnet.CA, list string, what Revocation, now time.Time) (string, error) {
	r := meshnet.Revocations{}
	if list = strings.TrimSpace(list); list != "" {
		if err := meshnet.ReadStatement(revokedKind, list, &r); err != nil {
			return "", fmt.Errorf("admission: list of revocations: %w", err)
		}
	}
	r.Number = max(r.Number+1, uint64(now.Unix())) // the first list of a new CA must have a higher number than the last one of the old CA
	switch {
	case what.Node != "":
		add(&r.Nodes, what.Node, now)
	case what.Token != "":
		add(&r.Tokens, what.Token, now)
	case what.Issuer != meshnet.Fingerprint{}:
		add(&r.Issuers, what.Issuer.String(), now)
	}
	text, err := ca.SignStatement(revokedKind, r)
	if err == nil && len(text) > meshnet.MaxStatementBytes {
		return "", errors.New("admission: the list of revocations is full: rotate the mesh CA to start with an empty list")
	}
	return text, err
}

func add[K comparable](m *map[K]int64, key K, now time.Time) {
	if *m == nil {
		*m = map[K]int64{}
	}
	(*m)[key] = now.Unix()
}

// Tell sends a list of revocations to the member at addr (host:port), which forwards it to all others. ca is the CA's fingerprint.
func Tell(ctx context.Context, addr string, ca meshnet.Fingerprint, list string) error {
	a, err := exchange(ctx, addr, ca, listRequest(strings.TrimSpace(list)))
	if err != nil {
		return err
	}
	return refusal(a)
}

// Consult adds to a list the entries that the member at addr has from the same CA, so that the new list
// also holds at nodes of release 0.4, which go by the latest alone.
// It also reports whether node, which may be empty, is unknown there.
func Consult(ctx context.Context, addr string, ca *meshnet.CA, list string, node mesh.NodeID) (merged string, notMember bool, err error) {
	req := listRequest("")
	req.About = string(node)
	a, err := exchange(ctx, addr, ca.Fingerprint(), req)
	if err != nil {
		return "", false, err
	}
	var own, theirs meshnet.Revocations
	for text := range strings.FieldsSeq(a.GetRevocations().GetStatement()) {
		if one := new(meshnet.Revocations); ca.VerifyStatement(revokedKind, text, one) == nil {
			theirs.Number = max(theirs.Number, one.Number)
			mergeEntries(&theirs, one)
		}
	}
	if theirs.Number == 0 {
		return list, a.GetNotMember(), nil
	}
	if err := meshnet.ReadStatement(revokedKind, list, &own); err != nil {
		return "", false, err
	}
	own.Number = max(own.Number, theirs.Number+1)
	mergeEntries(&own, &theirs)
	merged, err = ca.SignStatement(revokedKind, own)
	return merged, a.GetNotMember(), err
}

// mergeEntries adds the entries of one list to another, and reports whether that revokes more.
func mergeEntries(into, from *meshnet.Revocations) bool {
	nodes, tokens := merge(&into.Nodes, from.Nodes), merge(&into.Tokens, from.Tokens)
	return merge(&into.Issuers, from.Issuers) || nodes || tokens
}

func merge[K comparable](into *map[K]int64, from map[K]int64) (grown bool) {
	for key, at := range from {
		if before, ok := (*into)[key]; !ok || at > before {
			add(into, key, time.Unix(at, 0))
			grown = true
		}
	}
	return grown
}

// listRequest returns the request that offers a list of revocations, which may be empty, and asks for a newer one.
func listRequest(text string) *admissionpb.Request {
	return &admissionpb.Request{Version: wireVersion, Body: &admissionpb.Request_Revocations{Revocations: &admissionpb.Revocations{Statement: text}}}
}

package pki

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
	"github.com/meridian-sfu/meridian/internal/userinput"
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
// call, or empty; in a rotation it may be signed by another CA. Only the latest list is in force: entries missing in it are valid
// again.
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

// Consult adds to a list the entries that the member at addr has from the same CA, so that an old copy of the CA's folder lifts no revocation.
// It also reports whether node, which may be empty, is unknown there.
func Consult(ctx context.Context, addr string, ca *meshnet.CA, list string, node mesh.NodeID) (merged string, notMember bool, err error) {
	req := listRequest("")
	req.About = string(node)
	a, err := exchange(ctx, addr, ca.Fingerprint(), req)
	if err != nil {
		return "", false, err
	}
	var own, theirs meshnet.Revocations
	if signed := ca.VerifyStatement(revokedKind, a.GetRevocations().GetStatement(), &theirs) == nil; !signed {
		return list, a.GetNotMember(), nil
	}
	if err := meshnet.ReadStatement(revokedKind, list, &own); err != nil {
		return "", false, err
	}
	own.Number = max(own.Number, theirs.Number+1)
	merge(&own.Nodes, theirs.Nodes)
	merge(&own.Tokens, theirs.Tokens)
	merge(&own.Issuers, theirs.Issuers)
	merged, err = ca.SignStatement(revokedKind, own)
	return merged, a.GetNotMember(), err
}

func merge[K comparable](into *map[K]int64, from map[K]int64) {
	for key, at := range from {
		add(into, key, time.Unix(max(at, (*into)[key]), 0))
	}
}

// listRequest returns the request that offers a list of revocations, which may be empty, and asks for a newer one.
func listRequest(text string) *admissionpb.Request {
	return &admissionpb.Request{Version: wireVersion, Body: &admissionpb.Request_Revocations{Revocations: &admissionpb.Revocations{Statement: text}}}
}

// revoked is a list of revocations with its signed text.
type revoked struct {
	text string
	list *meshnet.Revocations // nil if nothing was ever revoked
}

func (r revoked) number() uint64 {
	if r.list == nil {
		return 0
	}
	return r.list.Number
}

// parseRevoked verifies a list against the CAs that id trusts.
func parseRevoked(id *meshnet.Identity, text string) (revoked, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return revoked{}, nil
	}
	r := revoked{text: text, list: &meshnet.Revocations{}}
	if err := id.VerifyStatement(revokedKind, text, r.list); err != nil {
		return revoked{}, fmt.Errorf("list of revocations: %w", err)
	}
	return r, nil
}

// readRevoked reads the stored list. The file does not exist until something is revoked.
func (c *Config) readRevoked(id *meshnet.Identity) (revoked, error) {
	b, err := userinput.ReadFile(c.RevokedFile)
	if errors.Is(err, fs.ErrNotExist) {
		return revoked{}, nil
	} else if err != nil {
		return revoked{}, err
	}
	r, err := parseRevoked(id, string(b))
	if err != nil {
		return r, fmt.Errorf("%s: %w", c.RevokedFile, err)
	}
	return r, nil
}

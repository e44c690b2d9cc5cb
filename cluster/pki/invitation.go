package pki

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
)

// Invitation makes a join token all that a new machine needs. It admits to any region, and the answer has the secrets of the mesh.
type Invitation struct {
	Domain string   `json:"domain"`
	Seeds  []string `json:"seeds"`
	Edge   bool     `json:"edge,omitempty"` // the machine gets no issuer
}

// Mint creates the token.
func (i *Invitation) Mint(ca *meshnet.CA, uses int, ttl time.Duration) (string, error) {
	return mint(ca, ca.Fingerprint(), Token{Invitation: i, Uses: uses}, ttl)
}

// MintByIssuer creates the token without the key of the mesh CA. Only members that have this very issuer accept it, so
// that a replaced issuer is no way to its successor.
func (i *Invitation) MintByIssuer(issuer *meshnet.Issuer, uses int, ttl time.Duration) (string, error) {
	return mint(issuer, issuer.Root(), Token{Invitation: i, Uses: uses}, ttl)
}

// invitedByIssuer reports whether a token is an invitation of this node's issuer, which is not revoked.
func (cm *CertManager) invitedByIssuer(text string) bool {
	var token Token
	issuer := cm.ownIssuer()
	if issuer == nil || issuer.VerifyStatement(tokenKind, text, &token) != nil {
		return false
	}
	if r := cm.list().list; r != nil {
		if _, void := r.Issuers[issuer.Fingerprint().String()]; void {
			return false
		}
	}
	return token.Invitation != nil
}

// Invited is a machine that has an invitation.
type Invited struct {
	Token
	text string
	ca   meshnet.Fingerprint
}

// wholeToken ends with a signature of 64 bytes: that of an issuer, or of a CA that can have issuers.
var wholeToken = regexp.MustCompile(tokenKind + `\.[\w-]+\.[\w-]{86}`)

// ParseInvitation finds the token in a pasted text, which may have line breaks and the rest of a command. Its errors do not quote the text.
func ParseInvitation(pasted string) (*Invited, error) {
	text := wholeToken.FindString(strings.Join(strings.Fields(pasted), ""))
	token, err := ParseToken(text)
	switch {
	case err != nil:
		return nil, errors.New("the join line is cut short or damaged: copy all of it, or create a new one with 'meridian invite'")
	case token.Invitation == nil || len(token.Invitation.Seeds) == 0:
		return nil, errors.New("this is a token for mesh.join_token_file: create a join line with 'meridian invite'")
	case time.Now().After(token.Expiry()):
		return nil, fmt.Errorf("the join line expired on %s UTC, and this machine's clock says %s: create a new one with 'meridian invite'",
			token.Expiry().Format(time.DateTime), time.Now().UTC().Format(time.DateTime))
	}
	ca, err := meshnet.ParseFingerprint(token.CA)
	return &Invited{token, text, ca}, err
}

// Visit returns the member behind the first seed that answers. It does not use up the token.
func (i *Invited) Visit(ctx context.Context) (Member, error) {
	const timeout = 8 * time.Second
	var errs []error
	for _, seed := range i.Invitation.Seeds {
		own, cancel := context.WithTimeout(ctx, timeout)
		m, err := visitSeed(own, seed, i.ca)
		cancel()
		if err == nil {
			return m, nil
		}
		if len(errs) == 0 || errs[0].Error() != err.Error() { // A name may stand for the first address.
			errs = append(errs, err)
		}
	}
	return Member{}, errors.Join(errs...)
}

// Credentials are the files of a new node. The first four are PEM.
type Credentials struct {
	Key, Cert, CAs []byte
	Issuer         []byte // nil for an edge
	SharedKey      string
	SharedConfig   []byte // encrypted
}

// Enroll spends one use of the token at a member. It writes no file.
func (i *Invited) Enroll(ctx context.Context, at Member, node mesh.NodeID, region mesh.Region) (*Credentials, error) {
	key, err := meshnet.NewKey()
	if err != nil {
		return nil, err
	}
	csr, err := meshnet.NewRequest(key)
	if err != nil {
		return nil, err
	}
	a, err := exchangeWith(ctx, at.Addr, i.ca, joinRequest(i.text, node, region, csr))
	if err != nil {
		return nil, err
	}
	if a.GetCode() == admissionpb.Code_CODE_FOREIGN_TOKEN {
		return nil, fmt.Errorf("node %s does not accept the join line's signature: upgrade that node if it runs an "+
			"earlier release, or create a new line with 'meridian invite' if the intermediate CA was replaced", at.Node)
	}
	if err := refusal(a); err != nil {
		return nil, errors.New(invitedWords.Replace(err.Error()))
	}
	return &Credentials{key, a.GetChain(), a.GetCas(), a.GetIssuer(), a.GetSharedKey(), a.GetSharedConfig()}, nil
}

var invitedWords = strings.NewReplacer("meridian ca token", "meridian invite", "join token", "join line", "node.id", "--name")

// equip adds to a granted answer what an invited machine gets besides its certificate.
func (cm *CertManager) equip(a *admissionpb.Answer, i *Invitation) *admissionpb.Answer {
	if i == nil || a.GetCode() != admissionpb.Code_CODE_OK {
		return a
	}
	if cm.deps.Shared != nil {
		a.SharedKey, a.SharedConfig = cm.deps.Shared()
	}
	if a.SharedKey == "" { // With this code, the next member is asked.
		return refuse(admissionpb.Code_CODE_NO_ISSUER, "%s has no mesh.shared_key_file", cm.cfg.Node)
	}
	if !i.Edge {
		var err error
		if a.Issuer, err = cm.ownIssuer().PEM(); err != nil {
			return refuse(admissionpb.Code_CODE_NO_ISSUER, "%v", err)
		}
	}
	return a
}

package pki

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
)

// serviceName is the service of the cluster between members: one Request, one Answer.
const serviceName = "admission"

const (
	memberTimeout     = 15 * time.Second // less than exchangeTimeout, so that the requesting machine still gets an error
	maxMemberRequests = 64               // of one member at a time, which may pass on the joins of many machines
	spendTimeout      = 8 * time.Second
	maxNameShown      = 64 // bytes of an unauthenticated node's name that are logged
)

// requester identifies the requester: a member by its certificate, or another machine by its address.
type requester struct {
	member mesh.NodeID // empty for a machine without a certificate
	region mesh.Region // of the member's certificate; may be empty
	from   netip.AddrPort
}

// answerJoining serves a node that has no certificate. Package meshnet limits the number, rate and duration of such requests.
func (cm *CertManager) answerJoining(ctx context.Context, from netip.AddrPort, s net.Conn) {
	cm.answer(ctx, requester{from: from}, s)
}

// answerMember serves a member.
func (cm *CertManager) answerMember(ctx context.Context, peer mesh.NodeID, req *admissionpb.Request) (*admissionpb.Answer, error) {
	w := requester{member: peer, region: cluster.PeerRegion(ctx)}
	if cm.malformed(w, req, nil) {
		return nil, cluster.ErrInvalid
	}
	return cm.decide(ctx, w, req), nil
}

// answer serves the one request on a stream.
func (cm *CertManager) answer(ctx context.Context, w requester, s io.ReadWriter) {
	req := &admissionpb.Request{}
	if cm.malformed(w, req, meshnet.ReadMessage(s, maxRequestBytes, req)) {
		return
	}
	if err := meshnet.WriteMessage(s, cm.decide(ctx, w, req)); err != nil {
		cm.log.Debug("admission answer not sent", "addr", w.from, "err", err)
	}
}

// malformed reports and counts a request that could not be read, or has no version.
func (cm *CertManager) malformed(w requester, req *admissionpb.Request, err error) bool {
	if err == nil && req.GetVersion() != 0 {
		return false
	}
	cm.metrics.count(kindOther, admissionpb.Code_CODE_INVALID)
	cm.log.Debug("malformed admission request", "node", w.member, "addr", w.from, "err", err)
	return true
}

// decide returns the answer to a request, and records it.
func (cm *CertManager) decide(ctx context.Context, w requester, req *admissionpb.Request) *admissionpb.Answer {
	kind, a := cm.respond(ctx, w, req)
	a.Version, a.NowUnix = wireVersion, time.Now().Unix()
	if w.from.IsValid() {
		a.Observed = w.from.Addr().Unmap().String()
	}
	cm.metrics.count(kind, a.GetCode())
	cm.auditAnswer(w, kind, req, a)
	if kind != kindRevocations {
		about := string(w.member)
		if join := req.GetJoin(); join != nil {
			about = join.GetNode()
		}
		cm.log.Info("certificate requested", "kind", kind, "node", about[:min(len(about), maxNameShown)], "via", w.member, "addr", w.from,
			"result", result(a.GetCode()), "detail", a.GetDetail())
	}
	return a
}

func (cm *CertManager) respond(ctx context.Context, w requester, req *admissionpb.Request) (kind string, a *admissionpb.Answer) {
	switch body := req.GetBody().(type) {
	case *admissionpb.Request_Join:
		return kindJoin, cm.admit(ctx, w, req, body.Join)
	case *admissionpb.Request_Renew:
		if w.member != "" {
			return kindRenew, cm.certify(w.member, w.region, body.Renew.GetCsr())
		}
	case *admissionpb.Request_Revocations:
		a = cm.compareList(w, body.Revocations.GetStatement(), req.GetVersion())
		a.NotMember = req.GetAbout() != "" && !cm.knows(mesh.NodeID(req.GetAbout()))
		return kindRevocations, a
	}
	return kindOther, refuse(admissionpb.Code_CODE_INVALID, "this release does not answer such requests here")
}

// knows reports whether a node is a member, live or not.
func (cm *CertManager) knows(id mesh.NodeID) bool {
	return cm.deps.Remembers != nil && cm.deps.Remembers(id) || slices.ContainsFunc(cm.deps.Members(), func(m mesh.NodeInfo) bool { return m.ID == id })
}

func refuse(code admissionpb.Code, format string, args ...any) *admissionpb.Answer {
	return &admissionpb.Answer{Code: code, Detail: fmt.Sprintf(format, args...)}
}

// admit answers a node that presents a join token. Without an issuer of its own, this node forwards the request to a member that
// has one; that member does not forward it again.
func (cm *CertManager) admit(ctx context.Context, w requester, req *admissionpb.Request, join *admissionpb.JoinRequest) *admissionpb.Answer {
	issuer := cm.ownIssuer()
	token, refused := cm.check(join)
	// Only a member with the issuer can verify that one's invitations.
	undecided := issuer == nil && token.Invitation != nil && refused.GetCode() == admissionpb.Code_CODE_FOREIGN_TOKEN
	if refused != nil && !undecided {
		return refused
	}
	if issuer == nil {
		if w.member != "" {
			return refuse(admissionpb.Code_CODE_NO_ISSUER, "%s has no issuer", cm.cfg.Node)
		}
		a, err := cm.askIssuer(ctx, req)
		if err != nil {
			return refuse(admissionpb.Code_CODE_NO_ISSUER, "%v", err)
		}
		return a
	}
	key, err := meshnet.KeyOfRequest(join.GetCsr())
	if err != nil {
		return refuse(admissionpb.Code_CODE_INVALID, "%v", err)
	}
	spending, cancel := context.WithTimeout(ctx, spendTimeout)
	defer cancel()
	err = cm.deps.Spend(spending, Use{Token: token.counted(time.Now()), Spender: join.GetNode() + " " + key.String()})
	switch {
	case errors.Is(err, ErrSpent):
		return refuse(admissionpb.Code_CODE_TOKEN_SPENT, "token %s allows %d", token.ID, token.Uses)
	case err != nil:
		return refuse(admissionpb.Code_CODE_UNAVAILABLE, "counting the token's use needs a quorum: start the voters that are away, or if this node "+
			"is one of them, give it a certificate from 'meridian ca issue' (%s)", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	if _, refused := cm.check(join); refused != nil { // A revocation may have come meanwhile.
		return refused
	}
	return cm.equip(cm.certify(mesh.NodeID(join.GetNode()), mesh.Region(join.GetRegion()), join.GetCsr()), token.Invitation)
}

// check validates a token in every respect except its number of uses.
func (cm *CertManager) check(join *admissionpb.JoinRequest) (Token, *admissionpb.Answer) {
	text := strings.TrimSpace(join.GetToken())
	token, err := ParseToken(text)
	if err != nil {
		return token, refuse(admissionpb.Code_CODE_INVALID, "%v", err)
	}
	if _, err := mesh.ParseNodeID(join.GetNode()); err != nil {
		return token, refuse(admissionpb.Code_CODE_INVALID, "%v", err)
	}
	if err := verifyToken(cm.deps.Net.Identity(), text); err != nil && !cm.invitedByIssuer(text) {
		return token, refuse(admissionpb.Code_CODE_FOREIGN_TOKEN, "%v", err)
	}
	if now := time.Now(); now.After(token.Expiry()) {
		return token, refuse(admissionpb.Code_CODE_TOKEN_EXPIRED, "on %s, and it is %s now",
			token.Expiry().Format(time.DateTime), now.UTC().Format(time.DateTime))
	}
	if !token.Admits(mesh.Region(join.GetRegion())) {
		return token, refuse(admissionpb.Code_CODE_WRONG_REGION, "%s, not %.40q", token.Region, join.GetRegion())
	}
	if r := cm.list().list; r != nil {
		if _, void := r.Tokens[token.ID]; void {
			return token, refuse(admissionpb.Code_CODE_REVOKED, "token %s", token.ID)
		}
		if until, out := r.Nodes[mesh.NodeID(join.GetNode())]; out && token.Made <= until {
			return token, refuse(admissionpb.Code_CODE_REVOKED, "node %s, on %s, and the token is older",
				join.GetNode(), time.Unix(until, 0).UTC().Format(time.DateTime))
		}
	}
	for _, m := range cm.deps.Members() {
		if string(m.ID) == join.GetNode() {
			return token, refuse(admissionpb.Code_CODE_NODE_ALIVE, "%s in %s, at %s", m.ID, m.Region, m.MeshAddr)
		}
	}
	return token, nil
}

// certify signs a certificate with this node's own issuer.
func (cm *CertManager) certify(node mesh.NodeID, region mesh.Region, csr []byte) *admissionpb.Answer {
	issuer := cm.ownIssuer()
	if issuer == nil {
		return refuse(admissionpb.Code_CODE_NO_ISSUER, "%s has no issuer", cm.cfg.Node)
	}
	chain, err := issuer.Sign(node, region, csr, cm.cfg.Lifetime)
	switch {
	case errors.Is(err, meshnet.ErrExpiredCertificate):
		return refuse(admissionpb.Code_CODE_NO_ISSUER, "the issuer of %s has expired: create a new one with 'meridian ca issuer'", cm.cfg.Node)
	case err != nil:
		return refuse(admissionpb.Code_CODE_INVALID, "%v", err)
	}
	return &admissionpb.Answer{Code: admissionpb.Code_CODE_OK, Chain: chain, Cas: cm.deps.Net.Identity().CAs()}
}

// compareList takes a list of revocations, and returns those that its sender may lack. The lists are not secret:
// revoked nodes may read them.
func (cm *CertManager) compareList(w requester, text string, version uint32) *admissionpb.Answer {
	r, err := parseRevoked(cm.deps.Net.Identity(), text)
	if err != nil {
		return refuse(admissionpb.Code_CODE_INVALID, "%v", err)
	}
	if err := cm.applyRevocations(w, r); err != nil {
		return refuse(admissionpb.Code_CODE_UNAVAILABLE, "%v", err)
	}
	a := &admissionpb.Answer{Code: admissionpb.Code_CODE_OK}
	if news := cm.list().newsFor(r, version); news != "" {
		a.Revocations = &admissionpb.Revocations{Statement: news}
	}
	return a
}

// askIssuer asks the members that have an issuer, in random order, until one answers.
func (cm *CertManager) askIssuer(ctx context.Context, req *admissionpb.Request) (*admissionpb.Answer, error) {
	err := errors.New("no member of the mesh has an issuer")
	members := cm.deps.Members()
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	for _, m := range members {
		if !m.Issuer || m.ID == cm.cfg.Node {
			continue
		}
		a, askErr := cm.ask(ctx, m.ID, req)
		if askErr == nil && a.GetCode() != admissionpb.Code_CODE_NO_ISSUER {
			return a, nil
		}
		if err = askErr; err == nil {
			err = errors.New(a.GetDetail())
		}
	}
	return nil, err
}

// ask sends one request to a member.
func (cm *CertManager) ask(ctx context.Context, peer mesh.NodeID, req *admissionpb.Request) (*admissionpb.Answer, error) {
	req.Version = wireVersion
	return cm.member.Call(ctx, peer, req)
}

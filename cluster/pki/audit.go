package pki

import (
	"cmp"
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
)

// actorFiles stands for everybody who can change this node's files.
const actorFiles = "files"

func (cm *CertManager) audit(e audit.Entry) {
	if cm.deps.Audit != nil {
		cm.deps.Audit(e)
	}
}

// auditAnswer records admissions, rejections and renewals.
func (cm *CertManager) auditAnswer(w requester, kind string, req *admissionpb.Request, a *admissionpb.Answer) {
	e := audit.Entry{Outcome: audit.OK}
	if code := a.GetCode(); code != admissionpb.Code_CODE_OK {
		e.Outcome = result(code)
	}
	if w.from.IsValid() {
		e.Address = w.from.Addr().Unmap().String()
	}
	switch kind {
	case kindJoin:
		join := req.GetJoin()
		e.Action, e.Object = audit.NodeAdmit, "node/"+join.GetNode()
		switch a.GetCode() {
		case admissionpb.Code_CODE_INVALID, admissionpb.Code_CODE_FOREIGN_TOKEN: // the token's contents cannot be trusted
		default:
			if token, err := ParseToken(join.GetToken()); err == nil {
				e.Actor = "token:" + token.ID
			}
		}
		if w.member != "" {
			e.Change = "via=" + string(w.member)
		}
	case kindRenew:
		e.Actor, e.Action, e.Object = "node:"+string(w.member), audit.CertificateRenew, "node/"+string(w.member)
	default:
		return
	}
	cm.audit(e)
}

// auditIdentity records changes of the node's identity and who made them.
func (cm *CertManager) auditIdentity(actor string, before, now identityFiles, id *meshnet.Identity) {
	e := audit.Entry{Actor: actor, Object: "node/" + string(cm.cfg.Node), Outcome: audit.OK}
	if now.cert != before.cert || now.key != before.key {
		e.Action, e.Change = audit.CertificateChange, "expires="+id.NotAfter().UTC().Format("2006-01-02T15:04:05Z")
		cm.audit(e)
	}
	if now.ca != before.ca {
		e.Action, e.Change = audit.CAChange, ""
		cm.audit(e)
	}
}

// auditRevoked records new revocations and who forwarded them.
func (cm *CertManager) auditRevoked(before, now *meshnet.Revocations, w requester) {
	if before == nil {
		before = &meshnet.Revocations{}
	}
	e := audit.Entry{Actor: "ca", Outcome: audit.OK}
	if w.from.IsValid() {
		e.Address = w.from.Addr().Unmap().String()
	}
	if w.member != "" {
		e.Change = "via=" + string(w.member)
	}
	add := func(action, object string) {
		e.Action, e.Object = action, object
		cm.audit(e)
	}
	for _, id := range newer(before.Nodes, now.Nodes) {
		add(audit.NodeRevoke, "node/"+string(id))
	}
	for _, id := range newer(before.Tokens, now.Tokens) {
		add(audit.TokenRevoke, "token/"+id)
	}
	for _, id := range newer(before.Issuers, now.Issuers) {
		add(audit.IssuerRevoke, "issuer/"+id)
	}
}

// newer returns the keys that are new in now or have a later time, sorted.
func newer[K cmp.Ordered](before, now map[K]int64) []K {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(now)), func(k K) bool { return now[k] <= before[k] })
}

// auditIssuer records that this node's issuer was replaced or removed.
func (cm *CertManager) auditIssuer(before, now *meshnet.Issuer) {
	name := func(i *meshnet.Issuer) string {
		if i == nil {
			return ""
		}
		return i.Fingerprint().String()
	}
	if name(before) != name(now) {
		cm.audit(audit.Entry{Actor: actorFiles, Action: audit.IssuerChange, Object: "issuer/" + name(now), Outcome: audit.OK})
	}
}

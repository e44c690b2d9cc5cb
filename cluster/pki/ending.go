package pki

import (
	"fmt"
	"time"
)

const (
	warnBefore   = 30 * 24 * time.Hour // how long before the end of a certificate that is not renewed; less for short lifetimes
	urgentBefore = 7 * 24 * time.Hour
)

// Warning describes a problem with the node's certificates that an operator must solve before they expire.
type Warning struct {
	Text   string
	Urgent bool // a tenth of the lifetime is left, or at most a week
}

// Warnings lists the node's certificates that expire soon without a replacement, and what to do.
func (cm *CertManager) Warnings(now time.Time) (list []Warning) {
	id := cm.deps.Net.Identity()
	if why := cm.renewalError.Load(); why != nil {
		if w, ends := ending("this node's mesh certificate", "the other nodes then reject this node", id.NotBefore(), id.NotAfter(), now); ends {
			w.Text += ": it cannot be renewed: " + *why
			list = append(list, w)
		}
	}
	if issuer := cm.ownIssuer(); issuer != nil {
		if w, ends := ending("the certificate in mesh.issuer", "no node can then renew its certificate", issuer.NotBefore(), issuer.NotAfter(), now); ends {
			w.Text += ": create a new one with 'meridian ca issuer'"
			list = append(list, w)
		}
	}
	from, until := id.LifeOfFirstCA()
	if w, ends := ending("the first mesh CA in mesh.ca", "so do all certificates of the mesh", from, until, now); ends {
		w.Text += ": change to a new one (docs/runbook/rotate-ca.md)"
		list = append(list, w)
	}
	return list
}

// ending returns a warning if the end is near in relation to the lifetime.
func ending(what, then string, from, until, now time.Time) (w Warning, ends bool) {
	life, left := until.Sub(from), until.Sub(now)
	if left > min(life/3, warnBefore) {
		return w, false
	}
	w.Urgent = left <= min(life/10, urgentBefore)
	if left <= 0 {
		w.Text = fmt.Sprintf("%s ended on %s", what, until.UTC().Format(time.DateTime))
	} else {
		w.Text = fmt.Sprintf("%s ends in %s, on %s UTC, and %s", what, days(left), until.UTC().Format(time.DateTime), then)
	}
	return w, true
}

// days formats a duration in words, rounded down.
func days(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%d days", d/(24*time.Hour))
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours", d/time.Hour)
	}
	return fmt.Sprintf("%d minutes", d/time.Minute)
}

// setRenewalResult records the result of an attempt to renew the certificate.
func (cm *CertManager) setRenewalResult(err error) {
	if err == nil {
		cm.renewalError.Store(nil)
		return
	}
	why := err.Error()
	cm.renewalError.Store(&why)
}

package pki

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// This file has what a node knows to be revoked. Only the CA can merge two lists, so a node keeps every list that
// revokes something which the later ones lack.

// signedList is a verified list of revocations.
type signedList struct {
	meshnet.Revocations
	text string
}

// revoked is the union of some lists. It is immutable.
type revoked struct {
	signed []signedList         // the latest first
	list   *meshnet.Revocations // all their entries; nil if nothing was ever revoked
}

// parseRevoked verifies lists, one on each line, against the CAs that id trusts. With an error it returns the others.
func parseRevoked(id *meshnet.Identity, lines string) (_ revoked, err error) {
	var valid revoked
	for text := range strings.FieldsSeq(lines) {
		l := signedList{text: text}
		if problem := id.VerifyStatement(revokedKind, text, &l.Revocations); problem != nil {
			err = fmt.Errorf("list of revocations: %w", problem)
		} else {
			valid.signed = append(valid.signed, l)
		}
	}
	return revoked{}.with(valid), err
}

// with returns the union of r and other.
func (r revoked) with(other revoked) (union revoked) {
	all := slices.Concat(r.signed, other.signed)
	slices.SortFunc(all, func(a, b signedList) int {
		return cmp.Or(cmp.Compare(b.Number, a.Number), cmp.Compare(a.text, b.text))
	})
	for i, l := range all {
		if i == 0 {
			union.list = &meshnet.Revocations{Number: l.Number}
		}
		if mergeEntries(union.list, &l.Revocations) || i == 0 {
			union.signed = append(union.signed, l)
		}
	}
	return union
}

func (r revoked) number() uint64 {
	if r.list == nil {
		return 0
	}
	return r.list.Number
}

// latest returns the text of the latest list, or "".
func (r revoked) latest() string {
	if len(r.signed) == 0 {
		return ""
	}
	return r.signed[0].text
}

// lines returns all lists as parseRevoked reads them.
func (r revoked) lines() string {
	var all strings.Builder
	for _, l := range r.signed {
		all.WriteString(l.text + "\n")
	}
	return all.String()
}

// newsFor returns the lists that a node may lack which has sent theirs with a version of the protocol, one on each
// line. If an answer has no room for all, it has the latest and a random choice of the others.
func (r revoked) newsFor(theirs revoked, version uint32) string {
	var lines string
	if r.number() > theirs.number() {
		lines = r.latest()
	}
	if version < severalListsVersion {
		return lines
	}
	for _, i := range rand.Perm(len(r.signed)) {
		text := r.signed[i].text
		if text != theirs.latest() && !strings.HasPrefix(lines, text) && len(lines)+len(text) < maxAnswerBytes-1<<10 {
			lines += "\n" + text
		}
	}
	return lines
}

// keptFile has all lists of the node, because an operator may replace RevokedFile at any time.
func (c *Config) keptFile() string { return c.RevokedFile + ".kept" }

// readRevoked reads the stored lists. With an error it returns the valid ones. The files do not exist until something
// is revoked.
func (c *Config) readRevoked(id *meshnet.Identity) (revoked, error) {
	kept, _ := userinput.ReadFile(c.keptFile()) // Other nodes have what cannot be read.
	all, _ := parseRevoked(id, string(kept))    // Some may be of a former CA.
	text, err := userinput.ReadFile(c.RevokedFile)
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	} else if err != nil {
		return all, err
	}
	latest, err := parseRevoked(id, string(text))
	if err != nil {
		err = fmt.Errorf("%s: %w", c.RevokedFile, err)
	}
	return all.with(latest), err
}

func (c *Config) saveRevoked(r revoked) error {
	return errors.Join(
		disk.Replace(c.keptFile(), []byte(r.lines()), 0o644),
		disk.Replace(c.RevokedFile, []byte(r.latest()+"\n"), 0o644),
	)
}

package localroom

import (
	"cmp"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file keeps refused joins as sessions, so that a search for a person finds them. A flood of them fills no disk.

// refusalLimits bounds the refusals that this node keeps.
type refusalLimits struct {
	ofPerson  *ratelimit.Keyed[sessionName] // An SDK tries several times.
	ofProject *ratelimit.Keyed[mesh.Project]
}

func newRefusalLimits() refusalLimits {
	const maxKeys = 4096
	return refusalLimits{
		ofPerson:  ratelimit.NewKeyed[sessionName](ratelimit.Per(1, 10*time.Second), maxKeys),
		ofProject: ratelimit.NewKeyed[mesh.Project](ratelimit.Per(60, time.Minute), maxKeys),
	}
}

// NoteRefusal writes the timeline of a join that was refused with a text. It does not block.
func (g *Registry) NoteRefusal(req *signal.JoinRequest, pin mesh.Pin, text string) {
	now := time.Now()
	if g.deps.Timeline == nil || !g.refusals.ofPerson.Allow(sessionName{Room: req.Room, Identity: req.Identity}, 1, now) ||
		!g.refusals.ofProject.Allow(req.Room.Project(), 1, now) {
		return
	}
	who := describe(req, &mesh.Participant{
		ID: mesh.ParticipantID(mesh.NewID("PA_")), Identity: req.Identity, Name: req.Claims.Name, Kind: cmp.Or(req.Claims.Kind, "standard"),
	})
	g.deps.Timeline(session.Leg{Who: who, Node: g.cfg.Node, Region: g.cfg.Region, Began: now, Pin: pin}).Refuse(now, text)
}

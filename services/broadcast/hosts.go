package broadcast

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file has the requests of hosts, who are known to have the right to the room.

// recordProtocol is the mesh.Protocol from which nodes know Link.Record.
const recordProtocol = 3

// Create makes a link to the room of a token. The room need not be open.
func (s *Service) Create(ctx context.Context, by *token.Claims, t Terms) (*Status, error) {
	room := by.Room()
	l, err := t.link(room, rand.Text(), time.Now())
	if err != nil {
		return nil, err
	}
	l.Maker = makerOf(by)
	for _, m := range s.deps.Cluster.Members() {
		if l.Record && m.Protocol < recordProtocol {
			text := "node " + string(m.ID) + " has a release whose links cannot record"
			return nil, httpapi.Coded(http.StatusConflict, "not_upgraded", text, "upgrade all nodes, or start a recording yourself")
		}
	}
	if s.deps.Rooms.HasKeys(ctx, room) {
		if !l.EndEncryption {
			return nil, errKeyed
		}
	} else if people, _ := s.deps.Rooms.Participants(ctx, room); survey(l, people).encrypted { // The station checks again.
		return nil, errEncrypted
	}
	status, err := s.write(ctx, query{ID: l.ID, Room: room, Add: l})
	if errors.Is(err, errNoLink) {
		return nil, errManyLinks
	}
	return status, err
}

// List returns the working links of a room, newest first.
func (s *Service) List(ctx context.Context, room mesh.RoomName) ([]*Status, error) {
	if s.store.absent() {
		return nil, nil
	}
	links, err := s.store.do(ctx, query{Room: room})
	if err != nil {
		return nil, s.databaseProblem(err)
	}
	all := make([]*Status, len(links))
	var wg sync.WaitGroup
	for i, l := range links {
		wg.Go(func() { all[i] = s.status(ctx, s.remember(l)) })
	}
	wg.Wait()
	return all, nil
}

// Change changes a link. A lower number of viewers moves the latest ones to HLS.
func (s *Service) Change(ctx context.Context, room mesh.RoomName, id string, c Change) (*Status, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	status, err := s.write(ctx, query{ID: id, Room: room, Change: &c})
	if err == nil && status.State == Ended {
		return nil, errEnded
	}
	return status, err
}

// Withdraw ends a link and its viewing. It may be repeated.
func (s *Service) Withdraw(ctx context.Context, room mesh.RoomName, id string) error {
	_, err := s.write(ctx, query{ID: id, Room: room, Withdraw: true})
	return err
}

// write executes a change, and tells the link's home. One that does not hear of it reads it within linkInterval.
func (s *Service) write(ctx context.Context, q query) (*Status, error) {
	if !isID(q.ID) {
		return nil, errNoLink
	}
	links, err := s.store.do(ctx, q)
	if err != nil {
		return nil, s.databaseProblem(err)
	}
	if len(links) == 0 || links[0].Room != q.Room {
		return nil, errNoLink
	}
	e := s.remember(links[0])
	_, _ = s.ask(ctx, e, question{})
	return s.status(ctx, e), nil
}

// databaseProblem keeps the database's own words, which may name its address, from clients.
func (s *Service) databaseProblem(err error) error {
	if errors.Is(err, db.ErrUnconfirmed) {
		return unavailable(err.Error())
	}
	s.log.Warn("links to watch not available", "err", err)
	return unavailable("the database with the links does not answer")
}

package directory

import (
	"context"
	"slices"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// RoomFigures is a room with the numbers of its participants. Hidden participants do not count, and helpers only count as publishers.
type RoomFigures struct {
	Room         mesh.Room
	Participants uint32
	Publishers   uint32
	Unanswered   bool // The owner has not answered, and may know more.
}

const maxUnknown = 16 // So many rooms of one call are sought on other nodes; see callOpener.

// Figures returns the open rooms among the named ones, in the order of names, with the figures of their owners. Each owner gets one
// request. If it does not answer, the figures are those known to this node. A room that its owner has ended is not open any more, although the
// ownership table may still contain it.
func (d *Directory) Figures(ctx context.Context, names []mesh.RoomName) []RoomFigures {
	ctx, cancel := context.WithTimeout(ctx, d.cfg.CallTimeout)
	defer cancel()
	out := make([]RoomFigures, 0, len(names))
	index := make(map[mesh.RoomName]int, len(names))
	ask := make(map[mesh.NodeID][]mesh.RoomName)
	var unknown []mesh.RoomName // another node may have opened them a moment ago
	for _, name := range names {
		o, owned := d.deps.Owners.Lookup(name)
		r := d.find(name)
		f, sure := r.figures()
		switch _, twice := index[name]; {
		case twice || r != nil && r.over():
			continue
		case !owned && r == nil:
			unknown = append(unknown, name)
		case owned && r == nil:
			f.Room = withEntry(mesh.Room{Name: name}, o)
		}
		if f.Unanswered = owned && !sure && o.Node != d.self; f.Unanswered && d.cluster.Alive(o.Node) {
			ask[o.Node] = append(ask[o.Node], name)
		}
		index[name] = len(out)
		out = append(out, f)
	}
	var (
		wg sync.WaitGroup
		mu sync.Mutex // guards out
	)
	ended := make(map[mesh.RoomName]bool)
	take := func(asked []mesh.RoomName, answers []RoomFigures, complete bool) {
		mu.Lock()
		defer mu.Unlock()
		for _, name := range asked {
			ended[name] = complete
		}
		for _, f := range answers {
			if i, asked := index[f.Room.Name]; asked {
				out[i] = f
				delete(ended, f.Room.Name)
			}
		}
	}
	for owner, all := range ask {
		for rooms := range slices.Chunk(all, wire.MaxBatch) {
			wg.Go(func() {
				answers, complete := d.figuresFrom(ctx, owner, rooms)
				take(rooms, answers, complete)
			})
		}
	}
	for _, name := range unknown[:min(len(unknown), maxUnknown)] {
		wg.Go(func() {
			if a, err := d.call(ctx, name, &pb.Request{Ask: &pb.Request_List{List: &pb.List{}}}); err == nil {
				f := RoomFigures{Room: a.room}
				f.count(a.participants)
				take(nil, []RoomFigures{f}, false)
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(out, func(f RoomFigures) bool { return f.Room.Name == "" || ended[f.Room.Name] })
}

// figuresFrom requests the figures of rooms from their owner. complete is true if the rooms without figures are not open.
func (d *Directory) figuresFrom(ctx context.Context, owner mesh.NodeID, rooms []mesh.RoomName) (out []RoomFigures, complete bool) {
	req := &pb.Request{Ask: &pb.Request_Rooms{Rooms: &pb.Rooms{Names: wire.Convert[string](rooms)}}}
	a, err := d.callPeer(ctx, owner, rooms[0], req, d.cfg.CallTimeout)
	return a.rooms, err == nil && a.status == pb.Status_STATUS_OK
}

// answerRooms returns the figures of rooms that this node owns, without those that have ended.
func (d *Directory) answerRooms(names []string) answer {
	a := answer{status: pb.Status_STATUS_OK}
	for _, name := range wire.Convert[mesh.RoomName](names) {
		r := d.find(name)
		f, _ := r.figures()
		if o, owned := d.deps.Owners.Lookup(name); r == nil && owned && o.Node == d.self { // not opened since this node's restart
			f.Room = withEntry(mesh.Room{Name: name}, o)
		} else if r == nil || r.over() {
			continue
		}
		a.rooms = append(a.rooms, f)
	}
	return a
}

// figures returns the figures known to this node. sure is true if the owner would return the same. r may be nil.
func (r *room) figures() (f RoomFigures, sure bool) {
	if r == nil {
		return f, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	f.Room = r.meta
	for node := range r.roster.Records {
		n := r.roster.Count(node)
		f.Participants, f.Publishers = f.Participants+uint32(n.Visible), f.Publishers+uint32(n.Publishers) // #nosec G115 -- counts
	}
	return f, !r.ended && (r.role == RoleOwner || (r.complete && r.usage.handles > 0))
}

func (f *RoomFigures) count(people []mesh.Participant) {
	for i := range people {
		f.add(&people[i])
	}
}

func (f *RoomFigures) add(p *mesh.Participant) {
	if p.Permission.Hidden {
		return
	}
	if !p.Helper() {
		f.Participants++
	}
	if p.Publisher {
		f.Publishers++
	}
}

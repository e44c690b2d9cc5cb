// Package record measures recordings on a running mesh: what they cost a node, and what is lost when the recording node is killed.
//
// The calls are those of package load. Each runs with as many publishers as subscribers, and every subscriber receives all cameras and microphones.
//
// # Entry points
//
// [Cost] and [Kill], for a [Mesh] on this machine.
//
// # Goroutines
//
// Those of package load, and one that kills the node.
package record

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Mesh is a mesh on this machine. Its lists are by node.
type Mesh struct {
	URLs, Metrics []string
	PIDs          []int
	Key, Secret   string
	Folder        string // its storage
}

// Calls is the load.
type Calls struct {
	Rooms, People int
	VideoRate     int64 // bits per second of a camera's largest encoding
	Duration      time.Duration
}

func (m *Mesh) scenario(c Calls) load.Scenario {
	sc := load.DefaultScenario()
	sc.URLs, sc.ServerPIDs, sc.Key, sc.Secret, sc.Room = m.URLs, m.PIDs, m.Key, m.Secret, mesh.NewID("record-")
	sc.Rooms, sc.Publishers, sc.Subscribers = c.Rooms, c.Rooms*c.People, c.Rooms*c.People
	sc.Media, sc.VideoRate, sc.Duration, sc.Warmup = "both", c.VideoRate, c.Duration, 8*time.Second
	return sc
}

// Usage is what a run took of its nodes.
type Usage struct {
	Cores           float64
	Packets         uint64 // forwarded a second
	Frames, Missing float64
	Bytes           float64
}

// Cost runs calls, recorded or not. The mesh should be stopped afterwards, before it composes them.
func Cost(ctx context.Context, m Mesh, c Calls, recorded bool) (u Usage, err error) {
	sc, started := m.scenario(c), false
	r, problem := load.Run(ctx, sc, func(p load.Progress) {
		if recorded && !started && p.Stage == "warming up" {
			started = true
			_, err = m.Record(ctx, sc)
		}
	})
	if err = cmp.Or(problem, err); err != nil {
		return u, err
	}
	if r.CPUCores == nil || recorded && !started {
		return u, errors.New("record: the run has no measurement")
	}
	u = Usage{Cores: *r.CPUCores, Packets: r.PacketsPerSecond}
	u.Frames, u.Missing, u.Bytes = m.metric(ctx, 0, "frames_total"), m.metric(ctx, 0, "missing_frames_total"), m.metric(ctx, 0, "bytes_total")
	if recorded && u.Frames == 0 {
		return u, errors.New("record: nothing was recorded")
	}
	return u, nil
}

// Loss is what a recording lacks after its node was killed.
type Loss struct {
	Before time.Duration // from the end of the source that ends first to the kill
	Sound  time.Duration // from the kill to the first sound of the next leg
	Video  time.Duration // and to its first picture
}

// Kill records a call on three nodes or more, and kills the recording node. The node stays away, and so does its disk.
func Kill(ctx context.Context, m Mesh, c Calls) (Loss, error) {
	c.Rooms = 1
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sc, running, ended := m.scenario(c), make(chan struct{}, 1), make(chan error, 1)
	sc.ServerPIDs, sc.Duration, sc.Warmup = nil, time.Hour, time.Second
	go func() {
		_, err := load.Run(ctx, sc, func(p load.Progress) {
			if p.Stage == "measuring" && len(running) == 0 {
				running <- struct{}{}
			}
		})
		ended <- err
	}()
	select {
	case <-running:
	case err := <-ended:
		return Loss{}, err
	}
	defer func() { cancel(); <-ended }() //nolint:errcheck // it only waits for the end
	ids, err := m.Record(ctx, sc)
	if err != nil {
		return Loss{}, err
	}
	wait.For(ctx, c.Duration+rand.N(time.Second)) // #nosec G404 -- at any phase of writes and uploads
	for i, pid := range m.PIDs {
		if m.metric(ctx, i, "open") == 0 {
			continue
		}
		node, err := os.FindProcess(pid)
		if err == nil {
			err = node.Kill()
		}
		if err != nil {
			return Loss{}, err
		}
		killed := time.Now()
		wait.For(ctx, 15*time.Second)
		return m.lossAt(ctx, ids[0], killed)
	}
	return Loss{}, errors.New("record: no node records")
}

func (m *Mesh) lossAt(ctx context.Context, id string, killed time.Time) (l Loss, err error) {
	store, err := storage.Open(storage.Config{Folder: m.Folder})
	if err != nil {
		return l, err
	}
	entries, err := store.List(ctx, id)
	entries = slices.DeleteFunc(entries, func(e storage.Entry) bool { return path.Base(e.Name) != timeline.FileName })
	if err != nil || len(entries) != 2 {
		return l, cmp.Or(err, fmt.Errorf("record: the recording has %d legs, not 2", len(entries)))
	}
	for leg, entry := range entries {
		f, err := store.Open(ctx, entry.Name)
		if err != nil {
			return l, err
		}
		events, err := timeline.Read(path.Dir(entry.Name), f)
		if err = errors.Join(err, f.Close()); err != nil || len(events) == 0 {
			return l, cmp.Or(err, errors.New("record: a timeline is empty"))
		}
		at := killed.Sub(events[0].Start)
		for _, e := range events {
			switch begins := time.Duration(e.At) * time.Millisecond; {
			case e.Type != timeline.File:
			case leg == 0:
				length, err := lengthOf(ctx, store, e.File)
				if err != nil {
					return l, err
				}
				l.Before = max(l.Before, at-begins-length)
			case e.Kind.Audio():
				l.Sound = cmp.Or(l.Sound, begins-at)
			default:
				l.Video = cmp.Or(l.Video, begins-at)
			}
		}
	}
	if l.Before == 0 || l.Sound == 0 || l.Video == 0 {
		return l, errors.New("record: a leg lacks audio or video")
	}
	return l, nil
}

func lengthOf(ctx context.Context, store *storage.Store, name string) (length time.Duration, err error) {
	f, err := store.Open(ctx, name)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }()
	r, err := track.NewReader(f)
	for err == nil {
		var frame track.Frame
		frame, err = r.Next()
		length = max(length, frame.At)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return length, err
}

// Record starts a recording of each room of a scenario, and returns their IDs.
func (m *Mesh) Record(ctx context.Context, sc load.Scenario) (ids []string, err error) {
	jwt, err := token.Mint(m.Key, m.Secret, token.Claims{Grant: token.Grant{RoomRecord: true}}, time.Minute, time.Now())
	for i := 0; i < sc.Rooms && err == nil; i++ {
		room := sc.Room
		if sc.Rooms > 1 {
			room += "-" + strconv.Itoa(i)
		}
		var info struct {
			ID string `json:"egress_id"`
		}
		server := apiclient.Client{Base: "http" + strings.TrimPrefix(strings.TrimSuffix(m.URLs[0], "/"), "ws"), Token: jwt}
		err = server.Twirp(ctx, "Egress/StartRoomCompositeEgress", fmt.Sprintf(`{"room_name":%q,"file_outputs":[{}]}`, room), &info)
		ids = append(ids, info.ID)
	}
	return ids, err
}

// metric returns a node's metric of recordings; 0 if it cannot be read.
func (m *Mesh) metric(ctx context.Context, node int, name string) float64 {
	metrics, _ := apiclient.Scrape(ctx, m.Metrics[node])
	value, _ := metrics.Sum("meridian_recording_" + name)
	return value
}

package call

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/cellular"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/apiclient"
)

// This file plays Config.Network on the access link of one person.

const (
	phone       = away + "-1"
	sampleEvery = 100 * time.Millisecond
)

var handoverAddr = netip.MustParseAddr("10.77.0.3")

// direction is the downlink or the uplink of the phone.
type direction struct {
	from, to        string
	link            testnet.Link
	queue, estimate []point
	perceived       *Perceived
}

// drive plays the network for the duration of the measurement, and returns its directions.
func (r *run) drive(ctx context.Context, c Contestant, from time.Time) (ways []*direction, err error) {
	n := r.cfg.Network
	ways = []*direction{{from: home, to: away}, {from: away, to: home}}
	for i, times := range [][]time.Duration{n.Down, n.Up} {
		w := ways[i]
		w.link = r.cfg.link()
		w.link.Trace = &testnet.Trace{Times: times, Start: from.Add(-r.cfg.Skip)}
		err = errors.Join(err, r.Net.Set(w.from, w.to, w.link))
	}
	client := &http.Client{Timeout: sampleEvery, Transport: &http.Transport{DialContext: r.Net.Host(home).DialContext}}
	defer client.CloseIdleConnections()
	server := apiclient.Client{HTTP: client, Base: fmt.Sprintf("http://%s:%d", HomeAddr, c.Home.Port)}
	for at := time.Duration(0); at < r.cfg.Duration && err == nil; at += sampleEvery {
		if left := n.Handover - r.cfg.Skip - at; n.Handover > 0 && left >= 0 && left < sampleEvery {
			err = r.Net.Readdress(away, handoverAddr)
		}
		for _, w := range ways {
			w.queue = append(w.queue, point{at, milliseconds(r.Net.Queued(w.from, w.to))})
		}
		if r.cfg.Figures != "" && c.isMeridian() && at%(5*sampleEvery) == 0 {
			ways[0].estimate = append(ways[0].estimate, point{at, estimateOf(ctx, server)})
		}
		err = errors.Join(err, r.Wait(time.Until(from.Add(at+sampleEvery)), r.browsers()...))
	}
	return ways, err
}

// estimateOf returns the kbit/s that a node believes the phone can receive, or 0.
func estimateOf(ctx context.Context, node apiclient.Client) float64 {
	var status struct {
		Room struct {
			Participants []struct {
				Identity  string
				Reception struct {
					Estimate float64 `json:"estimate_bps"`
				}
			}
		}
	}
	_ = node.Get(ctx, "/debug/rooms/"+room, &status) // The figure then shows 0.
	for _, p := range status.Room.Participants {
		if p.Identity == phone {
			return p.Reception.Estimate / 1000
		}
	}
	return 0
}

// judgeDrive adds to the views of a turn what people perceived.
func (r *run) judgeDrive(t *Turn, ways []*direction, from, to time.Time) {
	messages := map[string][]message{}
	for _, p := range r.people {
		messages[p.name] = p.browser.Messages()
	}
	for _, m := range messages[phone] {
		ways[1].estimate = append(ways[1].estimate, point{time.UnixMilli(m.At).Sub(from), float64(m.Estimate) / 1000})
	}
	for i := range t.Views {
		v := &t.Views[i]
		if messages[v.From] == nil { // a guest
			continue
		}
		v.Perceived = perceive(messages[v.From], messages[v.To], v.From, from, to)
		for _, w := range ways {
			if w.from == place(v.From) && w.to == place(v.To) {
				w.perceived, v.Perceived.Bound = v.Perceived, cellular.BoundOf(w.link, from, to)
				v.Perceived.judgeStalls(cellular.Stalls(w.link.Trace, from, to), from, to)
			}
		}
	}
}

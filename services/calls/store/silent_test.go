package store

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

// route is the way to a server that can go silent, as one does whose machine has lost power.
type route struct {
	failures atomic.Int32 // each silences the connections that are open
	blocked  atomic.Bool  // new connections get no answer either
}

func (r *route) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if r.blocked.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	conn, err := new(testdb.Distance).Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	void, _ := net.Pipe()
	opened := r.failures.Load()
	return &routedConn{Conn: conn, void: void, silent: func() bool { return r.failures.Load() != opened }}, nil
}

type routedConn struct {
	net.Conn
	void   net.Conn // is read while the server is silent; its deadlines are in virtual time
	silent func() bool
}

func (c *routedConn) Write(b []byte) (int, error) {
	if c.silent() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *routedConn) Read(b []byte) (int, error) {
	if c.silent() {
		return c.void.Read(b)
	}
	return c.Conn.Read(b)
}

func (c *routedConn) SetDeadline(t time.Time) error {
	return errors.Join(c.void.SetDeadline(t), c.Conn.SetDeadline(t))
}

func (c *routedConn) Close() error { return errors.Join(c.void.Close(), c.Conn.Close()) }

func TestServerGoesSilent(t *testing.T) {
	ring, update := Request{Users: []string{"alice"}}, Request{Update: &Update{User: "alice"}}
	journal := Request{Journal: &Journal{Calls: []*call.Record{talk(9, "alice", "bob")}}}
	all := []Request{ring, ring, update, update, journal, {Consents: "alice"}, {Statistics: t0}}
	// fails returns after how long a request has failed.
	fails := func(d db, r Request, patience time.Duration, want error) time.Duration {
		ctx, cancel := context.WithTimeout(d.t.Context(), patience)
		defer cancel()
		began := time.Now()
		_, err := d.Do(ctx, &r)
		require.ErrorIs(d.t, err, want)
		return time.Since(began)
	}
	allWorkAtOnce := func(d db) {
		began := time.Now()
		for _, r := range all {
			d.do(r)
		}
		require.Zero(d.t, time.Since(began))
	}
	for name, test := range map[string]func(db, *route){
		"a request notices it for all connections": func(d db, _ *route) {
			require.Equal(d.t, sqldb.GroupTimeout, fails(d, update, time.Minute, sqldb.ErrSilent))
			allWorkAtOnce(d)
		},
		"so does one whose caller has given up": func(d db, _ *route) {
			require.Equal(d.t, time.Second, fails(d, ring, time.Second, context.DeadlineExceeded))
			time.Sleep(sqldb.GroupTimeout)
			allWorkAtOnce(d)
		},
		"a ping notices it on an idle node": func(d db, _ *route) {
			time.Sleep(sqldb.PingAfter + sqldb.GroupTimeout + time.Second)
			allWorkAtOnce(d)
		},
		"the journal does not keep its connection": func(d db, _ *route) {
			require.Equal(d.t, time.Second, fails(d, journal, time.Second, context.DeadlineExceeded))
			d.do(journal)
		},
		"no server answers for minutes": func(d db, way *route) {
			way.blocked.Store(true)
			for range 20 {
				for _, r := range all {
					require.LessOrEqual(d.t, fails(d, r, time.Second, context.DeadlineExceeded), time.Second)
				}
			}
			way.blocked.Store(false)
			time.Sleep(sqldb.GroupTimeout)
			allWorkAtOnce(d)
		},
		"the node stops": func(d db, way *route) {
			way.blocked.Store(true)
			fails(d, update, time.Second, context.DeadlineExceeded)
			began := time.Now()
			require.NoError(d.t, d.Close())
			require.LessOrEqual(d.t, time.Since(began), sqldb.CloseTimeout)
		},
	} {
		t.Run(name, func(t *testing.T) {
			source := testdb.Postgres(t)
			testbubble.Run(t, func(t *testing.T) {
				way := new(route)
				d := open(t, func() (*Store, error) {
					return Open(t.Context(), sqldb.Config{Postgres: source, Create: true, Dial: way.dial})
				})
				allWorkAtOnce(d)
				time.Sleep(time.Second) // until no connection is busy
				way.failures.Add(1)
				test(d, way)
			})
		})
	}
}

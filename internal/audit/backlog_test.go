package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// outage is a destination that fails until it is repaired.
type outage struct {
	mu       sync.Mutex
	repaired bool
	text     bytes.Buffer
}

func (o *outage) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.repaired {
		return 0, errors.New("no space left")
	}
	return o.text.Write(b)
}

func TestLongOutageIsBoundedAndTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var disk outage
		l, _ := newLog(t, &disk)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = l.Run(ctx) }()
		require.Empty(t, l.Problem())

		l.Add(Entry{Actor: "admin", Action: RoomDelete, Object: Participant("standup", "bob")})
		const more = 40
		large := &Values{"name": {New: string(bytes.Repeat([]byte("x"), maxBacklogBytes/(more/2)))}}
		for range more {
			l.Add(Entry{Actor: "admin", Action: NodeDrain, Values: large})
		}
		_, err := l.Erase(ctx, Person{mesh.DefaultProject, "bob"})
		require.NoError(t, err)
		require.Contains(t, l.Problem(), "no space left")

		disk.mu.Lock()
		disk.repaired = true
		disk.mu.Unlock()
		time.Sleep(retryInterval)
		synctest.Wait()
		require.Empty(t, l.Problem())
		got := bytes.Split(bytes.TrimSpace(disk.text.Bytes()), []byte("\n"))
		require.Equal(t, 1+more/2+1, len(got)) //nolint:testifylint // Len prints them all
		require.Contains(t, string(got[0]), "participant/"+erased)
		require.Contains(t, string(got[len(got)-1]), fmt.Sprintf(`"lines=%d"`, more/2))
	})
}

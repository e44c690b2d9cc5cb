package trunk

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// credentials are a node's certificate, signed by the bench's temporary CA.
type credentials struct {
	CA   []byte `json:"ca"`
	Cert []byte `json:"cert"`
	Key  []byte `json:"key"`
}

func issue(ca *meshnet.CA, id mesh.NodeID) (credentials, error) {
	cert, key, err := ca.Issue(id, 24*time.Hour)
	if err != nil {
		return credentials{}, fmt.Errorf("trunk: certificate of %s: %w", id, err)
	}
	return credentials{CA: ca.CertPEM(), Cert: cert, Key: key}, nil
}

// network returns a node's meshnet on the socket w. It answers peers while its Run method runs.
func (j *job) network(w *wire, log *slog.Logger) (*meshnet.Network, error) {
	id, err := meshnet.NewIdentity(j.Credentials.CA, j.Credentials.Cert, j.Credentials.Key)
	if err != nil {
		return nil, err
	}
	return meshnet.New(meshnet.DefaultConfig(), id, w.UDPConn, log, nil)
}

// background runs a component until stop is called.
type background struct {
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

func (b *background) start(ctx context.Context, run func(context.Context) error) {
	ctx, b.cancel = context.WithCancel(ctx)
	b.wg.Go(func() { _ = run(ctx) }) // if run ends early, ready fails or the meter counts losses
}

func (b *background) stop() {
	b.cancel()
	b.wg.Wait()
}

// waitFor returns when ready reports that nothing is missing. If ctx ends before, its error says what was missing.
func waitFor(ctx context.Context, ready func() (missing string)) error {
	for {
		missing := ready()
		if missing == "" {
			return nil
		}
		if !wait.For(ctx, 5*time.Millisecond) {
			return fmt.Errorf("%w: waiting for %s", context.Cause(ctx), missing)
		}
	}
}

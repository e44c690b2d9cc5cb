package writebehind

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/wait"
)

type value struct{ key, serial, size int }

func (v value) tenant() string { return fmt.Sprint(v.key % 3) }

// TestQueueMatchesItsModel compares random operations with a plain list.
func TestQueueMatchesItsModel(t *testing.T) {
	for seed := range uint64(100) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		var model, lost, wantLost []value
		cfg := Config[value]{
			Limit: 5 + rnd.IntN(40), BatchRows: 1 + rnd.IntN(5), BatchWeight: 1 + rnd.IntN(15),
			Size: func(v value) int { return v.size }, Overflow: func(v value) { lost = append(lost, v) },
		}
		if seed%2 == 0 {
			cfg.Tenant = value.tenant
		}
		size := func(tenant string) (n int) {
			for _, v := range model {
				if tenant == "" || v.tenant() == tenant {
					n += v.size
				}
			}
			return n
		}
		find := func(key int) int { return slices.IndexFunc(model, func(v value) bool { return v.key == key }) }
		q := NewQueue[int](cfg)
		var batch []Row[int, value]
		for step := range 300 {
			switch key := rnd.IntN(15); rnd.IntN(8) {
			case 0:
				q.DeleteFunc(func(k int) bool { return k%7 == key })
				model = slices.DeleteFunc(model, func(v value) bool { return v.key%7 == key })
			case 1: // The batch before it, if any, has failed.
				var want []value
				var more bool
				n := 0
				for weight := 0; n < len(model) && len(want) < cfg.BatchRows && weight < cfg.BatchWeight; n++ {
					if v := model[n]; v.key != key {
						want, weight = append(want, v), weight+v.size
					}
				}
				batch, more = q.Take(func(k int, v value) int {
					if k == key {
						return Skip
					}
					return v.size
				})
				require.Equal(t, want, Values(batch), "seed %d", seed)
				require.Equal(t, n < len(model), more, "seed %d", seed)
			case 2:
				q.Ack(batch...)
				for _, r := range batch {
					if n := find(r.Key); n >= 0 {
						v := model[n]
						if model = slices.Delete(model, n, n+1); v != r.Value {
							model = append(model, v)
						}
					}
				}
				batch = nil
			default:
				v, before := value{key, step, 1 + rnd.IntN(6)}, slices.Clone(model)
				q.Put(key, v)
				if n := find(key); n >= 0 {
					model[n] = v
				} else {
					model = append(model, v)
				}
				if cfg.Tenant == nil && size("") > cfg.Limit {
					model, wantLost = before, append(wantLost, v)
				}
				for size("") > cfg.Limit {
					largest := max(size("0"), size("1"), size("2"))
					n := slices.IndexFunc(model, func(v value) bool { return size(v.tenant()) == largest })
					wantLost = append(wantLost, model[n])
					model = slices.Delete(model, n, n+1)
				}
			}
			var got []value
			for _, v := range q.All() {
				got = append(got, v)
			}
			require.True(t, slices.Equal(model, got), "seed %d, step %d: %v, want %v", seed, step, got, model)
			require.Equal(t, size(""), q.Size(), "seed %d", seed)
		}
		require.Equal(t, wantLost, lost, "seed %d", seed)
	}
}

// The database is slow, fails, and loses answers, while flushes compete with Run.
func TestLatestRowsArriveInOrderAndErasedOnesNever(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			user, faults := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
			q, w := NewQueue[int](Config[int]{BatchRows: 3}), NewWriter()
			var mu sync.Mutex
			want, stored := map[int]int{}, map[int]int{}
			write := func() (bool, error) {
				mu.Lock()
				batch, more := q.Take(nil)
				mu.Unlock()
				time.Sleep(time.Duration(faults.Int64N(1e9)))
				fault := faults.IntN(5)
				if fault == 0 {
					return more, errors.New("away")
				}
				mu.Lock()
				defer mu.Unlock()
				for _, r := range batch {
					if r.Value < stored[r.Key] || want[r.Key] == 0 {
						t.Errorf("seed %d: %v is outdated or erased", seed, r)
					}
					stored[r.Key] = r.Value
				}
				if fault == 1 {
					return more, errors.New("no answer")
				}
				q.Ack(batch...)
				return more, nil
			}
			ctx, cancel := context.WithCancel(t.Context())
			var wg sync.WaitGroup
			wg.Go(func() {
				w.Run(ctx, Schedule{Linger: func() time.Duration { return time.Second }, Retry: &wait.Backoff{Min: time.Second, Max: 4 * time.Second}}, write)
			})
			for serial := 1; serial <= 200; serial++ {
				time.Sleep(time.Duration(user.Int64N(4e8)))
				switch key := user.IntN(10); user.IntN(10) {
				case 0:
					wg.Go(func() { _ = w.Flush(ctx, write) })
				case 1:
					resume := w.Pause()
					mu.Lock()
					q.Delete(key)
					delete(want, key)
					delete(stored, key)
					mu.Unlock()
					resume()
				default:
					mu.Lock()
					q.Put(key, serial)
					want[key] = serial
					mu.Unlock()
					w.Wake()
				}
			}
			time.Sleep(time.Hour)
			cancel()
			wg.Wait()
			require.Equal(t, want, stored, "seed %d", seed)
			require.Zero(t, q.Size(), "seed %d", seed)
		})
	}
}

package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// In the fault "crowd" the victim has more participants, with the plain SDK. They are hidden and send nothing. Some receive the sound of one
// caller on another node, without decoding it: two processors can run no more. The others are in a browser of low priority, because real ones
// would not take processor time from those who are measured.
const (
	crowdSize = 48
	listeners = 8
)

// drainCrowd drains the victim when the crowd has joined, with the time to move one a second.
func drainCrowd(ctx context.Context, t *trial) error {
	if _, err := t.listening.ask(ctx, command{Do: "look", Restart: true}); err != nil {
		return err
	}
	if err := t.drain(ctx, "?within=65s"); err != nil {
		return err
	}
	v, err := t.awaitListeners(ctx, wholeWithin)
	if err != nil {
		t.violate(err)
	}
	for _, s := range v.Streams {
		if t.Listeners = append(t.Listeners, s.Gap); s.Twice > 0 {
			t.violate(fmt.Errorf("listener %d got %d frames twice", s.To, s.Twice))
		}
	}
	return nil
}

// gatherCrowd lets the crowd join. The listeners join again if the sound of one cannot be measured, as in meetUntilMeasurable.
func gatherCrowd(ctx context.Context, t *trial) (err error) {
	if t.idle == nil {
		if t.listening, err = t.startBrowser("listeners", homeHost); err != nil {
			return err
		}
		if t.idle, err = t.startBrowser("crowd", homeHost); err != nil {
			return err
		}
		if _, err := t.idle.ask(ctx, command{Do: "yield"}); err != nil {
			return err
		}
	}
	for attempt := 1; ; attempt++ {
		for i := range listeners {
			if err := t.joinHidden(ctx, t.listening, i); err != nil {
				return err
			}
		}
		if _, err = t.awaitListeners(ctx, meetWithin); err == nil || attempt == meetAttempts {
			break
		}
		t.FalseStarts = append(t.FalseStarts, err.Error())
		if _, err := t.listening.ask(ctx, command{Do: "leave"}); err != nil {
			return err
		}
	}
	for i := listeners; i < crowdSize && err == nil; i++ {
		err = t.joinHidden(ctx, t.idle, i)
	}
	return err
}

func (t *trial) joinHidden(ctx context.Context, b *driver, number int) (err error) {
	c := command{Do: "listen", Caller: number, URL: t.victim.name(), Hears: b == t.listening}
	claims := token.Claims{Identity: mesh.Identity(fmt.Sprint("listener-", number)), Grant: token.Grant{RoomJoin: true, Room: t.room, Hidden: true}}
	if c.Token, err = token.Mint(t.Key, t.Secret, claims, time.Hour, time.Now()); err == nil {
		_, err = b.ask(ctx, c)
	}
	return err
}

func (t *trial) awaitListeners(ctx context.Context, within time.Duration) (v view, err error) {
	err = until(ctx, within, func() (err error) {
		v, err = t.listening.ask(ctx, command{Do: "look"})
		if hearing := len(slices.DeleteFunc(slices.Clone(v.Streams), func(s stream) bool { return s.Age >= flowingAge })); err == nil && hearing < listeners {
			return fmt.Errorf("%d of %d listeners get audio", hearing, listeners)
		}
		return err
	})
	return v, err
}

func dismissCrowd(ctx context.Context, t *trial) error {
	_, listening := t.listening.ask(ctx, command{Do: "leave"})
	_, idle := t.idle.ask(ctx, command{Do: "leave"})
	return errors.Join(listening, idle, undrain(ctx, t))
}

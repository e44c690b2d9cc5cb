package stage

import (
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Token returns a token for a room that is valid for an hour.
func Token(key, secret, room, who string, publish, subscribe bool) (string, error) {
	jwt, err := token.Mint(key, secret, token.Claims{
		Identity: mesh.Identity(who), Name: who, Grant: token.Grant{RoomJoin: true, Room: room, CanPublish: &publish, CanSubscribe: &subscribe},
	}, time.Hour, time.Now())
	if err != nil {
		return "", fmt.Errorf("token: %w", err)
	}
	return jwt, nil
}

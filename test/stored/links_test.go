package stored

import (
	"fmt"
	"path"
	"regexp"
	"time"

	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file makes and asks for links to meetings and broadcasts, ingresses, and HLS.

// linkSecrets are what the holders of the stored links have.
type linkSecrets struct {
	Meeting, Broadcast string // codes
	Playlist           string // the path of a finished recording's HLS
}

func (c client) hostToken() string {
	return c.mint(token.Claims{Grant: token.Grant{RoomAdmin: true, Room: "stage"}}, time.Now())
}

func makeLinks(c client) *linkSecrets {
	c.twirp("Ingress/CreateIngress",
		`{"input_type":"WHIP_INPUT","name":"camera","room_name":"stage","participant_identity":"studio"}`)
	meeting := c.backend("POST /v1/links?user=alice", `{"title":"Planning","hosts":["bob"],"admission":"users"}`)
	broadcast := decoded[struct{ Code string }](c, "POST /v1/broadcasts", c.hostToken(), `{"title":"Keynote"}`)
	return &linkSecrets{Meeting: meeting["code"].(string), Broadcast: broadcast.Code}
}

func (c client) askLinks(s linkSecrets, found map[string]any) {
	found["ingresses"] = c.twirp("Ingress/ListIngress", `{}`)
	found["meeting link"] = []any{
		c.backend("GET /v1/links?user=alice", ""),
		decoded[any](c, "POST /v1/meeting/check", "", fmt.Sprintf(`{"link":%q}`, s.Meeting)),
	}
	found["broadcast link"] = []any{
		decoded[any](c, "GET /v1/broadcasts", c.hostToken(), ""),
		decoded[struct{ Title string }](c, "GET /v1/watch/"+s.Broadcast, "", ""),
	}
	files := map[string]string{}
	c.play(s.Playlist, files)
	found["hls"] = files
}

// playlistEntry matches the name of a file in a playlist.
var playlistEntry = regexp.MustCompile(`[\w.-]+\.(m3u8|m4s|mp4)`)

// play notes the digests of a file of HLS and of all that it names.
func (c client) play(name string, files map[string]string) {
	content := c.must("GET "+name, "", "")
	files[path.Base(name)] = digest(content)
	if path.Ext(name) == ".m3u8" {
		for _, entry := range playlistEntry.FindAll(content, -1) {
			c.play(path.Join(path.Dir(name), string(entry)), files)
		}
	}
}

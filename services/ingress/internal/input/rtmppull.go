package input

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"math/bits"
	"net"
	"strings"

	"github.com/bluenviron/gortmplib/pkg/amf0"
	"github.com/bluenviron/gortmplib/pkg/handshake"
	"github.com/bluenviron/gortmplib/pkg/message"

	"github.com/meridian-sfu/meridian/internal/streamurl"
)

// rtmp plays a stream of a server (RTMP §7.2.2.1).
func (p *puller) rtmp(s *stream) error {
	dial, port := p.guard.Dial(connectTimeout), "1935"
	if p.url.Scheme == "rtmps" {
		dial, port = (&tls.Dialer{NetDialer: p.guard.Dialer(connectTimeout), Config: p.tls}).DialContext, "443"
	}
	conn, err := dial(s.ctx, "tcp", net.JoinHostPort(p.url.Hostname(), cmp.Or(p.url.Port(), port)))
	if err != nil {
		return p.explain(err)
	}
	s.closeWith(conn)
	c := newRTMPConn(conn)
	if err := p.play(c); err != nil {
		return p.explain(err)
	}
	return c.media(s, func(cmd command) (bool, error) {
		code, _ := argument[amf0.Object](cmd, 1).GetString("code")
		err := refusal(cmd)
		return err != nil || strings.HasSuffix(code, ".Play.Stop") || strings.HasSuffix(code, ".Play.UnpublishNotify"), p.explain(err)
	})
}

func (p *puller) play(c *rtmpConn) error {
	if _, _, err := handshake.DoClient(c.counted, false, false); err != nil {
		return err
	}
	call := func(name string, id int, arguments ...any) (result command, err error) {
		err = c.send(&message.CommandAMF0{ChunkStreamID: 3, Name: name, CommandID: id, Arguments: arguments})
		for err == nil && (result.name != "_result" || result.id != id) {
			_, result, err = c.next()
			err = cmp.Or(err, refusal(result))
		}
		return result, err
	}
	app, name := streamurl.SplitRTMP(p.url)
	if _, err := call("connect", 1, amf0.Object{
		{Key: "app", Value: app},
		{Key: "flashVer", Value: "LNX 9,0,124,2"},
		{Key: "tcUrl", Value: p.url.Scheme + "://" + p.url.Host + "/" + app},
		{Key: "fourCcList", Value: amf0.StrictArray{"avc1", "hvc1", "av01", "vp09", "mp4a", "Opus", ".mp3"}},
	}); err != nil {
		return err
	}
	created, err := call("createStream", 2, nil)
	if err != nil {
		return err
	}
	id := bits.ReverseBytes32(uint32(argument[float64](created, 1)))
	return c.send(&message.CommandAMF0{ChunkStreamID: 4, MessageStreamID: id, Name: "play", Arguments: []any{nil, name}})
}

func refusal(cmd command) error {
	status := argument[amf0.Object](cmd, 1)
	if level, _ := status.GetString("level"); level != "error" && cmd.name != "_error" {
		return nil
	}
	code, _ := status.GetString("code")
	description, _ := status.GetString("description")
	return fmt.Errorf("the server refused: %s %s", code, description)
}

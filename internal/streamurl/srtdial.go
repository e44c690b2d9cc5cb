package streamurl

import (
	"context"
	"net/url"

	srt "github.com/datarhei/gosrt"

	"github.com/meridian-sfu/meridian/internal/dialguard"
)

// DialSRT calls the listener of a URL, if the guard allows its address.
func DialSRT(ctx context.Context, guard dialguard.Guard, u *url.URL, config srt.Config) (srt.Conn, error) {
	// gosrt opens its socket itself, so it gets the address that the guard has checked: the name might lead elsewhere a second time.
	checked, err := guard.Dialer(0).DialContext(ctx, "udp", u.Host)
	if err != nil {
		return nil, err
	}
	address := checked.RemoteAddr().String()
	_ = checked.Close()
	return srt.DialWithContext(ctx, "srt", address, config)
}

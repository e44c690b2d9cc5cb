package streamurl

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	srt "github.com/datarhei/gosrt"
)

// MaxSRTLatency is the highest latency that a URL may ask for.
const MaxSRTLatency = 8 * time.Second

const (
	srtPayloadBytes = 7 * 188 // whole packets of MPEG-TS
	// srtHandshakeTimeout also bounds how long an interruption waits, since the library's Dial takes no context.
	srtHandshakeTimeout = 3 * time.Second
	srtIdleTimeout      = 5 * time.Second
)

type srtOption struct{ name, value string }

// srtOptions splits the query. A # belongs to it, since stream IDs begin with one by the convention of SRT's access control.
func srtOptions(u *url.URL) (options []srtOption) {
	query := u.RawQuery
	if u.Fragment != "" {
		query += "#" + u.EscapedFragment()
	}
	for _, pair := range strings.FieldsFunc(query, func(c rune) bool { return c == '&' }) {
		name, value, ok := strings.Cut(pair, "=")
		if !ok {
			name, value = "", pair
		}
		if plain, err := url.PathUnescape(value); err == nil {
			value = plain
		}
		options = append(options, srtOption{name, value})
	}
	return options
}

var optionName = regexp.MustCompile(`^[a-z_]{1,20}$`)

// SRTConfig reads the options of srt://host:port: streamid, passphrase, pbkeylen, and latency in milliseconds. mode, transtype and
// pkt_size may say what holds anyway. The error holds no secret.
func SRTConfig(u *url.URL) (srt.Config, error) {
	c := srt.DefaultConfig()
	c.PayloadSize, c.ConnectionTimeout, c.PeerIdleTimeout = srtPayloadBytes, srtHandshakeTimeout, srtIdleTimeout
	if port, _ := strconv.ParseUint(u.Port(), 10, 16); port == 0 || u.User != nil || strings.Trim(u.Path, "/") != "" {
		return c, errors.New("the URL is not of the form srt://host:port?streamid=ID&passphrase=TEXT")
	}
	for _, o := range srtOptions(u) {
		number, _ := strconv.ParseInt(o.value, 10, 32)
		var ok bool
		var rule string
		switch o.name {
		case "streamid":
			c.StreamId, ok, rule = o.value, len(o.value) <= srt.MAX_STREAMID_SIZE, "have at most 512 bytes"
		case "passphrase":
			c.Passphrase, ok, rule = o.value, len(o.value) >= 10 && len(o.value) <= 79, "have 10 to 79 bytes"
		case "pbkeylen":
			c.PBKeylen, ok, rule = int(number), number == 16 || number == 24 || number == 32, "be 16, 24 or 32"
		case "latency":
			latency := time.Duration(number) * time.Millisecond
			c.PeerLatency, c.ReceiverLatency, ok, rule = latency, latency, latency > 0 && latency <= MaxSRTLatency, "be 1 to 8000 milliseconds"
		case "mode", "transtype", "pkt_size":
			only := map[string]string{"mode": "caller", "transtype": "live", "pkt_size": strconv.Itoa(srtPayloadBytes)}[o.name]
			ok, rule = o.value == only, "be "+only
		default:
			if !optionName.MatchString(o.name) { // it may be a secret in the wrong place
				o.name = "{redacted}"
			}
			rule = "be left out: the options are streamid, passphrase, pbkeylen and latency"
		}
		if !ok {
			return c, fmt.Errorf("the SRT option %s must %s", o.name, rule)
		}
	}
	return c, nil
}

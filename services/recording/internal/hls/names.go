package hls

import (
	"fmt"
	"regexp"
	"strings"
)

// The multivariant playlists.
const (
	Live  = "live.m3u8"
	Whole = "index.m3u8"
)

// liveOnlyCaching keeps a cache from holding more of a broadcast without a copy than its origin does.
const liveOnlyCaching = "public, max-age=30"

const (
	ownerFile   = "owner.json"
	stateFile   = "state.json"
	playlistExt = ".m3u8"
	wholeSuffix = "-all" + playlistExt
)

func initName(rendition, run string) string { return rendition + "_" + run + ".mp4" }

func segmentName(rendition, run string, index int) string {
	return fmt.Sprintf("%s_%s_%05d.m4s", rendition, run, index)
}

var servedName = regexp.MustCompile(`^[0-9a-z_-]{1,64}\.(m3u8|mp4|m4s)$`)

// Served reports whether a name may be that of a playlist, an initialization section or a segment.
func Served(name string) bool { return servedName.MatchString(name) }

// Playlist reports whether a file is a playlist. All others that are served never change.
func Playlist(name string) bool { return strings.HasSuffix(name, playlistExt) }

// OfWhole reports whether a file is a playlist of the whole broadcast.
func OfWhole(name string) bool { return name == Whole || strings.HasSuffix(name, wholeSuffix) }

// Sliding reports whether a file is a playlist that changes with each segment.
func Sliding(name string) bool { return Playlist(name) && name != Live && !OfWhole(name) }

// CacheControl returns that header of a file. While a cache revalidates a playlist it serves the former one, so that only one request
// reaches the origin. Browsers keep no sliding playlist, because their second would add to the CDN's.
func CacheControl(name string, liveOnly bool) string {
	switch {
	case Sliding(name):
		return "public, max-age=0, s-maxage=1, stale-while-revalidate=3, stale-if-error=30"
	case Playlist(name):
		return "public, max-age=10, stale-while-revalidate=10, stale-if-error=30"
	case liveOnly:
		return liveOnlyCaching
	}
	return "public, max-age=86400, immutable"
}

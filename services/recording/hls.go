package recording

import (
	"cmp"
	"crypto/rand"
	"net/url"
	"path"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/internal/hls"
)

// This file gives HLS for a CDN its place and its URL. In a project's part of the operator's storage, and at any node, its files are
//
//	.hls/ID/SECRET/NAME
//	/v1/hls/PROJECT/ID/SECRET/NAME
//
// They are outside the recording's folder, so that a bucket can open them to a CDN without the sources.

const hlsFolder = ".hls"

// The origins from which a CDN fetches HLS.
const (
	OriginNode   = "node"
	OriginBucket = "bucket"
)

// HLSConfig configures HLS for a CDN.
type HLSConfig struct {
	// URL is the CDN's base URL. Default: that of the node which takes the request.
	URL string
	// Origin is what the CDN fetches from: OriginNode, the default, or OriginBucket for that of Config.Storage.
	Origin string
	// Renditions are the heights of the renditions below the size of the picture. Default: 720, 360 and 180.
	Renditions []int
	// MaxMbps limits what a node serves, in Mbit/s. Default 500.
	MaxMbps int
}

func (c HLSConfig) withDefaults() HLSConfig {
	if len(c.Renditions) == 0 {
		c.Renditions = []int{720, 360, 180}
	}
	c.URL, c.Origin = strings.TrimSuffix(c.URL, "/"), cmp.Or(c.Origin, OriginNode)
	return c
}

func (c *Config) validateHLS(bad func(format string, args ...any)) {
	h := c.HLS.withDefaults()
	if u, err := url.Parse(h.URL); h.URL != "" && (err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || strings.ContainsAny(h.URL, "?#")) {
		bad("hls.url: must be a URL without user and query, such as https://cdn.example.org")
	}
	switch {
	case h.Origin == OriginNode:
	case h.Origin != OriginBucket:
		bad("hls.origin: must be node or bucket, not %q", h.Origin)
	case h.URL == "" || c.Storage.S3.Bucket == "":
		bad("hls.origin: bucket needs recording.hls.url and recording.storage.s3")
	case c.Storage.Key != "":
		bad("hls.origin: a CDN cannot read a bucket that recording.storage.key encrypts: use node")
	}
	if err := compose.CheckRenditions(h.Renditions); err != nil {
		bad("hls.%w", err)
	}
	if h.MaxMbps < 1 || h.MaxMbps > 100_000 {
		bad("hls.max_mbps: must be between 1 and 100000, not %d", h.MaxMbps)
	}
}

// withDirectory gives an output of HLS for a CDN, whose paths are placed, a directory that nobody can guess. Playlists that the
// request has not named are those in it.
func (r *Recording) withDirectory(o, asked compose.Output) compose.Output {
	secret := strings.ToLower(rand.Text())
	if o.Directory = path.Join(hlsFolder, r.ID, secret); o.Store != nil {
		o.Directory = cmp.Or(o.SegmentPrefix, strings.TrimSuffix(o.Path, path.Ext(o.Path))) + "-" + secret
	} else if asked.Path == "" {
		o.Path = path.Join(o.Directory, hls.Whole)
	}
	o.SegmentPrefix, o.LivePlaylist = "", cmp.Or(o.LivePlaylist, path.Join(o.Directory, hls.Live))
	return o
}

// publishAt sets the renditions and the URLs of a new recording's HLS for a CDN.
func (s *Service) publishAt(r *Recording) {
	job, c := &r.Request.Job, s.cfg.HLS.withDefaults()
	if job.Renditions == nil && job.Fragmented() {
		job.Renditions = c.Renditions
	}
	base := cmp.Or(c.URL, mesh.URLs(s.cluster.Members()).Link(s.self, r.Regions))
	for i := range job.Outputs {
		switch o := &job.Outputs[i]; {
		case !servedByNodes(o):
		case c.Origin == OriginBucket:
			o.PublicURL = base + "/" + path.Join(folderOf(r.project()), o.Directory)
		default:
			o.PublicURL = base + r.hlsPath(o)
		}
	}
}

func servedByNodes(o *compose.Output) bool {
	return o.Format == compose.FragmentedHLS && o.Store == nil
}

func (r *Recording) hlsPath(o *compose.Output) string {
	return "/v1/hls/" + r.project().String() + strings.TrimPrefix(o.Directory, hlsFolder)
}

package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	attempts     = 3
	attemptPause = 200 * time.Millisecond
	stallTimeout = 15 * time.Second // a request that moves no byte for so long is given up
	idleConns    = 1024             // each upload keeps one or two busy
)

var (
	errStalled       = fmt.Errorf("no answer within %v", stallTimeout)
	errNoCredentials = errors.New("no credentials")
)

// sharedTransport lets all buckets share their connections.
var sharedTransport = sync.OnceValues(func() (*http.Transport, error) {
	t, err := minio.DefaultTransport(true)
	if err == nil {
		t.MaxIdleConns, t.MaxIdleConnsPerHost = idleConns, idleConns
	}
	return t, err
})

// s3 makes the requests to one bucket. Names are relative to its prefix.
type s3 struct {
	config   S3Config
	endpoint *url.URL
	prefix   string // "", or with a slash at its end
	core     *minio.Core
	maxParts int64

	metadata, tags map[string]string // of new objects
}

func newS3(c S3Config) (*s3, error) {
	endpoint, err := c.endpoint()
	if err != nil {
		return nil, err
	}
	// minio-go would retry for many seconds, and not at all if the body cannot seek: call retries instead.
	options := &minio.Options{Creds: c.credentials(), Secure: endpoint.Scheme == "https", Region: c.Region, Transport: c.Transport, MaxRetries: 1}
	if c.PathStyle || endpoint.Path != "" {
		options.BucketLookup = minio.BucketLookupPath
	}
	if options.Transport == nil {
		if options.Transport, err = sharedTransport(); err != nil {
			return nil, err
		}
	}
	if endpoint.Path != "" {
		options.Transport = &belowPath{path: endpoint.Path, credentials: options.Creds, next: options.Transport}
	}
	metadata, tags, err := c.description()
	if err != nil {
		return nil, err
	}
	core, err := minio.NewCore(endpoint.Host, options)
	if err != nil {
		return nil, fmt.Errorf("s3.endpoint: %w", err)
	}
	return &s3{config: c, endpoint: endpoint, prefix: below(strings.Trim(c.Prefix, "/")), core: core, maxParts: maxParts, metadata: metadata, tags: tags}, nil
}

func (c S3Config) credentials() *credentials.Credentials {
	if c.AccessKey != "" {
		return credentials.NewStaticV4(c.AccessKey, c.Secret, c.SessionToken)
	}
	return credentials.New(&requiredChain{credentials.Chain{Providers: c.providers()}})
}

func (c S3Config) providers() []credentials.Provider {
	providers := []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}}
	if c.InstanceRole {
		providers = append(providers, &credentials.IAM{})
	}
	return providers
}

// requiredChain fails where credentials.Chain would go on without a signature.
type requiredChain struct{ credentials.Chain }

func (c *requiredChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := c.Chain.RetrieveWithCredContext(cc)
	if err == nil && v.AccessKeyID == "" {
		err = errNoCredentials
	}
	return v, err
}

func (s *s3) location(name string) string {
	if s.config.Endpoint == "" {
		return "s3://" + path.Join(s.config.Bucket, s.prefix, name)
	}
	u := *s.endpoint
	u.Path = path.Join("/", u.Path, s.config.Bucket, s.prefix, name)
	return u.String()
}

// call makes a request about a name, again if the storage is unavailable, and explains its error.
func (s *s3) call(ctx context.Context, name string, request func(*watchdog) error) error {
	for attempt := 1; ; attempt++ {
		w := newWatchdog(ctx)
		err := s.explain(ctx, name, w.blame(request(w)))
		if err != nil || !w.kept {
			w.stop()
		}
		if !errors.Is(err, ErrUnavailable) || attempt == attempts {
			return err
		}
		if !wait.For(ctx, attemptPause) {
			return ctx.Err()
		}
	}
}

// watchdog ends a request that makes no progress.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
	kept   bool // the request goes on after call, and its maker calls stop
}

func newWatchdog(ctx context.Context) *watchdog {
	w := &watchdog{}
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	w.timer = time.AfterFunc(stallTimeout, func() { w.cancel(errStalled) })
	return w
}

func (w *watchdog) stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// blame names the watchdog as the cause of an error if it was.
func (w *watchdog) blame(err error) error {
	if err != nil && errors.Is(context.Cause(w.ctx), errStalled) {
		return errStalled
	}
	return err
}

// watch returns the body of a request. Each read of it is progress.
func (w *watchdog) watch(r io.Reader) io.Reader {
	return readerFunc(func(p []byte) (int, error) {
		w.timer.Reset(stallTimeout)
		return r.Read(p)
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

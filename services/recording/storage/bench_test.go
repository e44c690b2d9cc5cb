//go:build unix

package storage

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// BenchmarkUpload writes one second of a call of six per operation: two writes each to 6 cameras, 6 microphones and a timeline, 1.1 MB.
// It reports the process's CPU time, with the kernel's. The bucket is an HTTP server on loopback that drops what it gets; it runs in
// the same process, so its time is included.
func BenchmarkUpload(b *testing.B) {
	sink := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for buffer := copyBuffers.Get().(*[copyBytes]byte); ; {
			if _, err := r.Body.Read(buffer[:]); err != nil {
				copyBuffers.Put(buffer)
				break
			}
		}
		w.Header().Set("ETag", `"1"`)
		if r.Method != http.MethodPut {
			io.WriteString(w, "<Result><Bucket>b</Bucket><UploadId>1</UploadId></Result>")
		}
	}))
	defer sink.Close()
	for _, kind := range allKinds {
		b.Run(kind, func(b *testing.B) {
			c := Config{Folder: b.TempDir(), UploadInterval: 2 * minInterval}
			if strings.Contains(kind, "bucket") {
				c.S3 = S3Config{Endpoint: sink.URL, Region: "here", Bucket: "sink", AccessKey: "a", Secret: "b"}
			}
			if strings.Contains(kind, "key") {
				c.Key = testKey
			}
			sp := NewSpool(b.TempDir(), nil)
			ctx, cancel := context.WithCancel(b.Context())
			ended := make(chan error)
			go func() { ended <- sp.Run(ctx) }()
			defer func() { cancel(); <-ended }()
			u, err := sp.Begin(c, leg)
			require.NoError(b, err)
			(&rig{kind: kind}).adjust(u)
			var files []io.WriteCloser
			for i := range 13 {
				w, err := u.Create(fmt.Sprint(i))
				require.NoError(b, err)
				defer w.Close()
				files = append(files, w)
			}
			data := noise(89_500)
			pace := time.NewTicker(c.UploadInterval)
			defer pace.Stop()
			began := cpuTime()
			b.ReportAllocs()
			for b.Loop() {
				for i := range 2 * len(files) {
					size := []int{len(data), 2000, 100}[i%len(files)/6]
					if _, err := files[i%len(files)].Write(data[:size]); err != nil {
						b.Fatal(err)
					}
				}
				for <-pace.C; u.Waiting() > 0; {
					<-pace.C
				}
			}
			b.ReportMetric(float64((cpuTime()-began).Microseconds())/float64(b.N), "cpu-µs/call-second")
			b.ReportMetric(0, "ns/op") // is the pace
		})
	}
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

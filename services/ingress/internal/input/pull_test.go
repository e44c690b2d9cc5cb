package input

import (
	"bufio"
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bluenviron/gortmplib"
	"github.com/bluenviron/gortmplib/pkg/codecs"
	"github.com/bluenviron/gortsplib/v5/pkg/base"
	srt "github.com/datarhei/gosrt"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// In these tests 127.0.0.1 stands for the Internet, and 127.0.0.2 for the node's network.
var outside, inside = netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.2")

func onlyOutside(a netip.Addr) bool { return a == outside }

// forbidden listens inside for TCP and UDP, and fails the test if anything comes.
func forbidden(t *testing.T, port string) (address string) {
	l, err := net.Listen("tcp", net.JoinHostPort(inside.String(), port))
	if err != nil {
		t.Skipf("this system has no second loopback address: %v", err)
	}
	udp, err := net.ListenPacket("udp", l.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() {
		defer l.Close()
		defer udp.Close()
		l.(*net.TCPListener).SetDeadline(time.Now().Add(50 * time.Millisecond))
		_, err := l.Accept()
		require.Error(t, err, "a connection to the node's network")
		udp.SetDeadline(time.Now().Add(50 * time.Millisecond))
		_, _, err = udp.ReadFrom(make([]byte, 1500))
		require.Error(t, err, "a packet to the node's network")
	})
	return l.Addr().String()
}

// resolver answers in memory. A name for which lookup returns nothing is unknown.
func resolver(lookup func(name string) []netip.Addr) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			conn := &dns.Conn{Conn: server}
			query, err := conn.ReadMsg()
			if err != nil {
				return
			}
			reply, q := new(dns.Msg).SetReply(query), query.Question[0]
			if reply.Authoritative = true; q.Qtype == dns.TypeA {
				for _, a := range lookup(q.Name) {
					reply.Answer = append(reply.Answer, &dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: a.AsSlice()})
				}
			}
			conn.WriteMsg(reply)
		}()
		return client, nil
	}}
}

var guarded = Options{MayReach: onlyOutside, Resolver: resolver(func(name string) []netip.Addr {
	return map[string][]netip.Addr{"inside.test.": {inside}, "outside.test.": {outside}}[name]
})}

func TestURLCannotNameTheNodesNetwork(t *testing.T) {
	t.Parallel()
	_, port, _ := net.SplitHostPort(forbidden(t, "0"))
	for _, form := range []string{"http://%s/a", "https://%s/a", "rtsp://%s/a", "rtsps://%s/a", "rtmp://%s/a/b", "rtmps://%s/a/b", "srt://%s"} {
		for _, host := range []string{"127.0.0.2", "[::ffff:127.0.0.2]", "inside.test", "unknown.test"} {
			u := fmt.Sprintf(form, host+":"+port)
			require.ErrorIs(t, CheckURL(t.Context(), u, guarded), ErrAddress, u)
			err := drain(Pull(t.Context(), u, guarded)).err
			require.ErrorIs(t, err, ErrAddress, u)
			require.Equal(t, strings.Contains(host, "127.0.0.2"), strings.Contains(err.Error(), "127.0.0.2"), "the address of a name stays unknown")
		}
		require.NoError(t, CheckURL(t.Context(), fmt.Sprintf(form, "outside.test:1"), guarded))
		require.ErrorIs(t, drain(Pull(t.Context(), fmt.Sprintf(form, "127.0.0.2:"+port), Options{})).err, ErrAddress, "the default")
	}
}

func TestServerCannotLeadIntoTheNodesNetworkOrFiles(t *testing.T) {
	t.Parallel()
	const media, segment = "#EXTM3U\n#EXT-X-TARGETDURATION:1\n", "#EXTINF:1,\n/redirect-not\n"
	file := encode(t, pictures+likeOBS+"a.ts")
	bodies := map[string]string{
		"/variant": "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nTO\n",
		"/audio":   "#EXTM3U\n#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"a\",NAME=\"a\",URI=\"TO\"\n#EXT-X-STREAM-INF:BANDWIDTH=1,AUDIO=\"a\"\n/good\n",
		"/segment": media + "#EXTINF:1,\nTO\n",
		"/key":     media + "#EXT-X-KEY:METHOD=AES-128,URI=\"TO\"\n" + segment,
		"/map":     media + "#EXT-X-MAP:URI=\"TO\"\n" + segment,
		"/good":    media + segment + "#EXT-X-ENDLIST\n",
		"/concat":  "ffconcat version 1.0\nfile 'TO'\n",
	}
	server := serveHTTP(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, ok := bodies[r.URL.Path]; ok {
			io.WriteString(w, strings.ReplaceAll(body, "TO", r.FormValue("to")))
		} else if r.URL.Path == "/redirect" {
			http.Redirect(w, r, r.FormValue("to"), http.StatusFound)
		} else {
			http.ServeFile(w, r, file)
		}
	}))
	pull := func(path, to string) played {
		return drain(Pull(t.Context(), server+path+"?to="+url.QueryEscape(to), guarded))
	}
	require.Len(t, pull("/redirect", "/good").video, 25)
	private := "http://" + forbidden(t, "0") + "/"
	for _, path := range []string{"/redirect", "/variant", "/audio", "/segment", "/key", "/map"} {
		for _, to := range []string{private, strings.Replace(private, "127.0.0.2", "inside.test", 1), "/redirect?to=" + private} {
			require.ErrorIs(t, pull(path, to).err, ErrAddress, "%s %s", path, to)
		}
		p := pull(path, "file://"+file)
		require.Error(t, p.err, path)
		require.Empty(t, p.video)
	}
	require.ErrorIs(t, pull("/concat", file).err, frame.ErrCodec)
}

func TestNameThatChangesItsAddressIsCheckedAgain(t *testing.T) {
	t.Parallel()
	var moved atomic.Bool
	server := serveHTTP(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		moved.Store(true)
		w.Header().Set("Connection", "close")
		io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:1,\na.ts\n")
	}))
	port := server[strings.LastIndex(server, ":")+1:]
	forbidden(t, port)
	o := Options{MayReach: onlyOutside, Resolver: resolver(func(string) []netip.Addr {
		return map[bool][]netip.Addr{false: {outside}, true: {inside}}[moved.Load()]
	})}
	require.NoError(t, CheckURL(t.Context(), "http://moving.test:"+port, o))
	require.ErrorIs(t, drain(Pull(t.Context(), "http://moving.test:"+port, o)).err, ErrAddress)
	require.True(t, moved.Load())
}

func TestPullTakesNoProxyAndVerifiesCertificates(t *testing.T) {
	p := &puller{}
	defer p.startHTTP()()
	require.Nil(t, p.http.Transport.(*http.Transport).Proxy)

	_, web := certified(t)
	require.ErrorContains(t, drain(Pull(t.Context(), web.URL, loopback)).err, "certificate")
	trusting := Options{MayReach: onlyOutside, RootCAs: x509.NewCertPool()}
	trusting.RootCAs.AddCert(web.Certificate())
	require.ErrorContains(t, drain(Pull(t.Context(), web.URL+"/none", trusting)).err, "404")
}

// scriptedCamera answers each request with what answer sets, and then sends what it returns.
func scriptedCamera(t *testing.T, answer func(*base.Request, *base.Response) string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			for r, request := bufio.NewReader(conn), (base.Request{}); request.Unmarshal(r) == nil; {
				response := base.Response{StatusCode: base.StatusOK, Header: base.Header{"CSeq": request.Header["CSeq"]}}
				after := answer(&request, &response)
				b, _ := response.Marshal()
				conn.Write(append(b, after...))
			}
			conn.Close()
		}
	}()
	return "rtsp://" + l.Addr().String()
}

func TestCameraCannotLeadIntoTheNodesNetwork(t *testing.T) {
	t.Parallel()
	private := forbidden(t, "0")
	_, port, _ := net.SplitHostPort(private)
	pull := func(location, transport string) (frame.Input, error) {
		return Pull(t.Context(), scriptedCamera(t, func(request *base.Request, response *base.Response) string {
			switch request.Method {
			case base.Describe:
				if location != "" {
					response.StatusCode, response.Header["Location"] = base.StatusFound, base.HeaderValue{strings.Replace(location, "SELF", request.URL.Host, 1)}
				}
				response.Header["Content-Type"], response.Header["Content-Base"] = base.HeaderValue{"application/sdp"}, base.HeaderValue{"rtsp://" + private + "/"}
				response.Body = []byte("v=0\r\no=- 0 0 IN IP4 127.0.0.2\r\ns=-\r\nc=IN IP4 127.0.0.2\r\nt=0 0\r\nm=audio " + port + " RTP/AVP 0\r\na=control:rtsp://" + private + "/a\r\n")
			case base.Setup:
				response.Header["Transport"] = base.HeaderValue{transport + ";source=127.0.0.2;destination=127.0.0.2;server_port=" + port}
			case base.Play:
				return "$\x00\x00\x0d\x80\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\xff"
			}
			return ""
		})+"/camera", guarded)
	}
	require.ErrorIs(t, drain(pull("rtsp://"+private+"/", "")).err, ErrAddress)
	require.ErrorContains(t, drain(pull("rtsp://SELF/again", "")).err, "too many redirects")
	require.ErrorContains(t, drain(pull("", "RTP/AVP;unicast")).err, "UDP")
	in, err := pull("", "RTP/AVP/TCP;unicast;interleaved=0-1")
	require.NoError(t, err, "it plays, over the first connection")
	require.Equal(t, frame.PCMU, in.Format().Audio)
	in.Close()
}

func TestBadURLIsRefusedWithoutItsSecrets(t *testing.T) {
	for u, problem := range map[string]string{
		"":                                        "must begin with",
		"file:///s3cret":                          "must begin with",
		"/s3cret.mp4":                             "must begin with",
		"concat:s3cret":                           "must begin with",
		"udp://outside.test:1/s3cret":             "must begin with",
		"http:///s3cret":                          "must begin with",
		"http://outside.test:70000/s3cret":        "port",
		"rtsp://admin:s3cret#@outside.test/":      "percent-encode",
		"rtsps://outside.test/#s3cret":            "sha256=",
		"rtsps://outside.test/s3cret#sha256=abcd": "64 hexadecimal digits",
		"rtmp://u:s3cret@outside.test/a":          "application/name",
		"srt://outside.test:1?mode=listener":      "be caller",
		"http://outside.test/" + strings.Repeat("s3cret", 1000): "longer than",
	} {
		err := CheckURL(t.Context(), u, guarded)
		require.ErrorContains(t, err, problem)
		require.NotContains(t, err.Error()+Redact(u), "s3cret")
	}
	server := serveHTTP(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/loop/s3cret" {
			http.Redirect(w, r, r.URL.String(), http.StatusFound)
			return
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	for path, problem := range map[string]string{"/s3cret?token=s3cret": "403 Forbidden", "/loop/s3cret": "too many redirects"} {
		err := drain(Pull(t.Context(), strings.Replace(server, "://", "://user:s3cret@", 1)+path, loopback)).err
		require.ErrorContains(t, err, problem)
		require.NotContains(t, err.Error(), "s3cret")
	}
}

func TestCanceledPullClosesItsConnection(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"http", "https", "rtsp", "rtsps", "rtmp", "rtmps"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		closed := make(chan struct{})
		go func() {
			conn, _ := l.Accept()
			conn.Read(make([]byte, 1))
			cancel()
			io.Copy(io.Discard, conn)
			conn.Close()
			close(closed)
		}()
		require.ErrorIs(t, drain(Pull(ctx, scheme+"://"+l.Addr().String()+"/a/b", loopback)).err, context.Canceled)
		await(t, closed)
		l.Close()
	}
}

func TestSRTListenerIsPulled(t *testing.T) {
	t.Parallel()
	source := encode(t, pictures+noise+likeOBS+"in.mp4")
	content := contentOf(t, encode(t, "-stream_loop 2 -i "+source+" -c copy a.ts"))
	l, err := srt.Listen("srt", "127.0.0.1:0", srt.DefaultConfig())
	require.NoError(t, err)
	defer l.Close()
	go func() {
		if request, err := l.Accept2(); err == nil && request.StreamId() == "camera" && request.SetPassphrase("0123456789") == nil {
			conn, _ := request.Accept()
			time.Sleep(100 * time.Millisecond) // The caller drops what overtakes its handshake.
			conn.Write(content)
		}
	}()
	in, err := Pull(t.Context(), "srt://"+l.Addr().String()+"?streamid=camera&passphrase=0123456789&latency=1000", loopback)
	requireLoop(t, source, firstPictures(50, in, err))
}

func TestRTMPServerIsPulled(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			server, track := &gortmplib.ServerConn{RW: conn}, &gortmplib.Track{Codec: &codecs.MPEG1Audio{}}
			if server.Initialize() != nil || server.AcceptConn() != nil || server.URL.Path != "/live/camera" {
				server.RejectAction()
			} else if w := (&gortmplib.Writer{Conn: server, Tracks: []*gortmplib.Track{track}}); w.Initialize() == nil {
				w.WriteMPEG1Audio(track, time.Second, append([]byte{0xff, 0xfb, 0x10, 0xc0}, make([]byte, 100)...))
				server.Write(onStatus("status", "NetStream.Play.Stop", ""))
			}
			io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	p := drain(Pull(t.Context(), "rtmp://"+l.Addr().String()+"/live/camera", loopback))
	require.NoError(t, p.err)
	require.Equal(t, frame.Format{Audio: frame.MP3, SampleRate: 44100, Channels: 1}, p.Format)
	require.Len(t, p.audio, 1)
	require.ErrorContains(t, drain(Pull(t.Context(), "rtmp://"+l.Addr().String()+"/live/other", loopback)).err, "NetStream.Play.Failed")
}

package input

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/ffmpeg"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// sniffBytes are enough to tell the containers apart.
const sniffBytes = 3 * tsPacketBytes

// container is a format of files, by the name that ffmpeg has for it.
type container string

const (
	containerHLS      container = "hls"
	containerMP4      container = "mp4"
	containerTS       container = "mpegts"
	containerFLV      container = "flv"
	containerMatroska container = "matroska"
	containerOgg      container = "ogg"
	containerWAV      container = "wav"
	containerFLAC     container = "flac"
	containerAudio    container = "mp3" // also ADTS
)

// sniff goes by the content, since names and media types are often wrong.
func sniff(head []byte) (container, error) {
	has := func(offset int, magics ...string) bool {
		return slices.ContainsFunc(magics, func(m string) bool { return bytes.HasPrefix(head[min(offset, len(head)):], []byte(m)) })
	}
	switch {
	case has(0, "#EXTM3U", byteOrderMark+"#EXTM3U"):
		return containerHLS, nil
	case has(4, "ftyp", "styp", "moov", "moof", "sidx", "emsg", "prft", "mdat", "free", "wide"):
		return containerMP4, nil
	case has(0, "FLV\x01"):
		return containerFLV, nil
	case has(0, "\x1a\x45\xdf\xa3"):
		return containerMatroska, nil
	case has(0, "OggS"):
		return containerOgg, nil
	case has(0, "RIFF") && has(8, "WAVE"):
		return containerWAV, nil
	case has(0, "fLaC"):
		return containerFLAC, nil
	case has(0, "ID3"):
		return containerAudio, nil
	}
	for i := range head { // A live stream may begin anywhere.
		if i < tsPacketBytes && has(i, "G") && has(i+tsPacketBytes, "G") && (has(i+2*tsPacketBytes, "G") || len(head) <= i+2*tsPacketBytes) {
			return containerTS, nil
		}
	}
	for i := range head {
		h, ok := parseAudioHeader(head[i:])
		if next, again := parseAudioHeader(head[min(i+h.size, len(head)):]); ok && (i == 0 || again && next.rate == h.rate) {
			return containerAudio, nil
		}
	}
	return "", fmt.Errorf("%w: the URL leads to none of HLS, MP4, MPEG-TS, FLV, Matroska, WebM, Ogg, WAV, FLAC, MP3 and AAC: name the media, not a page that shows it", frame.ErrCodec)
}

// file plays what an HTTP URL leads to.
func (p *puller) file(s *stream) error {
	defer p.startHTTP()()
	s.paced = true
	r := &remote{p: p, ctx: s.ctx, url: p.url}
	defer r.close()
	if err := r.request(0); err != nil {
		return err
	}
	s.endless.Store(r.size < 0)
	head, err := io.ReadAll(io.LimitReader(r, sniffBytes))
	if err != nil {
		return err
	}
	kind, err := sniff(head)
	if err != nil && len(head) == sniffBytes { // Two frames of audio may be longer.
		more, _ := io.ReadAll(io.LimitReader(r, 4<<10))
		head = append(head, more...)
		kind, err = sniff(head)
	}
	all := io.MultiReader(bytes.NewReader(head), r)
	switch kind {
	case "":
		return err
	case containerHLS:
		return p.hls(s, r.final, all)
	case containerMP4:
		r.keep(block{0, head})
		return newMP4(s).read(r)
	case containerTS:
		ts := newTS(s, &unwrapper{})
		_, err := io.Copy(ts, all)
		return cmp.Or(err, ts.flush())
	case containerFLV:
		return readFLV(s, bufio.NewReader(all))
	case containerAudio:
		s.expect(false, true)
		return readAudio(s, bufio.NewReader(all), &unwrapper{})
	case containerMatroska:
		if err = readMatroska(s, all); !errors.As(err, new(otherAudioError)) || ffmpeg.Available() != nil {
			return err
		}
		if err := r.request(0); err != nil {
			return err
		}
		return convert(s, kind, r, "libopus")
	}
	const opusChannels = len("OpusHead") + 1
	if i := bytes.Index(head, []byte("OpusHead")); kind == containerOgg && i >= 0 && i+opusChannels < len(head) && head[i+opusChannels] <= 2 {
		return convert(s, kind, all, "copy")
	}
	return convert(s, kind, all, "libopus")
}

// convert has ffmpeg rewrite a file as Matroska with Opus. ffmpeg is told the container, and can open nothing but its pipes.
func convert(s *stream, kind container, file io.Reader, audio string) error {
	if err := ffmpeg.Available(); err != nil {
		return fmt.Errorf("%w: a file of the format %s: %w", frame.ErrCodec, kind, err)
	}
	process, err := ffmpeg.Start(s.ctx, ffmpeg.Unused, ffmpeg.Words("-threads 1 -analyzeduration 500000"), ffmpeg.Input(string(kind), 0),
		ffmpeg.Words("-map 0:V:0? -map 0:a:0? -c:v copy -c:a %s -ac 2 -b:a 128k -f matroska -live 1 -cluster_time_limit 200 pipe:1", audio))
	if err != nil {
		return err
	}
	defer process.Close()
	process.Yield()
	copied := make(chan error, 1)
	go func() { // ends with the stream's context
		_, err := io.Copy(process.In, file)
		if errors.As(err, new(*fs.PathError)) { // ffmpeg has read all that it wants.
			err = nil
		}
		copied <- err
		process.CloseInput()
	}()
	if err = readMatroska(s, process.Out); err == nil {
		if err = process.Wait(); err != nil {
			err = malformed(err.Error())
		}
	}
	if err != nil {
		s.cancel(ending(err))
	}
	process.Close()
	return cmp.Or(err, <-copied)
}

// readAudio reads MP3 or ADTS, after any ID3 tags. The tag of an HLS segment has its time (RFC 8216 §3.4).
func readAudio(s *stream, r *bufio.Reader, clock *unwrapper) error {
	var at time.Duration
	for {
		header, _ := r.Peek(10)
		if len(header) < 10 || string(header[:3]) != "ID3" {
			break
		}
		size := 10 + int(header[6]&0x7f)<<21 + int(header[7]&0x7f)<<14 + int(header[8]&0x7f)<<7 + int(header[9]&0x7f)
		tag, _ := r.Peek(min(size, r.Size()))
		if _, stamp, ok := bytes.Cut(tag, []byte("com.apple.streaming.transportStreamTimestamp\x00")); ok {
			at = ticks(clock.unwrap((&cursor{rest: stamp}).int64(8)&(1<<33-1), 33), 90000)
		}
		if _, err := r.Discard(size); err != nil {
			return err
		}
	}
	for rest := []byte(nil); ; {
		data := append(make([]byte, 0, len(rest)+4096), rest...)
		n, readErr := r.Read(data[len(rest):cap(data)])
		var err error
		if at, rest, err = s.framedAudio(at, data[:len(rest)+n]); err != nil || errors.Is(readErr, io.EOF) {
			return err
		} else if readErr != nil {
			return readErr
		}
	}
}

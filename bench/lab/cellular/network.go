package cellular

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// Network is the access link of a phone.
type Network struct {
	Name     string
	Down, Up []time.Duration // see testnet.Trace.Times
	Handover time.Duration   // The phone gets another address then; 0 is never.
}

// Limits of a file: half an hour at 50 Mbit/s.
const (
	maxFileBytes = 64 << 20
	maxTime      = 24 * time.Hour
)

// Open returns a generated network for "KIND:SEED" or "KIND". Otherwise name is either of the files NAME.down and NAME.up, or NAME, or a
// single file for both directions.
func Open(name string) (n Network, err error) {
	if kind, text, has := strings.Cut(name, ":"); slices.Contains(Kinds, kind) {
		seed, err := strconv.ParseUint(text, 10, 64)
		if has && err != nil {
			return n, fmt.Errorf("%s: the seed must be a whole number, as in %s:1", name, kind)
		}
		return Generate(kind, seed), nil
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return n, fmt.Errorf("%s is a directory: name one trace in it, as in %s", name, filepath.Join(name, "NAME.down"))
	}
	stem := strings.TrimSuffix(strings.TrimSuffix(name, ".down"), ".up")
	down, up := stem+".down", stem+".up"
	if _, err := os.Stat(name); err == nil && stem == name {
		down, up = name, name
	}
	n.Name = filepath.Base(stem)
	if n.Down, err = read(down); err == nil {
		n.Up, err = read(up)
	}
	if kind, _, has := strings.Cut(name, ":"); has && errors.Is(err, fs.ErrNotExist) && !strings.ContainsAny(name, `/\`) {
		err = fmt.Errorf("%q is no kind of generated network: use one of %s", kind, strings.Join(Kinds, ", "))
	} else if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: a trace is the files NAME.down and NAME.up, one file with another ending for both, or one of %s", err, strings.Join(Kinds, ", "))
	}
	return n, err
}

func read(name string) ([]time.Duration, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return nil, err
	}
	times, err := parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return times, nil
}

func parse(data []byte) (times []time.Duration, err error) {
	const format = "each line is a millisecond at which 1,500 bytes may pass"
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("is larger than %d MiB: keep its first lines", maxFileBytes>>20)
	}
	if data, err = userinput.Text(data); err != nil {
		return nil, err
	}
	line, last := 0, time.Duration(0)
	for text := range bytes.Lines([]byte(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data)))) {
		line++
		if text = bytes.TrimSpace(text); len(text) == 0 {
			continue
		}
		ms, err := strconv.ParseUint(string(text), 10, 32)
		at := time.Duration(ms) * time.Millisecond
		switch {
		case err != nil || at > maxTime:
			return nil, fmt.Errorf("line %d: %.20q is no whole number from 0 to %d: %s", line, text, maxTime.Milliseconds(), format)
		case at < last:
			return nil, fmt.Errorf("line %d: %d comes after %d: sort the file with 'sort -n'", line, ms, last.Milliseconds())
		}
		times, last = append(times, at), at
	}
	if last == 0 {
		return nil, errors.New("has no time above 0: " + format)
	}
	return times, nil
}

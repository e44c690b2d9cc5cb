package config

import (
	"cmp"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

var (
	numericKey  = regexp.MustCompile("(?m)^\\| `([a-z_.]+)`<br>`\\w+` \\| (integer|number|duration) \\|(.*)$")
	statedRange = regexp.MustCompile(`from (\d+[a-z]*) to (\d+[a-z]*)|at least (\d+[a-z]*)`)
)

// A key takes either end of the range that the manual states. One step beyond is refused with the key's name.
func TestKeysHaveTheRangesOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/configuration.md")
	require.NoError(t, err)
	ranges := 0
	for _, row := range numericKey.FindAllStringSubmatch(string(page), -1) {
		key, kind, ends := row[1], row[2], statedRange.FindStringSubmatch(row[3])
		if ends == nil {
			continue
		}
		ranges++
		t.Run(key, func(t *testing.T) {
			load := func(value string) error {
				t.Setenv(EnvName(key), value)
				_, err := loadText(t, "http: {url: 'wss://a.mesh.test', tls: {mode: plain}}\n"+
					"backup: {storage: {folder: /backups, key: "+strings.Repeat("a7", 32)+"}}\n")
				return err
			}
			for direction, end := range map[int]string{-1: cmp.Or(ends[1], ends[3]), 1: ends[2]} {
				if end != "" {
					require.NoError(t, load(end))
					require.ErrorContains(t, load(beyond(t, kind, end, direction)), key+":")
				}
			}
		})
	}
	require.GreaterOrEqual(t, ranges, 15, "the page words its ranges in another way")
}

// beyond returns the next value below (-1) or above (1) one of a type of the manual.
func beyond(t *testing.T, kind, value string, direction int) string {
	if kind == "duration" {
		d, err := userinput.ParseDuration(value)
		require.NoError(t, err)
		return (d + time.Duration(direction)*time.Millisecond).String()
	}
	n, err := strconv.ParseFloat(value, 64)
	require.NoError(t, err)
	step := map[string]float64{"integer": 1, "number": 0.001}[kind]
	return strconv.FormatFloat(n+float64(direction)*step, 'f', -1, 64)
}

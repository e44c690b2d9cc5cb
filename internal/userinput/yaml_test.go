package userinput

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

type sample struct {
	Name   string            `yaml:"name"`
	Keys   map[string]string `yaml:"keys"`
	Listen struct {
		Address string   `yaml:"address"`
		Port    int      `yaml:"port"`
		Seeds   []string `yaml:"seeds"`
		Open    bool     `yaml:"open"`
	} `yaml:"listen"`
	Linger  *Duration       `yaml:"linger"`
	Share   float64         `yaml:"share" unit:"share"`
	Minutes float64         `yaml:"minutes" unit:"minute"`
	Sizes   map[int]float64 `yaml:"sizes"`
	Tiles   []struct {
		Height *int `yaml:"height"`
	} `yaml:"tiles"`
}

func decode(text string) (s sample, err error) {
	err = DecodeYAML([]byte(text), &s, "the manual")
	return s, err
}

// utf16File encodes a file like PowerShell's > and Notepad's "Unicode".
func utf16File(text string, order binary.AppendByteOrder) []byte {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return out
}

func TestDecodeYAMLTolerance(t *testing.T) {
	plain := "# Büro\nname: eu\nlisten:\n  address: \"[::]:7946\"\n  port: 7882\n  seeds: [a:1, b:2]\n  open: true\nlinger: 3s\n"
	want, err := decode(plain)
	require.NoError(t, err)
	require.Equal(t, "[::]:7946", want.Listen.Address)
	for name, text := range map[string]string{
		"byte order mark":        "\ufeff" + plain,
		"CRLF":                   strings.ReplaceAll(plain, "\n", "\r\n"),
		"CR":                     strings.ReplaceAll(plain, "\n", "\r"),
		"UTF-16, marked":         string(utf16File("\ufeff"+plain, binary.LittleEndian)),
		"UTF-16, big-endian":     string(utf16File("\ufeff"+plain, binary.BigEndian)),
		"Windows-1252":           strings.ReplaceAll(plain, "ü", "\xfc"),
		"marked, Windows-1252":   "\ufeff" + strings.ReplaceAll(plain, "ü", "\xfc"),
		"no-break in a comment":  strings.ReplaceAll(plain, "# ", "#\u00a0"),
		"address without quotes": strings.ReplaceAll(plain, `"[::]:7946"`, "[::]:7946"),
		"numbers in quotes":      strings.ReplaceAll(plain, "7882", `"7882"`),
		"yes":                    strings.ReplaceAll(plain, "true", "yes"),
		"a list without [ ]":     strings.ReplaceAll(plain, "[a:1, b:2]", "a:1, b:2"),
		"a comment at the end":   plain + "---\n# nothing\n",
	} {
		got, err := decode(text)
		require.NoError(t, err, name)
		require.Equal(t, want, got, name)
	}
	got, err := decode("listen: {seeds: [[::1]:7946, b:1]}\nlinger: 1d12h\nshare: 70%\nminutes: 1h30m\nsizes: {2: .5, \"3\": 1}")
	require.NoError(t, err)
	require.Equal(t, []string{"[::1]:7946", "b:1"}, got.Listen.Seeds)
	require.Equal(t, 36*time.Hour, time.Duration(*got.Linger))
	require.Equal(t, [2]float64{0.7, 90}, [2]float64{got.Share, got.Minutes})
	require.Equal(t, map[int]float64{2: 0.5, 3: 1}, got.Sizes)
}

// Secrets and names are text, even if YAML would read them as something else.
func TestTextStaysAsWritten(t *testing.T) {
	for _, text := range []string{"1e10", "no", "0123", "12345678901234567890123456789012", "2026-01-02", "0x1F", "1_000", "Yes", "3.10", ".inf"} {
		s, err := decode("name: " + text + "\nkeys: {" + text + ": " + text + "}")
		require.NoError(t, err, text)
		require.Equal(t, text, s.Name)
		require.Equal(t, map[string]string{text: text}, s.Keys)
	}
}

// Release 0.4 deleted these characters, or took them for spaces. Keeping one would turn its secret into another.
func TestInvisibleCharactersAreRefusedOrMeant(t *testing.T) {
	for _, r := range "\u00a0\u202f\u3000\u200b\u2060\ufeff" {
		for _, line := range []string{
			`name: "very-%csecret"`, `name: 'very-%csecret'`, `name: very-secret%c`, `name: "very-secret"%c`,
			"name:%cvery-secret", "%cname: very-secret", `keys: {"a%c": very-secret}`,
		} {
			_, err := decode("share: 1\n" + fmt.Sprintf(line, r) + "\nminutes: 1\n")
			require.ErrorContains(t, err, fmt.Sprintf("line 2 has an invisible character, %U", r), line)
			require.NotContains(t, err.Error(), "secret")
		}
		s, err := decode(fmt.Sprintf(`name: "very-\u%04xsecret"`, r))
		require.NoError(t, err)
		require.Equal(t, "very-"+string(r)+"secret", s.Name)
	}
	_, err := decode("#\u00a0a comment\nname: |\n  first\n  sec\u200bond\n")
	require.ErrorContains(t, err, "line 4 has an invisible character")
	_, err = decode("#\u00a0a comment\nlisten:\n\tport: 1\n")
	require.ErrorContains(t, err, "line 3 is indented with a tab")
}

func TestOtherEncodingsAreNamed(t *testing.T) {
	_, err := ParseYAML([]byte("a: b\nc: [s\xe9cret]\n"))
	require.ErrorContains(t, err, "line 2 is not UTF-8")
	_, err = ParseYAML(utf16File("a: b\n", binary.LittleEndian))
	require.ErrorContains(t, err, "line 1 has a zero byte")
}

func TestDecodeYAMLErrors(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"empty":              {"# nothing\n", "the file is empty"},
		"tab":                {"listen:\n\tport: 1\n", "line 2 is indented with a tab"},
		"Markdown":           {"```yaml\nname: a\n```\n", "line 1 is Markdown"},
		"two documents":      {"name: a\n---\nname: b\n", "second document"},
		"letter swapped":     {"listen: {prot: 1}", `line 1: unknown key "prot": did you mean "listen.port"?`},
		"hyphen, capital":    {"Li-sten: {}", `did you mean "listen"?`},
		"wrong section":      {"port: 1", `did you mean "listen.port"?`},
		"no such key":        {"frobnicate: 1", "(the manual lists all keys)"},
		"key twice":          {"name: a\nshare: 1\nname: b", "line 3: name is already defined on line 1"},
		"section twice":      {"listen: {port: 1}\nlisten: {open: true}", "listen is already defined on line 1: move these keys there"},
		"no space":           {"name:a\n", "a space is missing after a colon"},
		"no space, and more": {"listen:\n  port:1\n  open: true\n", "line 2: a space is missing after the colon"},
		"colon in text":      {"name: a: b\n", "must be in quotes"},
		"at sign":            {"name: @a\n", "line 1: a value that begins with @ must be in quotes"},
		"exclamation mark":   {"keys: {a: !b}", "must be in quotes"},
		"typographic quotes": {"name: “a”", "typographic"},
		"not closed":         {"listen: {seeds: [a\nname: b\n", "not closed"},
		"indentation":        {"listen:\n  port: 1\n   open: true\n", "indented alike"},
		"list for text":      {"name: [a]", "line 1: name: must be text"},
		"text for section":   {"listen: here", "must be keys with values"},
		"map for list":       {"listen: {seeds: {a: 1}}", "listen.seeds: must be a list"},
		"number":             {"listen: {port: many}", `listen.port: "many" is not a number`},
		"half":               {"listen: {port: 1.5}", "not a whole number"},
		"decimal comma":      {"share: '0,5'", "write it as 0.5"},
		"thousands":          {"share: 1,200", "write it as 1200,"},
		"millions":           {"share: 1 200 000", "write it as 1200000,"},
		"thousands by a dot": {"listen: {port: 1.000}", "write it as 1000,"},
		"bool":               {"listen: {open: maybe}", "neither true nor false"},
		"duration":           {"linger: soon", "linger: \"soon\" is not a duration: write it as"},
		"no unit":            {"linger: 30", "a unit to be a duration: write it as 30s"},
		"other encoding":     {"name: B\xfcro", "save it as UTF-8"},
		"unknown anchor":     {"name: *a", "begins with * must be in quotes"},
		"inside a list":      {"tiles: [{hight: 1}]", `did you mean "tiles.height"?`},
		"itself":             {"keys: &a {b: *a}", "keys"},
	} {
		_, err := decode(c.text)
		require.ErrorContains(t, err, c.want, name)
	}
	s, err := decode("name: a\nnme: b\nlinger: soon\nlisten: {port: x, open: yes}")
	require.Len(t, strings.Split(err.Error(), "\n"), 3, "all problems at once")
	require.Equal(t, "a", s.Name, "valid parts are stored")
	require.True(t, s.Listen.Open)
}

func TestErrorsDoNotShowSecrets(t *testing.T) {
	for _, text := range []string{
		"very-secret", "a:very-secret", "a: *very-secret", "a: !very-secret", "a: [very-secret", "a: {very-secret: b}", "a: \"very-secret\\d\"",
		"- a: very-secret", "a: @very-secret", "a: b: very-secret", "a: “very-secret”", "\ta: very-secret", "a: very-secret\xfc", "a: |very-secret",
	} {
		keys := map[string]string{}
		err := DecodeYAML([]byte(text), &keys, "")
		require.Error(t, err, text)
		require.NotContains(t, err.Error(), "very-secret", text)
	}
}

func FuzzDecodeYAML(f *testing.F) {
	for _, seed := range []string{"name: a\nlisten: {port: 1}", "keys: &a {b: *a}", "listen: [::]:1", "<<: [{name: a}]", "\xff\xfea\x00", "tiles: [{height: 1e400}]"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(_ *testing.T, data []byte) {
		var s sample
		_ = DecodeYAML(data, &s, "")
	})
}

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "90s": 90 * time.Second, "1d": 24 * time.Hour, "2w": 14 * 24 * time.Hour, "1.5d": 36 * time.Hour, "1d2h": 26 * time.Hour, "-1d": -24 * time.Hour,
	} {
		got, err := ParseDuration(text + " ")
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
		again, err := ParseDuration(Duration(got).String())
		require.NoError(t, err)
		require.Equal(t, got, again)
	}
	require.Equal(t, "6h", Duration(6*time.Hour).String())
	for _, text := range []string{"", "1", "1 day", "d", "1y", "soon"} {
		_, err := ParseDuration(text)
		require.ErrorContains(t, err, "write it as", text)
	}
}

func TestNearest(t *testing.T) {
	known := []string{"region", "url", "admin-token", "id"}
	for word, want := range map[string]string{"regoin": "region", "Admin_Token": "admin-token", "ur": "url", "uri": "url", "json": "", "xx": "", "": ""} {
		require.Equal(t, want, Nearest(word, known), word)
	}
}

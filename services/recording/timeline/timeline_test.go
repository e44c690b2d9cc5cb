package timeline

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCutTimelineHasItsWholeLines(t *testing.T) {
	joined := Event{At: 5, Type: Joined, Identity: "ada", Name: "Ada\n\"<L>\""}
	text := Append(Append(nil, joined), Event{At: 9, Type: File, File: "TR_A-1.webm"})
	events, err := Read("001-a", bytes.NewReader(text))
	require.NoError(t, err)
	require.Equal(t, []Event{joined, {At: 9, Type: File, File: "001-a/TR_A-1.webm"}}, events)

	events, err = Read("001-a", bytes.NewReader(text[:len(text)-1]))
	require.NoError(t, err)
	require.Equal(t, []Event{joined}, events)
}

func TestTimelineAsAnEditorSavesIt(t *testing.T) {
	events, err := Read("l", strings.NewReader("\ufeff{\"at\":1,\"type\":\"later\",\"new\":2}\r\n\r\n"))
	require.NoError(t, err)
	require.Equal(t, []Event{{At: 1, Type: "later"}}, events)
}

func TestRefusals(t *testing.T) {
	for line, want := range map[string]string{
		`{"format":2}`:                    "upgrade",
		`{"at":-1}`:                       "negative",
		`{"file":"../x"}`:                 "not the name of a file",
		`{"file":".."}`:                   "not the name of a file",
		`{"at":`:                          "001-a/timeline.jsonl, line 1",
		strings.Repeat(" ", maxLineBytes): "buffer full",
	} {
		_, err := Read("001-a", strings.NewReader(line+"\n"))
		require.ErrorContains(t, err, want)
	}
}

func TestMergeKeepsTheOrderOfOneMoment(t *testing.T) {
	a, b := []Event{{At: 2, Type: Joined}, {At: 2, Type: Consent}, {At: 1, Type: File}}, []Event{{At: 2, Type: Ended}}
	require.Equal(t, []Event{a[2], a[0], a[1], b[0]}, Merge(a, b))
}

func FuzzRead(f *testing.F) {
	f.Add(Append(nil, Event{Type: File, File: "a.webm", Speakers: []string{"x"}}))
	f.Fuzz(func(t *testing.T, text []byte) {
		events, _ := Read("leg", bytes.NewReader(text))
		for _, e := range events {
			require.True(t, e.File == "" || strings.HasPrefix(e.File, "leg/") && strings.Count(e.File, "/") == 1, e.File)
		}
	})
}

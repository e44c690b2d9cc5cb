package world

import (
	"encoding/binary"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
)

// The RTTs in this file are made up.

var testNames = Names{
	Regions: map[string]geo.Place{"eu-central-1": {Latitude: 50.12, Longitude: 8.68}},
	Towns:   map[string]geo.Place{"Frankfurt": {Latitude: 50.12, Longitude: 8.68}, "Hyderabad": {Latitude: 17.39, Longitude: 78.49}},
}

func between(t Table, from, to string) Path {
	return t.Path(t.Locate(must(Find(from))[0].Place), t.Locate(must(Find(to))[0].Place))
}

func TestTablesAsSpreadsheetsSaveThem(t *testing.T) {
	unicodeText := must(binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff\tDelhi\tFrankfurt\r\nLahore\t178,5\t\r\nSão Paulo\t\t200\r\n"))))
	for name, text := range map[string]string{
		"list":                "from,to,ms\nLahore,Delhi,178.5\nSão Paulo,Frankfurt,200\n",
		"no header":           "Lahore,Delhi,178.5\nsao paulo,eu-central-1,200",
		"German Excel":        "sep=;\r\nVon;Nach;ms\r\nLahore;Delhi;178,5\r\nSão Paulo;Frankfurt;200,0\r\n;;\r\n",
		"title and note":      "\ufeffPings,,,\n,,,\n,From,To,RTT (ms)\n,Lahore,Delhi,178.5 ms\n,São Paulo,Frankfurt,2.00E+02\n,,,\nSource: our probes,,,\n",
		"other columns":       "min ms,avg ms,Destination,Source\r1,\"178,5\",Delhi,\"Lahore, PK\"\r1,200,Frankfurt,São Paulo\r",
		"median":              "Lahore,Delhi,170\nDelhi,Lahore,178.5\nLahore,Delhi,900\nBrazil,Frankfurt,200\nNew York,Delhi,#N/A",
		"matrix":              "from \\ to (ms),Lahore,Delhi,Frankfurt\nLahore,0,178.5,-\nSão Paulo,NA,,200\n",
		"matrix with ;":       "RTTs\n;Delhi;Frankfurt;\nLahore;178,5\nSão Paulo;;200,0;\n",
		"matrix with remarks": "Delhi,Frankfurt,city,Remarks\n178.5,#DIV/0!,Lahore,slow\n,200,São Paulo,\n",
		"matrix in UTF-16":    string(unicodeText),
	} {
		table, err := ParseTable([]byte(text), testNames)
		require.NoError(t, err, name)
		require.Equal(t, 2, table.Pairs(), name)
		require.Equal(t, Path{178*ms + ms/2, Measured}, between(table, "Lahore", "Delhi"), name)
		require.Equal(t, Path{200 * ms, Measured}, between(table, "Frankfurt am Main", "São Paulo"), name)
	}
}

func TestWrongTables(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   "no RTTs found",
		"from,to,ms\n":                       "no RTTs found",
		"PK\x03\x04":                         "save the sheet as CSV",
		"from,to,ms\nS\xe3o Paulo,Paris,200": "line 2 is not UTF-8",
		"Lahorre,Delhi,178\nCairo,Paris,60":  `line 1: "Lahorre" is not a country or a city of 100,000 people: did you mean "Lahore"?`,
		",Delhi,Pariss\nLahore,178,130":      `did you mean "Paris"?`,
		"Hyderabad,Delhi,30":                 `"Hyderabad, IN" or "Hyderabad, PK"`,
		"from,to,ms\nLahore,Delhi,178,5":     `line 2: "5" is in a column without a heading`,
		"Lahore,Delhi,178,5":                 "more than three values",
		"from,to,rtt (s)\nLahore,Delhi,0.17": "not in milliseconds",
		"Lahore;Paris;1.200":                 "faster than light",
		"Pakistan,Paris,0.13":                "faster than light",
		"Lahore,Delhi,178\n,Paris,130":       "line 2: a place is missing",
		"Cairo,Paris,60\nLahore,Delhi,1-Mar": `line 2: Lahore to Delhi: "1-Mar" is not an RTT`,
		"Lahore,Delhi,0":                     "leave the cell empty",
		"to,ms\nDelhi,178":                   "no RTTs found",
		"Delhi,Paris\n178,130":               "have no names",
		",Delhi,Paris\nLahore,slow,130":      `"slow" is not an RTT`,
		"world,Delhi,100":                    "name a country or a city",
	} {
		_, err := ParseTable([]byte(text), testNames)
		require.ErrorContains(t, err, want, text)
	}
}

func TestDistanceProvesNothingAcrossAnUnmeasuredBorder(t *testing.T) {
	for from, neighbour := range map[string]string{"Lahore": "Delhi", "Cairo": "Tel Aviv", "Ankara": "Tel Aviv"} {
		path := between(Table{}, from, neighbour)
		require.Equal(t, Guessed, path.Basis, from)
		require.Greater(t, path.RTT, between(Table{}, from, "Frankfurt am Main").RTT-10*ms, from)
	}
	require.Equal(t, Estimated, between(Table{}, "Lahore", "Karachi").Basis)
	require.Equal(t, Estimated, between(Table{}, "Paris", "London").Basis)
}

func TestReachOfAMeasurement(t *testing.T) {
	table := must(ParseTable([]byte("Lahore,Frankfurt,300\nParis,London,40\nFrance,Dublin,70\nParis,Dublin,30"), testNames))
	karachi := between(table, "Karachi", "Frankfurt am Main")
	require.Equal(t, Measured, karachi.Basis)
	require.InDelta(t, 316*ms, karachi.RTT, float64(2*ms), "by way of Lahore")
	require.Equal(t, between(Table{}, "Amritsar", "Frankfurt am Main"), between(table, "Amritsar", "Frankfurt am Main"), "50 km from Lahore, but in India")
	require.Equal(t, Estimated, between(table, "Marseille", "London").Basis)
	require.Equal(t, []time.Duration{30 * ms, 70 * ms}, []time.Duration{between(table, "Paris", "Dublin").RTT, between(table, "Lyon", "Dublin").RTT})
	require.Greater(t, between(table, "Lahore", "Amsterdam").RTT, 280*ms, "an unmeasured neighbour of Frankfurt is about as slow")
}

func FuzzParseTable(f *testing.F) {
	for _, seed := range []string{"from,to,ms\nLahore,Delhi,178", ";Delhi\nLahore;1,5e2", "\"a\n1,2", "\xff\xfe,"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		table, err := ParseTable(data, testNames)
		require.NotEqual(t, err != nil, table.Pairs() > 0)
	})
}

func TestAMistypedNumberIsNamed(t *testing.T) {
	for cell, text := range map[string]string{
		"1.130,5": "from;to;ms\nLahore;Mumbai;180,5\nLahore;Paris;1.130,5\n",
		"0.130 s": "from,to,rtt\nLahore,Paris,0.130 s\n",
		"13O":     "Lahore,Paris,13O\nCairo,Paris,60\n",
	} {
		_, err := ParseTable([]byte(text), Names{})
		require.ErrorContains(t, err, `"`+cell+`" is not an RTT`)
	}
}

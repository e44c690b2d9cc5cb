package edge

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
)

var dublin = geo.Place{Latitude: 53.35, Longitude: -6.26}

func TestOriginsGroupClientsByCoarsePlace(t *testing.T) {
	cairo := geo.Place{Latitude: 30.04, Longitude: 31.24, Country: "EG", City: "Cairo"}
	giza := geo.Place{Latitude: 30.01, Longitude: 31.21, Country: "EG", City: "Giza"}
	office := &nearest.Rule{Name: "Office", Place: &geo.Place{Latitude: 30.04, Longitude: 31.24}}
	s := summarizeOrigins(dublin, []placedClient{
		{place: giza, known: true, rtt: time.Hour},
		{place: cairo, known: true, rtt: 70 * time.Millisecond},
		{place: cairo, known: true, rtt: 80 * time.Millisecond},
		{place: cairo, known: true},
		{place: *office.Place, known: true, rule: office, rtt: 60 * time.Millisecond},
		{place: dublin, known: true, rule: &nearest.Rule{Region: "eu-west"}, rtt: 9 * time.Millisecond},
		{rtt: 10 * time.Millisecond},
		{rtt: 20 * time.Millisecond},
	})
	view, err := json.Marshal(s.view)
	require.NoError(t, err)
	require.JSONEq(t, `{"places": [
		{"known": true, "country": "EG", "city": "Cairo", "latitude": 30, "longitude": 31, "clients": 4, "measured": 3, "rtt_ms": 80, "distance_km": 3975},
		{"known": false, "latitude": 0, "longitude": 0, "clients": 2, "measured": 2, "rtt_ms": 15},
		{"known": true, "by_rule": true, "rule": "Office", "latitude": 30, "longitude": 31, "clients": 1, "measured": 1, "rtt_ms": 60, "distance_km": 3975},
		{"known": true, "by_rule": true, "latitude": 53, "longitude": -6, "clients": 1, "measured": 1, "rtt_ms": 9}
	]}`, string(view))
	require.Len(t, s.countries, 2)
	require.Equal(t, s.view.Places[0].ClientGroup, s.countries["EG"])
	require.Equal(t, 4, s.countries[unknownCountry].Clients)
}

func TestOriginsAreBounded(t *testing.T) {
	var clients []placedClient
	for i := range 1 << 16 { // A database may have any two bytes as a country.
		place := geo.Place{Latitude: float64(i%180 - 90), Longitude: float64(i/180%360 - 180), Country: string([]byte{byte(i), byte(i >> 8)})}
		clients = append(clients, placedClient{place: place, known: true})
	}
	s := summarizeOrigins(dublin, clients)
	require.Len(t, s.countries, 26*26+1)
	require.Len(t, s.view.Places, maxViewOrigins)
	total := s.view.ClientsLeftOut
	for _, o := range s.view.Places {
		total += o.Clients
	}
	require.Equal(t, len(clients), total)
}

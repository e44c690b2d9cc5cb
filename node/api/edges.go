package api

import (
	"cmp"
	"errors"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Edges is the answer of GET /v1/edges.
type Edges struct {
	Client      ClientPlace `json:"client"`
	Edges       []Edge      `json:"edges"`                 // best first
	Attribution string      `json:"attribution,omitempty"` // has to be shown together with Client
	OpenTokens  bool        `json:"open_tokens"`           // POST /v1/edge needs no token
	Why         *Why        `json:"why,omitempty"`         // only with ?explain=1
}

// Edge is one entry of Edges and of TokenResponse.
type Edge struct {
	Node          mesh.NodeID `json:"node"`
	Region        mesh.Region `json:"region"`
	URL           string      `json:"url"`                   // for LiveKit client SDKs; it outlives the node (mesh.URLs)
	HTTP          string      `json:"http"`                  // this node alone, for measuring it: http:// or https://
	DistanceKM    *float64    `json:"distance_km,omitempty"` // absent if the client's location is unknown
	ExpectedRTTMs *float64    `json:"expected_rtt_ms,omitempty"`
	Load          float64     `json:"load"` // 0 to 1
	Draining      bool        `json:"draining"`
	Probe         bool        `json:"probe,omitempty"`    // a client that can should measure these edges, and take the least sum with ExtraMs
	ExtraMs       float64     `json:"extra_ms,omitempty"` // for the room and the load; only with Probe
	RTTMs         *float64    `json:"rtt_ms,omitempty"`   // set by a client that has measured the edge
	Score         *Score      `json:"score,omitempty"`    // only with ?explain=1
}

const (
	fakeAddressQuery  = "client_ip"
	fakeAddressHeader = "X-Meridian-Client-IP"
)

func (a *API) edges(w http.ResponseWriter, r *http.Request) {
	q, ok := a.edgeQuery(w, r)
	if !ok {
		return
	}
	if err := a.addRoom(r, &q); err != nil {
		httpapi.JSON.Write(w, requestError(err))
		return
	}
	list := a.rank(r, q)
	if list.Refusal != nil {
		httpapi.JSON.Write(w, pinRefusal(w, list.Refusal))
		return
	}
	if list.Why != nil {
		list.Why.AddressIgnored = r.URL.Query().Get(fakeAddressQuery) != "" && !a.mayNameAddress(r)
	}
	httpapi.WriteJSON(w, http.StatusOK, Edges{
		Client: list.Client, Edges: edgesOf(list), Attribution: list.Attribution, OpenTokens: a.cfg.TokenPolicy == TokensOpen, Why: list.Why,
	})
}

// addRoom adds the room of a request's access token to a query, or the one that an operator names. Others may not learn where a room is. The list needs
// no token, so one that is invalid is left for the join to refuse.
func (a *API) addRoom(r *http.Request, q *EdgeQuery) error {
	if raw, ok := token.FromRequest(r); ok {
		if claims, err := a.verify(raw); err == nil && claims.Grant.RoomJoin {
			if err := q.setRoom(claims); err != nil {
				return err
			}
		}
	}
	name := r.URL.Query().Get("room")
	if name == "" || name == q.Room.Local() && !r.URL.Query().Has("project") {
		return nil
	}
	if !a.MayReadStatus(r) {
		return httpapi.New(http.StatusForbidden, "only an operator may name a room", "send http.admin_token as 'Authorization: Bearer …', or a token for the room as access_token")
	}
	in, err := mesh.ParseProject(cmp.Or(r.URL.Query().Get("project"), mesh.DefaultProject.String()))
	if err != nil {
		return httpapi.New(http.StatusBadRequest, err.Error(), "name a project that GET /v1/projects lists")
	}
	q.Pin = ""
	if q.Room, err = in.ParseRoom(name); err != nil {
		return httpapi.New(http.StatusBadRequest, err.Error(), "name a room that GET /v1/mesh lists")
	}
	return nil
}

// setRoom adds the room of a token to a query, with the token's pin.
func (q *EdgeQuery) setRoom(c *token.Claims) (err error) {
	q.Room = c.Room()
	if q.Pin, err = c.Pin(); err != nil {
		return httpapi.New(http.StatusBadRequest, "the token's roomConfig: "+err.Error(), "create another token")
	}
	return nil
}

// pinRefusal converts EdgeList.Refusal.
func pinRefusal(w http.ResponseWriter, err error) *httpapi.Error {
	if errors.Is(err, ErrUnavailable) {
		w.Header().Set("Retry-After", "2")
		return httpapi.New(http.StatusServiceUnavailable, err.Error(), "GET /v1/status lists the nodes of each region")
	}
	return httpapi.New(http.StatusForbidden, err.Error(), "check the tag meridian.regions in the token's roomConfig")
}

// requestError blames the request for an error without a status.
func requestError(err error) *httpapi.Error {
	if e, ok := errors.AsType[*httpapi.Error](err); ok {
		return e
	}
	return httpapi.New(http.StatusBadRequest, err.Error(), "correct the request")
}

// edgeQuery reads the query of a request. If it is malformed, edgeQuery sends the error and reports false.
func (a *API) edgeQuery(w http.ResponseWriter, r *http.Request) (q EdgeQuery, ok bool) {
	q, err := a.EdgeQueryOf(r)
	if err != nil {
		httpapi.JSON.Write(w, requestError(err))
	}
	return q, err == nil
}

// EdgeQueryOf returns the address of a request's client, and what it asks for. An operator may ask for any address.
func (a *API) EdgeQueryOf(r *http.Request) (q EdgeQuery, err error) {
	q.Client, q.Trial = ClientAddr(r, a.cfg.TrustedProxies), true
	values := r.URL.Query()
	if fake := cmp.Or(values.Get(fakeAddressQuery), r.Header.Get(fakeAddressHeader)); fake != "" && a.mayNameAddress(r) {
		if q.Client = parseHop(fake); !q.Client.IsValid() {
			return q, httpapi.New(http.StatusBadRequest, fakeAddressQuery+" is not an IP address", "use one like 203.0.113.7 or 2001:db8::7")
		}
	}
	if values.Has("explain") {
		if q.Explain, err = strconv.ParseBool(cmp.Or(values.Get("explain"), "1")); err != nil {
			return q, httpapi.New(http.StatusBadRequest, "explain is neither 1 nor 0", "use ?explain=1")
		}
	}
	if s := values.Get("region"); s != "" {
		if q.Region, err = mesh.ParseRegion(s); err != nil {
			return q, httpapi.New(http.StatusBadRequest, err.Error(), "use a region that GET /v1/edges lists")
		}
	}
	return q, nil
}

func (a *API) mayNameAddress(r *http.Request) bool {
	return a.cfg.AllowFakeAddress || a.isAdministrator(r)
}

func (a *API) rank(r *http.Request, q EdgeQuery) EdgeList {
	list := a.deps.Edges(r.Context(), q)
	a.metrics.places.WithLabelValues(strconv.FormatBool(list.Client.Known)).Inc()
	return list
}

func edgesOf(list EdgeList) []Edge {
	edges := make([]Edge, 0, len(list.Edges))
	for _, e := range list.Edges {
		out := Edge{
			Node: e.Node, Region: e.Region, URL: e.URL, HTTP: mesh.HTTPURL(e.ClientURL),
			Load: round(e.Load, 1000), Draining: e.Draining, Probe: e.Probe, Score: e.Score,
		}
		if e.Probe {
			out.ExtraMs = inMs(e.Extra)
		}
		if e.Distance >= 0 {
			km := round(e.Distance, 1)
			out.DistanceKM = &km
		}
		if e.ExpectedRTT > 0 {
			ms := inMs(e.ExpectedRTT)
			out.ExpectedRTTMs = &ms
		}
		edges = append(edges, out)
	}
	return edges
}

// round rounds to multiples of 1/steps. NaN and infinity, which JSON cannot represent, become 0.
func round(x, steps float64) float64 {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return 0
	}
	return math.Round(x*steps) / steps
}

// inMs returns a duration in milliseconds, with one decimal.
func inMs(d time.Duration) float64 { return round(float64(d)/float64(time.Millisecond), 10) }

// regionsBody is the answer of GET /settings/regions.
type regionsBody struct {
	Regions []region `json:"regions"`
}

type region struct {
	Region   mesh.Region `json:"region"`
	URL      string      `json:"url"`
	Distance string      `json:"distance"` // metres, a string because protojson writes int64 so; 0 if unknown
}

// regions responds like LiveKit Cloud, with the best edge of each region. Client SDKs request this from LiveKit Cloud only (isCloud in
// livekit/server-sdk-go, regionurlprovider.go, and in livekit-client, src/room/utils.ts). Clients of this mesh find their edge by DNS (geo/nameserver), or
// by an application that requests /v1/edge, as the web page does.
func (a *API) regions(w http.ResponseWriter, r *http.Request) {
	raw, ok := token.FromRequest(r)
	if !ok {
		httpapi.JSON.Write(w, httpapi.New(http.StatusUnauthorized, "an access token is missing", "send it as 'Authorization: Bearer …'"))
		return
	}
	claims, err := a.verify(raw)
	if err == nil && claims.SHA256 != "" {
		err = errors.New("invalid token: it is the signature of a webhook")
	}
	if err != nil {
		httpapi.JSON.Write(w, httpapi.New(http.StatusUnauthorized, err.Error(), "create a new token with a key of this mesh, as 'meridian token' does"))
		return
	}
	if err := a.admit(w, claims.Project); err != nil {
		httpapi.JSON.Write(w, requestError(err))
		return
	}
	q, ok := a.edgeQuery(w, r)
	if !ok {
		return
	}
	if claims.Grant.RoomJoin {
		if err := q.setRoom(claims); err != nil {
			httpapi.JSON.Write(w, requestError(err))
			return
		}
	}
	list := a.rank(r, q)
	if list.Refusal != nil {
		httpapi.JSON.Write(w, pinRefusal(w, list.Refusal))
		return
	}
	body := regionsBody{Regions: []region{}}
	seen := make(map[mesh.Region]bool)
	for _, e := range list.Edges {
		// Clients fail over to these edges, so a draining node is included only if it is the first choice.
		if seen[e.Region] || e.Draining && len(body.Regions) > 0 {
			continue
		}
		seen[e.Region] = true
		metres := int64(max(0, round(e.Distance, 1)*1000))
		body.Regions = append(body.Regions, region{Region: e.Region, URL: e.URL, Distance: strconv.FormatInt(metres, 10)})
	}
	w.Header().Set("Cache-Control", "private, max-age=30")
	httpapi.WriteJSON(w, http.StatusOK, body)
}

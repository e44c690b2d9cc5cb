package cluster

import (
	"context"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// Other nodes see the address from which this node's packets come. Each question for it has a connection of its own, unlike all other requests of the
// cluster: the asking node may be no member yet, its pooled connections may lead to an address that it has lost, and only a handshake proves that the
// answers to an address arrive. The question and its answer are one message of JSON each, on the only stream.

const (
	observers        = 3 // members that are asked, for each family of addresses
	strangers        = 6 // seeds, and as many other addresses, that are asked while there are too few members
	knockers         = 2 // nodes that send a test packet
	maxCallers       = 8
	callerLifetime   = time.Minute
	observeTimeout   = 4 * time.Second
	observeBytes     = 1 << 10
	observeParallel  = 8                // questions of one node that are answered at a time
	absentCountsUpTo = 15 * time.Second // A former member counts as a second witness for so long after the last news of it.
)

// observeQuestion asks for the address of its sender.
type observeQuestion struct {
	Knock netip.AddrPort `json:",omitzero"`  // The node sends a test packet there before it answers.
	Token []byte         `json:",omitempty"` // 12 bytes in that packet
}

type observeAnswer struct {
	Seen   netip.Addr
	Others []netip.AddrPort `json:",omitempty"` // some further members, for a node that knows none
}

// Observation is the address at which another node sees this one.
type Observation struct {
	Node mesh.NodeID
	Seen netip.Addr
}

// Contact is a node with its mesh address, and when it was last there.
type Contact struct {
	Node mesh.NodeID
	Addr netip.AddrPort
	Seen time.Time
}

// ObserverDeps has what Observers need of their node. All are required.
type ObserverDeps struct {
	Net    *meshnet.Network
	Seeds  func(context.Context) []netip.AddrPort
	Absent func() []Contact                                             // returns former members
	Knock  func(ctx context.Context, to netip.AddrPort, token [12]byte) // sends a test packet
	Called func()                                                       // called when another node has begun to ask; must not block
}

// Observers asks a few other nodes at which address they see this one, and tells them theirs. It is safe for concurrent use.
type Observers struct {
	cluster *Cluster
	deps    ObserverDeps

	mu       sync.Mutex
	callers  map[mesh.NodeID]Contact // guarded by mu; nodes that have asked from an address that gossip does not list
	referred []netip.AddrPort        // guarded by mu; the members that the last answers have named
	answered []Contact               // guarded by mu; the nodes that have given those answers
	serving  map[mesh.NodeID]int     // guarded by mu
}

// NewObservers answers other nodes as soon as the network runs. Asking needs neither that nor Cluster.Run.
func NewObservers(c *Cluster, deps ObserverDeps) *Observers {
	o := &Observers{cluster: c, deps: deps, callers: map[mesh.NodeID]Contact{}, serving: map[mesh.NodeID]int{}}
	deps.Net.Handle(meshnet.ALPNObserve, o.serve)
	return o
}

// Ask returns what some other nodes see, as far as they answer before ctx ends. only reports that no second node is known that could answer.
func (o *Observers) Ask(ctx context.Context) (seen []Observation, only bool) {
	asked, few := o.choose()
	var ofSeeds []*observeAnswer
	var seeds []Contact
	var wg sync.WaitGroup
	if few {
		others := slices.Clone(asked)
		wg.Go(func() { // The others do not wait for the names of the seeds to be resolved.
			seeds = o.unlisted(shuffled(o.deps.Seeds(ctx)), others)
			ofSeeds = o.askAll(ctx, seeds)
		})
	}
	answers := o.askAll(ctx, asked)
	wg.Wait()
	asked, answers = append(asked, seeds...), append(answers, ofSeeds...)

	known := map[mesh.NodeID]bool{}
	var answered []Contact
	var referred []netip.AddrPort
	for i, a := range answers {
		if a != nil {
			known[asked[i].Node] = true
			seen, answered = append(seen, Observation{asked[i].Node, a.Seen.Unmap().WithZone("")}), append(answered, asked[i])
			referred = append(referred, a.Others[:min(len(a.Others), observers)]...)
		}
	}
	for _, m := range o.members() {
		known[m.ID] = true
	}
	for _, c := range o.deps.Absent() {
		if time.Since(c.Seen) < absentCountsUpTo {
			known[c.Node] = true
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.answered, o.referred = answered, slices.DeleteFunc(referred, func(a netip.AddrPort) bool { return !mesh.IsPublic(a.Addr()) })
	return seen, len(known) == 1 && len(o.referred) == 0
}

// askAll asks some nodes at once, and writes into each contact which node has answered.
func (o *Observers) askAll(ctx context.Context, asked []Contact) []*observeAnswer {
	answers := make([]*observeAnswer, len(asked))
	var wg sync.WaitGroup
	for i := range asked {
		wg.Go(func() { asked[i].Node, answers[i] = o.exchange(ctx, asked[i], &observeQuestion{}) })
	}
	wg.Wait()
	return answers
}

// Knock has up to two other nodes send a test packet with a token to a public address, and returns when they have.
func (o *Observers) Knock(ctx context.Context, to netip.AddrPort, token [12]byte, except []mesh.NodeID) {
	o.mu.Lock()
	able := slices.Clone(o.answered)
	o.mu.Unlock()
	for _, m := range o.members() {
		able = append(able, Contact{Node: m.ID, Addr: m.MeshAddr})
	}
	var wg sync.WaitGroup
	var asked []mesh.NodeID
	for _, c := range able {
		if len(asked) < knockers && !slices.Contains(except, c.Node) && !slices.Contains(asked, c.Node) {
			asked = append(asked, c.Node)
			wg.Go(func() { o.exchange(ctx, c, &observeQuestion{Knock: to, Token: token[:]}) })
		}
	}
	wg.Wait()
}

// members returns the other members that can answer, in random order, but those of other regions first.
func (o *Observers) members() []mesh.NodeInfo {
	var region mesh.Region
	var near, far []mesh.NodeInfo
	all := slices.Clone(o.cluster.Members())
	if at := slices.IndexFunc(all, func(m mesh.NodeInfo) bool { return m.ID == o.cluster.self }); at >= 0 {
		region = all[at].Region
	}
	for _, m := range shuffled(all) {
		switch {
		case m.ID == o.cluster.self:
		case m.Region == region:
			near = append(near, m)
		default:
			far = append(far, m)
		}
	}
	return append(far, near...)
}

// choose returns the nodes to ask, and whether so few are members that the seeds are needed too. A member with a private address is left out,
// because it would see a private one.
func (o *Observers) choose() (chosen []Contact, few bool) {
	taken := map[bool]int{} // by whether the address is one of IPv4
	for _, m := range o.members() {
		other := m.IPv6
		if m.MeshAddr.Addr().Is6() {
			other = m.IPv4
		}
		for _, a := range []netip.Addr{m.MeshAddr.Addr(), other} {
			if mesh.IsPublic(a) && mesh.IsPublic(m.MeshAddr.Addr()) && taken[a.Is4()] < observers {
				taken[a.Is4()]++
				chosen = append(chosen, Contact{Node: m.ID, Addr: netip.AddrPortFrom(a, m.MeshAddr.Port())})
			}
		}
	}
	if max(taken[true], taken[false]) >= 2 {
		return chosen, false
	}
	return append(chosen, o.strangers()...), true
}

// strangers returns some addresses of nodes that gossip does not list there: callers, the members that the last answers have named, and former members.
func (o *Observers) strangers() []Contact {
	alone := o.alone()
	var callers, referred, absent []netip.AddrPort
	o.mu.Lock()
	o.forgetCallersLocked()
	for _, c := range o.callers {
		callers = append(callers, c.Addr)
	}
	if alone {
		referred = slices.Clone(o.referred)
	}
	o.mu.Unlock()
	for _, c := range o.deps.Absent() {
		absent = append(absent, c.Addr)
	}
	return o.unlisted(slices.Concat(callers, referred, shuffled(absent)), nil)
}

func (o *Observers) alone() bool {
	return !slices.ContainsFunc(o.cluster.Members(), func(m mesh.NodeInfo) bool { return m.ID != o.cluster.self })
}

// unlisted returns the first few addresses that are neither those of members nor asked already. Only a node that is alone asks at private ones.
func (o *Observers) unlisted(addrs []netip.AddrPort, asked []Contact) (chosen []Contact) {
	listed, alone := map[netip.AddrPort]bool{}, o.alone()
	for _, m := range o.cluster.Members() {
		listed[m.MeshAddr] = true
	}
	for _, c := range asked {
		listed[c.Addr] = true
	}
	for _, a := range addrs {
		if len(chosen) < strangers && !listed[a] && (alone || mesh.IsPublic(a.Addr())) {
			listed[a], chosen = true, append(chosen, Contact{Addr: a})
		}
	}
	return chosen
}

func (o *Observers) forgetCallersLocked() {
	maps.DeleteFunc(o.callers, func(_ mesh.NodeID, c Contact) bool { return time.Since(c.Seen) > callerLifetime })
}

// exchange asks one node, or whichever is at the address if the contact names none. The answer is nil if there is none.
func (o *Observers) exchange(ctx context.Context, to Contact, q *observeQuestion) (mesh.NodeID, *observeAnswer) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	c, err := o.deps.Net.Dial(ctx, to.Addr, to.Node, meshnet.ALPNObserve)
	if err != nil {
		o.cluster.log.Debug("node does not tell this one's address", "addr", to.Addr, "err", err)
		return "", nil
	}
	defer closeWith(ctx, c)()
	s, err := c.OpenStream(ctx)
	if err != nil || c.Peer() == o.cluster.self || sendOn(s, q) != nil {
		return "", nil
	}
	a, err := receiveOn[observeAnswer](s)
	if err != nil {
		return "", nil
	}
	return c.Peer(), a
}

// serve answers the one question of a connection.
func (o *Observers) serve(c *meshnet.Conn) {
	ctx, cancel := context.WithTimeout(o.cluster.ctx, observeTimeout)
	defer cancel()
	defer closeWith(ctx, c)()
	defer o.countServed(c.Peer(), -1)
	if o.countServed(c.Peer(), 1) > observeParallel || c.Peer() == o.cluster.self {
		return
	}
	s, err := c.AcceptStream(ctx)
	if err != nil {
		return
	}
	q, err := receiveOn[observeQuestion](s)
	if err != nil {
		return
	}
	if len(q.Token) == 12 && mesh.IsPublic(q.Knock.Addr()) && q.Knock.Port() != 0 {
		o.deps.Knock(ctx, q.Knock, [12]byte(q.Token))
	}
	a, listed := &observeAnswer{Seen: c.RemoteAddr().Addr()}, false
	for _, m := range o.members() {
		if m.ID == c.Peer() {
			listed = m.MeshAddr.Addr() == a.Seen
		} else if len(a.Others) < observers && mesh.IsPublic(m.MeshAddr.Addr()) {
			a.Others = append(a.Others, m.MeshAddr)
		}
	}
	if !listed && o.noteCaller(Contact{c.Peer(), c.RemoteAddr(), time.Now()}) {
		o.deps.Called()
	}
	if sendOn(s, a) == nil {
		<-c.Done() // The asking node closes the connection when it has the answer.
	}
}

// countServed changes the number of a node's questions that are being answered, and returns it.
func (o *Observers) countServed(id mesh.NodeID, by int) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := o.serving[id] + by
	if o.serving[id] = n; n == 0 {
		delete(o.serving, id)
	}
	return n
}

// noteCaller remembers a node that can be asked in turn, and reports whether it is a new one.
func (o *Observers) noteCaller(c Contact) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.forgetCallersLocked()
	_, known := o.callers[c.Node]
	if !known && len(o.callers) >= maxCallers {
		return false
	}
	o.callers[c.Node] = c
	return !known
}

// closeWith closes a connection when ctx ends, or when the returned function is called.
func closeWith(ctx context.Context, c *meshnet.Conn) func() {
	end := func() { _ = c.Close(meshnet.CodeOK, "") }
	stop := context.AfterFunc(ctx, end)
	return func() { stop(); end() }
}

func sendOn[T any](s *meshnet.Stream, message *T) error {
	b, err := encode(message)
	if err != nil {
		return err
	}
	return meshnet.WriteBytes(s, b)
}

func receiveOn[T any](s *meshnet.Stream) (*T, error) {
	b, err := meshnet.ReadBytes(s, observeBytes)
	if err != nil {
		return nil, err
	}
	return decode[T](b)
}

func shuffled[T any](list []T) []T {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

// Package testhosts provides emulated machines for tests, each with its own interfaces and addresses, joined by networks, with real
// nodes and a real client on them.
//
//	n := testhosts.New(t)
//	eu := n.Host("eu", "eth0@office 10.1.0.10/24 fd01::10/64", "eth1@world 203.0.113.10/24 mtu 1280")
//	us := n.Host("us", "eth0@world 203.0.113.20/24")
//	alice := n.Host("alice", "eth0@office 10.1.0.2/24")
//	first := eu.Start(testhosts.Settings{"media.addresses": []string{"10.1.0.10"}}) // keys as in deploy/meridian.yaml
//	second := us.Start(nil)                                                       // joins the first; returns when /readyz says so
//	alice.Call(first)                                                             // fails the test unless pictures arrive
//	eu.IP("addr add 10.1.0.11/24 dev eth0", "link set eth1 down")                 // while the node runs
//	alice.NFT("table inet f { chain out { type filter hook output priority 0; udp dport 7882 drop; }; }")
//	alice.Test("TestClient", "URL="+first.URL) // a test of the same package, run on the host
//	second.Kill()
//	second.Restart(nil) // with the same data folder
//
// Each host is a network namespace (bench/lab/netns). A network is a bridge, created when the first host names it. Addresses are
// usable at once: IPv6 addresses passed to Host skip duplicate address detection; those added with Host.IP do so only with the
// option nodad.
//
// All methods fail the test on errors, with the output of the program that failed. Everything is removed when the test ends. A
// failed test prints the end of each node's log. The program is built once and kept in Go's build cache.
//
// New skips the test if it cannot create namespaces, and NFT skips it without the nft command.
package testhosts

//go:build long

package helm

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"testing"

	"github.com/pion/stun/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testhosts"
)

const (
	gatewayAddress = "203.0.113.1"
	ingressAddress = "203.0.113.5"
	stunServer     = "203.0.113.6:3478"
)

// cloud is a cluster with machines, in network namespaces that have no way out:
//
//	client, ingress, STUN ─ 203.0.113.0/24 ─ gateway ─ 10.0.0.0/24 ─ control plane, machines ─ 10.244.N.0/24 ─ pods
//
// The gateway gives machine 10.0.0.N the public address 198.51.100.N by a 1:1 NAT. It passes packets for a load balancer, in 192.0.2.0/24, unchanged
// to a machine whose health check succeeds, as Google's does. A machine masquerades its pods' packets with random ports.
type cloud struct {
	*cluster
	net      *testhosts.Net
	gateway  *testhosts.Host
	machines map[string]*testhosts.Host
	proxies  []*testhosts.Host      // the machines with a kube-proxy
	running  map[string]*runningPod // by UID
	started  int                    // pods so far
	names    string                 // lines of /etc/hosts for the public DNS
	hold     string                 // the step before which deleted pods wait: "preStop", "SIGTERM" or none
}

func newCloud(t *testing.T) *cloud {
	c := &cloud{net: testhosts.New(t), machines: map[string]*testhosts.Host{}, running: map[string]*runningPod{}}
	c.cluster = startCluster(t, c.net.Host("control", "eth0@vpc 10.0.0.2/24"), "10.0.0.2")
	c.start(c.on, "kube-scheduler", "--kubeconfig", c.kubeconfig, "--leader-elect=false", "--secure-port", "0")
	c.gateway = c.net.Host("gateway", "eth0@world "+gatewayAddress+"/24", "eth1@vpc 10.0.0.1/24")
	route(c.gateway, "eth0", "eth1")
	c.gateway.NFT(`table ip nat11 { chain in { type filter hook prerouting priority -300; ip daddr 10.0.0.0/8 iifname eth0 drop; }; }`)
	c.serveSTUN()
	return c
}

// route makes a host a router that sends no redirects, and takes packets from any source.
func route(h *testhosts.Host, devices ...string) {
	h.Sysctl("ipv4/ip_forward", "1")
	for _, device := range append(devices, "all") {
		h.Sysctl("ipv4/conf/"+device+"/send_redirects", "0")
		h.Sysctl("ipv4/conf/"+device+"/rp_filter", "0")
	}
}

// outside creates a host on the Internet.
func (c *cloud) outside(name, address string) *testhosts.Host {
	h := c.net.Host(name, "eth0@world "+address+"/24")
	h.IP("route add default via " + gatewayAddress)
	return h
}

// addMachine adds machine number n with a disk, and the label pool. Its kube-proxy sends pods' packets for any load balancer of the cluster straight to
// the pod behind it; a machine without one is like that of another cluster.
func (c *cloud) addMachine(n int, pool string, kubeProxy bool) {
	name, address := fmt.Sprint("machine-", n), fmt.Sprint("10.0.0.", n)
	m := c.net.Host(name, "eth0@vpc "+address+"/24", fmt.Sprintf("pods@%s 10.244.%d.1/24", name, n))
	route(m, "eth0", "pods")
	m.IP("route add default via 10.0.0.1")
	m.NFT(`table ip cni { chain out { type nat hook postrouting priority 110; ip saddr 10.244.0.0/16 ip daddr != 10.0.0.0/8 masquerade fully-random; }; }`)
	c.machines[name] = m
	c.gateway.IP(fmt.Sprintf("route add 10.244.%d.0/24 via %s", n, address))
	c.gateway.NFT(fmt.Sprintf(`table ip nat11 {
		chain out%[1]d { type filter hook prerouting priority -200; ip saddr 10.0.0.%[1]d ip daddr != 10.0.0.0/8 ip saddr set 198.51.100.%[1]d; }
		chain in%[1]d { type filter hook prerouting priority -190; ip daddr 198.51.100.%[1]d ip daddr set 10.0.0.%[1]d; }
	}`, n))

	c.send("POST", at("", "nodes"), fields{
		"metadata": fields{"name": name, "labels": fields{"kubernetes.io/hostname": name, "pool": pool}},
		"status": fields{
			"addresses": []fields{{"type": "InternalIP", "address": address}}, "conditions": []fields{{"type": "Ready", "status": "True"}},
			"allocatable": fields{"cpu": "8", "memory": "8Gi", "pods": "10"},
		},
	})
	c.send("POST", at("", "persistentvolumes"), fields{
		"metadata": fields{"name": name},
		"spec":     fields{"capacity": fields{"storage": "1Gi"}, "accessModes": []string{"ReadWriteOnce"}, "hostPath": fields{"path": "/unused"}},
	})
	if kubeProxy { // The zeros leave the settings of this machine's kernel alone.
		c.proxies = append(c.proxies, m)
		c.start(m, "kube-proxy", "--kubeconfig", c.kubeconfig, "--hostname-override", name, "--proxy-mode", "nftables", "--cluster-cidr", "10.244.0.0/16",
			"--oom-score-adj", "0", "--conntrack-max-per-core", "0", "--conntrack-tcp-timeout-established", "0", "--conntrack-tcp-timeout-close-wait", "0")
	}
}

// proxiesKnowNodePorts reports whether every kube-proxy has rules for the node ports of a namespace. Pods wait for that, because here they start
// within milliseconds. A flow that begins before the rules stays untranslated until a pod behind the port is ready (CleanStaleEntries in
// Kubernetes' pkg/proxy/conntrack), and the first pods of a mesh need these flows to become ready.
func (c *cloud) proxiesKnowNodePorts(namespace string) bool {
	services := list[service](c.cluster, at(namespace, "services"))
	for _, m := range c.proxies {
		rules := m.Run("nft", "list", "ruleset")
		for _, s := range services {
			if s.Spec.Type == "NodePort" && !strings.Contains(rules, namespace+"/"+s.Metadata.Name) {
				return false
			}
		}
	}
	return true
}

// balance gives the Services of type LoadBalancer the addresses that they ask for, and routes each address to a healthy machine.
func (c *cloud) balance() {
	for _, s := range list[service](c.cluster, at("", "services")) {
		if s.Spec.Type != "LoadBalancer" {
			continue
		}
		if len(s.Status.LoadBalancer.Ingress) == 0 {
			c.send("PATCH", at(s.Metadata.Namespace, "services/"+s.Metadata.Name+"/status"),
				fields{"status": fields{"loadBalancer": fields{"ingress": []fields{{"ip": s.Spec.LoadBalancerIP}}}}})
		}
		for _, m := range c.machines {
			way := fmt.Sprintf("%s via %s", s.Spec.LoadBalancerIP, m.Addr())
			switch status(clientOn(c.on), fmt.Sprintf("http://%s:%d/healthz", m.Addr(), s.Spec.HealthCheckNodePort)) { // A slow answer changes nothing.
			case http.StatusOK:
				c.gateway.IP("route replace " + way)
			case http.StatusServiceUnavailable:
				c.gateway.IP("route flush " + way)
			}
		}
	}
}

// serveSTUN answers binding requests (RFC 8489 §6.3).
func (c *cloud) serveSTUN() {
	var conn net.PacketConn
	address, _, _ := net.SplitHostPort(stunServer)
	require.NoError(c.t, c.outside("stun", address).Do(func() (err error) {
		conn, err = net.ListenPacket("udp4", stunServer)
		return err
	}))
	c.t.Cleanup(func() { conn.Close() })
	go func() {
		for packet := make([]byte, 1500); ; {
			n, from, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}
			if request := new(stun.Message); stun.Decode(packet[:n], request) == nil {
				source := from.(*net.UDPAddr)
				conn.WriteTo(stun.MustBuild(request, stun.BindingSuccess, &stun.XORMappedAddress{IP: source.IP, Port: source.Port}).Raw, from)
			}
		}
	}()
}

// serveIngress does what the Ingress of a namespace says. It reaches the Services from a machine, through its kube-proxy.
func (c *cloud) serveIngress(namespace string, from *testhosts.Host) {
	rules := get[ingress](c.cluster, at(namespace, "networking.k8s.io/v1/ingresses/calls")).Spec
	backends := map[string]string{}
	for _, rule := range rules.Rules {
		backend := rule.HTTP.Paths[0].Backend.Service
		s := get[service](c.cluster, at(namespace, "services/"+backend.Name)).Spec
		require.Equal(c.t, backend.Port.Name, s.Ports[0].Name)
		backends[rule.Host] = fmt.Sprintf("%s:%d", s.ClusterIP, s.Ports[0].Port)
		c.names += ingressAddress + " " + rule.Host + "\n"
	}
	files := get[secret](c.cluster, at(namespace, "secrets/"+rules.TLS[0].SecretName)).Data
	certificate, err := tls.X509KeyPair(files["tls.crt"], files["tls.key"])
	require.NoError(c.t, err)
	var listener net.Listener
	require.NoError(c.t, c.outside("ingress", ingressAddress).Do(func() (err error) {
		listener, err = tls.Listen("tcp4", ingressAddress+":443", &tls.Config{Certificates: []tls.Certificate{certificate}})
		return err
	}))
	server := &http.Server{BaseContext: func(net.Listener) context.Context { return c.t.Context() }, Handler: &httputil.ReverseProxy{
		Transport: &http.Transport{DialContext: from.Dial, DisableKeepAlives: true},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", backends[strings.TrimSuffix(r.In.Host, ":443")]
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}}
	c.t.Cleanup(func() { server.Close() })
	go server.Serve(listener)
}

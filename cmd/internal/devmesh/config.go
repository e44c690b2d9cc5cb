package devmesh

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/account"
)

// demoUsers are the made-up accounts of 'meridian dev'.
var demoUsers = []string{"alice", "bob", "chandra"}

// LoadCA returns the CA in dir, and creates it if there is none.
func LoadCA(dir string) (*meshnet.CA, error) {
	certFile, keyFile := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key")
	if _, err := os.Stat(certFile); err == nil {
		return meshnet.LoadCA(certFile, keyFile)
	}
	ca, err := meshnet.NewCA("Meridian dev mesh", 30*cli.Day)
	if err != nil {
		return nil, err
	}
	return ca, ca.Save(dir)
}

// madeUpPlace returns a place for a region whose name is not known. The regions lie evenly around the Earth, on the 40th parallel.
func madeUpPlace(region mesh.Region, all []*Node) node.Place {
	var regions []mesh.Region
	for _, n := range all {
		if !slices.Contains(regions, n.Region) {
			regions = append(regions, n.Region)
		}
	}
	return node.Place{Latitude: 40, Longitude: 360*(float64(slices.Index(regions, region))+0.5)/float64(len(regions)) - 180}
}

func (n *Node) dataDir(dir string) string { return filepath.Join(dir, string(n.ID), "data") }

// WriteNode issues a certificate and writes the node's configuration, in the same format as an operator.
func WriteNode(dir string, ca *meshnet.CA, n *Node, all []*Node, delay map[[2]mesh.Region]time.Duration, logLevel string) (string, error) {
	home := filepath.Join(dir, string(n.ID))
	if err := os.MkdirAll(home, 0o700); err != nil {
		return "", err
	}
	certPEM, keyPEM, err := ca.Issue(n.ID, 30*cli.Day)
	if err != nil {
		return "", err
	}
	var f config.File
	f.Node.ID, f.Node.Region = string(n.ID), string(n.Region)
	if _, known := node.PlaceOfRegion(n.Region); !known {
		place := madeUpPlace(n.Region, all)
		f.Node.Latitude, f.Node.Longitude = &place.Latitude, &place.Longitude
	}
	f.DataDir = n.dataDir(dir)
	f.Keys = map[string]string{Key: Secret}
	f.Mesh.Listen = n.Mesh()
	f.Mesh.CA, f.Mesh.Cert, f.Mesh.Key = filepath.Join(dir, "ca.crt"), filepath.Join(home, "node.crt"), filepath.Join(home, "node.key")
	if !n.Deployed {
		f.Mesh.Profile, f.Log.Level = "dev", logLevel
	}
	if n.DrainDeadline > 0 {
		f.Node.DrainDeadline = (*config.Duration)(&n.DrainDeadline)
	}
	if n == all[0] {
		f.Mesh.Bootstrap = true
	}
	for _, o := range all {
		if o == n {
			continue
		}
		if n != all[0] { // the first node starts the mesh, the others join it through any node
			f.Mesh.Seeds = append(f.Mesh.Seeds, o.Mesh())
		}
		if d := delay[[2]mesh.Region{n.Region, o.Region}]; d > 0 {
			if f.Mesh.Delays == nil {
				f.Mesh.Delays = map[string]string{}
			}
			f.Mesh.Delays[o.Mesh()] = d.String()
		}
	}
	f.HTTP.Listen, f.HTTP.URL = n.listen(n.Port), "ws://"+n.listen(n.Port)
	f.HTTP.TLS.Mode = node.TLSPlain
	f.HTTP.OpenStatus, f.HTTP.OpenTokens, f.HTTP.AllowFakeAddress = !n.Locked, true, true
	f.HTTP.AdminToken, f.Projects.SealKey = Secret, Secret
	relay := true // as on a node with a certificate
	f.TURN.Enabled = &relay
	udp, tcp := n.Port+2, n.Port+3
	f.Media.UDPPort, f.Media.TCPPort, f.Media.IncludeLoopback = &udp, &tcp, !n.Deployed
	for _, url := range n.Hooks {
		f.Webhooks = append(f.Webhooks, config.WebhookSection{URL: url})
	}
	f.Calls.Database, f.Calls.Push.Hosts = n.Database, n.PushHosts
	f.Calls.Directory = true
	if n.Issuer != "" {
		f.Auth.OIDC.Issuer, f.Auth.OIDC.ClientID = n.Issuer, "meridian"
	}
	if n.Passkeys {
		f.Auth.Passkeys.URL = fmt.Sprintf("http://localhost:%d", all[0].Port) // Browsers offer no passkeys at an IP address.
		for _, o := range all[1:min(len(all), 1+account.MaxOrigins)] {
			f.Auth.Passkeys.Origins = append(f.Auth.Passkeys.Origins, fmt.Sprintf("http://localhost:%d", o.Port))
		}
	}
	f.Auth.DemoUsers = map[string]string{}
	for i, id := range demoUsers {
		f.Auth.DemoUsers[id] = string(all[i*len(all)/len(demoUsers)].Region)
	}
	f.Recording.Storage.Folder, f.Recording.Anyone, f.Recording.Consent = filepath.Join(dir, "recordings"), true, "told"
	if b, s3 := n.Bucket, &f.Recording.Storage.S3; b.Name != "" {
		f.Recording.Storage.Folder, s3.PathStyle = "", true
		s3.Endpoint, s3.Region, s3.Bucket, s3.AccessKey, s3.Secret = b.Endpoint, b.Region, b.Name, b.AccessKey, b.Secret
	}
	f.Recording.WebhookNetworks = []string{"127.0.0.0/8", "::1"} // the developer's backend is on this machine
	f.Ingress.Networks = f.Recording.WebhookNetworks
	f.Recording.Rooms = map[string]string{"asked-*": "asked", "required-*": "required"}
	if n.Ingress {
		f.Ingress.RTMP, f.Ingress.SRT = n.listen(n.Port+4), n.listen(n.Port+5)
	}
	if n.Adjust != nil {
		n.Adjust(&f)
	}
	text, err := yaml.Marshal(&f)
	if err != nil {
		return "", err
	}
	text = append([]byte("# 'meridian dev' writes this file anew at each start. To keep changes, copy it and run 'meridian serve --config FILE'.\n"), text...)
	for name, data := range map[string][]byte{f.Mesh.Cert: certPEM, f.Mesh.Key: keyPEM, filepath.Join(home, "meridian.yaml"): text} {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			return "", err
		}
	}
	return filepath.Join(home, "meridian.yaml"), nil
}

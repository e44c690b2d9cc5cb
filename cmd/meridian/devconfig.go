package main

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
)

// devUsers are the made-up accounts of 'meridian dev'.
var devUsers = []string{"alice", "bob", "chandra"}

func devCA(dir string) (*meshnet.CA, error) {
	certFile, keyFile := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key")
	if _, err := os.Stat(certFile); err == nil {
		return meshnet.LoadCA(certFile, keyFile)
	}
	ca, err := meshnet.NewCA("Meridian dev mesh", 30*day)
	if err != nil {
		return nil, err
	}
	return ca, ca.Save(dir)
}

// madeUpPlace returns a place for a region whose name is not known. The regions lie evenly around the Earth, on the 40th parallel.
func madeUpPlace(region mesh.Region, all []*devNode) node.Place {
	var regions []mesh.Region
	for _, n := range all {
		if !slices.Contains(regions, n.region) {
			regions = append(regions, n.region)
		}
	}
	return node.Place{Latitude: 40, Longitude: 360*(float64(slices.Index(regions, region))+0.5)/float64(len(regions)) - 180}
}

// writeDevNode issues a certificate and writes the node's configuration, in the same format as an operator.
func writeDevNode(dir string, ca *meshnet.CA, n *devNode, all []*devNode, delay map[[2]mesh.Region]time.Duration, logLevel string) (string, error) {
	home := filepath.Join(dir, string(n.id))
	if err := os.MkdirAll(home, 0o700); err != nil {
		return "", err
	}
	certPEM, keyPEM, err := ca.Issue(n.id, 30*day)
	if err != nil {
		return "", err
	}
	var f fileConfig
	f.Node.ID, f.Node.Region = string(n.id), string(n.region)
	if _, known := node.PlaceOfRegion(n.region); !known {
		place := madeUpPlace(n.region, all)
		f.Node.Latitude, f.Node.Longitude = &place.Latitude, &place.Longitude
	}
	f.DataDir = filepath.Join(home, "data")
	f.Keys = map[string]string{devKey: devSecret}
	f.Mesh.Listen = n.mesh()
	f.Mesh.CA, f.Mesh.Cert, f.Mesh.Key = filepath.Join(dir, "ca.crt"), filepath.Join(home, "node.crt"), filepath.Join(home, "node.key")
	if !n.deployed {
		f.Mesh.Profile, f.Log.Level = "dev", logLevel
	}
	if n.drainDeadline > 0 {
		f.Node.DrainDeadline = (*duration)(&n.drainDeadline)
	}
	if n == all[0] {
		f.Mesh.Bootstrap = true
	}
	for _, o := range all {
		if o == n {
			continue
		}
		if n != all[0] { // the first node starts the mesh, the others join it through any node
			f.Mesh.Seeds = append(f.Mesh.Seeds, o.mesh())
		}
		if d := delay[[2]mesh.Region{n.region, o.region}]; d > 0 {
			if f.Mesh.Delays == nil {
				f.Mesh.Delays = map[string]string{}
			}
			f.Mesh.Delays[o.mesh()] = d.String()
		}
	}
	f.HTTP.Listen, f.HTTP.URL = n.listen(n.port), "ws://"+n.listen(n.port)
	f.HTTP.TLS.Mode = node.TLSPlain
	f.HTTP.OpenStatus, f.HTTP.OpenTokens, f.HTTP.AllowFakeAddress = !n.locked, true, true
	f.HTTP.AdminToken, f.Projects.SealKey = devSecret, devSecret
	relay := true // as on a node with a certificate
	f.TURN.Enabled = &relay
	udp, tcp := n.port+2, n.port+3
	f.Media.UDPPort, f.Media.TCPPort, f.Media.IncludeLoopback = &udp, &tcp, !n.deployed
	for _, url := range n.hooks {
		f.Webhooks = append(f.Webhooks, webhookSection{URL: url})
	}
	f.Calls.Database, f.Calls.Push.Hosts = n.database, n.pushHosts
	f.Calls.Directory = true
	if n.issuer != "" {
		f.Auth.OIDC.Issuer, f.Auth.OIDC.ClientID = n.issuer, "meridian"
	}
	f.Auth.DemoUsers = map[string]string{}
	for i, id := range devUsers {
		f.Auth.DemoUsers[id] = string(all[i*len(all)/len(devUsers)].region)
	}
	f.Recording.Storage.Folder, f.Recording.Anyone, f.Recording.Consent = filepath.Join(dir, "recordings"), true, "told"
	if b, s3 := n.bucket, &f.Recording.Storage.S3; b.Name != "" {
		f.Recording.Storage.Folder, s3.PathStyle = "", true
		s3.Endpoint, s3.Region, s3.Bucket, s3.AccessKey, s3.Secret = b.Endpoint, b.Region, b.Name, b.AccessKey, b.Secret
	}
	f.Recording.WebhookNetworks = []string{"127.0.0.0/8", "::1"} // the developer's backend is on this machine
	f.Recording.Rooms = map[string]string{"asked-*": "asked", "required-*": "required"}
	if n.adjust != nil {
		n.adjust(&f)
	}
	text, err := yaml.Marshal(&f)
	if err != nil {
		return "", err
	}
	for name, data := range map[string][]byte{f.Mesh.Cert: certPEM, f.Mesh.Key: keyPEM, filepath.Join(home, "meridian.yaml"): text} {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			return "", err
		}
	}
	return filepath.Join(home, "meridian.yaml"), nil
}

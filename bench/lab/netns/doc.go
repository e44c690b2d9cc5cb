// Package netns creates network namespaces in which other programs run, and removes them, including those left behind by a crashed
// run.
//
// A namespace behaves like a machine with its own interfaces, routes and firewall, but with the files of this machine. It starts
// with only a loopback interface, which is up.
//
// # Entry points
//
// Available reports why namespaces cannot be created here. New creates one; Command starts a process inside, Do opens sockets there
// for this process, IP runs ip(8) there; Close ends all processes inside and removes it. Sweep removes the namespaces of processes
// that have ended.
//
// # Units and limits
//
// Requires Linux, root and the ip command (iproute2). A namespace's name contains its creating process, so that concurrent runs do
// not remove each other's.
//
// # References
//
// namespaces(7), ip-netns(8).
package netns
